"""Fallbacks for the callbacks of `wandb.integration` in the stand-in, which let training run to its end."""

from importlib import import_module
from typing import Any

from ..shims import say_once

FRAMEWORKS = (
    "catboost", "fastai", "keras", "lightgbm", "lightning", "sacred", "sb3", "ultralytics", "xgboost",
)
"""Integrations that only use wandb's public API. The others depend on its service process or its server."""
CALLBACKS = ("WandbCallback", "WandbMetricsLogger", "WandbModelCheckpoint", "wandb_callback")


def framework_of(module_name: str) -> str | None:
    """`sb3` for `wandb.integration.sb3`, for modules below it, and for the older `wandb.sb3`."""
    parts = [part for part in module_name.split(".")[1:] if part != "integration"]
    return parts[0] if parts and parts[0] in FRAMEWORKS else None


def fallback_callback(framework: str | None, name: str) -> Any:
    """What replaces the callback `name` of wandb's integration for `framework`, or None."""
    if name not in CALLBACKS:
        return None
    if framework == "keras" and name == "WandbModelCheckpoint":
        return import_module("keras").callbacks.ModelCheckpoint
    if framework == "lightgbm":
        return lambda *_, **__: import_module("rankzero.lightgbm").log_evaluation()
    if framework in ("keras", "xgboost"):
        base = import_module("rankzero.%s" % framework).RankzeroCallback
        return type(name, (base,), {"__init__": lambda self, *_, **__: base.__init__(self)})
    if framework == "sb3":
        return _inert_callback("sb3", import_module("stable_baselines3.common.callbacks").BaseCallback)
    return _inert_callback("catboost", object) if framework == "catboost" else None


def _inert_callback(framework: str, base: type) -> type:
    """Stable-Baselines3 and CatBoost stop training when a callback returns a false value."""

    def initialize(self: Any, *_: Any, **__: Any) -> None:
        super(callback, self).__init__()
        why = (
            "wandb's own callback is not available, so this one logs nothing and saves no model. "
            "Install a supported wandb and use `rankzero run --take wandb`"
        )
        say_once("wandb", "integration.%s.WandbCallback" % framework, why)

    hook = "_on_step" if framework == "sb3" else "after_iteration"
    callback: Any = type("WandbCallback", (base,), {"__init__": initialize, hook: lambda *_, **__: True})
    return callback  # type: ignore[no-any-return]
