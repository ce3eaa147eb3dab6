"""What scripts and frameworks import from below wandb, for `rankzero run --take wandb`:
`from wandb.integration.keras import WandbMetricsLogger`.

In: modules that are being imported. Out: wandb's own integrations (integrations.py), and what
rankzero.wandb has. Invariant: no import fails; what is missing says so when it is called.
"""

import sys
from importlib import import_module
from types import ModuleType
from typing import Any

from ..shims import Missing, missing
from .integrations import FRAMEWORKS, fallback_callback, framework_of
from .names import Error, errors, telemetry, util

SOME: dict[str, Any] = {"errors": errors, "telemetry": telemetry, "util": util}
"""Modules with contents of their own; whoever imports one puts it into the place of ours."""
API_MODULES = ("wandb.apis.public", "wandb.apis.public.api")


def fill(module: ModuleType, wandb: ModuleType) -> None:
    """`module`: a new one, whose name begins with `wandb.`. `wandb`: the module rankzero.wandb."""
    path = module.__name__
    last = path.rpartition(".")[2]

    def get(name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        if name == "telemetry":
            return telemetry
        if (last == "integration" and name in FRAMEWORKS) or "%s.%s" % (path, name) in API_MODULES:
            return submodule("%s.%s" % (path, name), wandb)
        callback = fallback_callback(framework_of(path), name)
        if callback is not None:
            return callback
        if name in ("Api", "PublicApi") and path.startswith("wandb.apis") and "internal" not in path:
            return wandb.Api
        source = SOME.get(last, wandb)
        if hasattr(type(source), name) or name in vars(source):
            return getattr(source, name)
        if name.endswith(("Error", "Exception")):
            return Error
        # Of a class there may be subclasses, and isinstance() asks for it.
        is_class = name[:1].isupper()
        return type(name, (Missing,), {"__init__": _warn}) if is_class else missing(path, name)

    vars(module).update(__path__=[], __getattr__=get)


def submodule(name: str, wandb: ModuleType) -> ModuleType:
    """The module `name` below wandb, for scripts that reach it as an attribute."""
    if sys.modules.get("wandb") is wandb:
        return import_module(name)
    module = ModuleType(name)
    fill(module, wandb)
    return module


def _warn(self: Missing, *_: Any, **__: Any) -> None:
    missing("wandb", type(self).__name__)
    Missing.__init__(self, type(self).__name__)
