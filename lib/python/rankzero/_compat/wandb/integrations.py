"""The modules of `wandb.integration` under `rankzero run --take wandb`.

Where wandb is installed, its own callbacks run. They `import wandb`, get rankzero.wandb, and so log to the
run. Otherwise a fallback takes their place, which lets the framework train to the end.
"""

import os
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec
from types import ModuleType
from typing import Any, Optional

from ..shims import say_once

FRAMEWORKS = (
    "catboost", "fastai", "keras", "lightgbm", "lightning", "sacred", "sb3", "ultralytics", "xgboost",
)
"""Integrations that only use wandb's public API. The others depend on its service process or its server."""
CALLBACKS = ("WandbCallback", "WandbMetricsLogger", "WandbModelCheckpoint", "wandb_callback")


def framework_of(module_name: str) -> Optional[str]:
    """`sb3` for `wandb.integration.sb3`, for modules below it, and for the older `wandb.sb3`."""
    parts = [part for part in module_name.split(".")[1:] if part != "integration"]
    return parts[0] if parts and parts[0] in FRAMEWORKS else None


def load_installed(placeholder: ModuleType) -> bool:
    """Replaces `placeholder` in `sys.modules` with the installed wandb's module; returns whether it did."""
    name = placeholder.__name__
    framework = framework_of(name)
    spec = _find_installed(name) if framework and name.startswith("wandb.integration.") else None
    if framework is None or spec is None or spec.loader is None:
        return False
    module = sys.modules[name] = module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        # For example, wandb's Keras callbacks need TensorFlow, which Keras 3 does not.
        sys.modules[name] = placeholder
        why = "wandb's own module cannot be imported (%s), so a fallback is used" % error
        say_once("wandb", "integration.%s" % framework, why)
        return False
    # Scripts written for an older wandb import callbacks that the installed one has dropped.
    vars(module).setdefault("__getattr__", lambda attribute: _dropped_callback(framework, attribute))
    return True


def fallback_callback(framework: Optional[str], name: str) -> Any:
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


def _find_installed(name: str) -> Optional[ModuleSpec]:
    package = PathFinder.find_spec("wandb")
    # A directory of runs, ./wandb, is found as a namespace package, which has no origin.
    if package is None or package.origin is None:
        return None
    parent = os.path.join(os.path.dirname(package.origin), *name.split(".")[1:-1])
    # By its last name: the path of a namespace package would be resolved through our stand-in modules.
    found = PathFinder.find_spec(name.rpartition(".")[2], [parent])
    return None if found is None or found.origin is None else PathFinder.find_spec(name, [parent])


def _dropped_callback(framework: str, name: str) -> Any:
    callback = fallback_callback(framework, name)
    if callback is None:
        raise AttributeError("wandb.integration.%s has no attribute %r" % (framework, name))
    return callback


def _inert_callback(framework: str, base: type) -> type:
    """Stable-Baselines3 and CatBoost stop training when a callback returns a false value."""

    def initialize(self: Any, *_: Any, **__: Any) -> None:
        super(callback, self).__init__()
        why = (
            "wandb's own callback is not available, so this one logs nothing and saves no model. "
            "Install wandb and use `rankzero run --take wandb`"
        )
        say_once("wandb", "integration.%s.WandbCallback" % framework, why)

    hook = "_on_step" if framework == "sb3" else "after_iteration"
    callback: Any = type("WandbCallback", (base,), {"__init__": initialize, hook: lambda *_, **__: True})
    return callback  # type: ignore[no-any-return]
