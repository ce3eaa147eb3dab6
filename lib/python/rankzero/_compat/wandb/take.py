"""Chooses the module that a script gets under `--take wandb`."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from ..._base.interrupts import is_foreign
from ..._diagnosis.imports import when_imported
from ..rewinds import Tracker
from ..shims import environment, say_once
from . import sweep_commands
from .session import active

TRACKER = Tracker("wandb", lambda: active[-1].run if active else None, False, lambda: active[-1].rewound())


def load(name: str, is_beside: bool) -> ModuleType:
    """Returns the module for `import wandb`. With `is_beside`, the script logs to W&B too."""
    if is_beside:
        wandb = import_module(name)
        problem = _tap(wandb, is_beside)
        if problem is not None:
            say_once("wandb", "--take wandb+", "%s, so the script logs only to W&B" % problem)
        return wandb
    spec = find_spec(name)
    # A directory of runs, ./wandb, is found as a namespace package, which has no origin.
    if spec is None or spec.origin is None:
        return _stand_in()
    try:
        wandb = _import_quietly(name)
        problem = _tap(wandb, is_beside)
    except Exception as error:
        if is_foreign(error):
            raise
        problem = "the installed wandb cannot be imported (%s: %s)" % (type(error).__name__, error)
    if problem is None:
        when_imported("wandb.cli.cli", sweep_commands.install)
        return wandb
    say_once("wandb", "--take wandb", "%s, so rankzero.wandb takes its place" % problem)
    for loaded in [each for each in sys.modules if each.partition(".")[0] == name]:
        del sys.modules[loaded]
    return _stand_in()


def _import_quietly(name: str) -> ModuleType:
    """On import, wandb wraps the `write` method of the console streams, and older versions start Sentry."""
    unwrapped = [
        one for one in (sys.stdout, sys.stderr) if "write" not in getattr(one, "__dict__", ["write"])
    ]
    try:
        with environment({"WANDB_ERROR_REPORTING": "false"}):
            return import_module(name)
    finally:
        for stream in unwrapped:
            vars(stream).pop("write", None)


def _tap(wandb: ModuleType, is_beside: bool) -> str | None:
    """Installs the tap, or returns why it cannot be installed."""
    from .tap import hooks, local
    from .tap.patching import first_missing

    lacking = first_missing(hooks.REQUIRED if is_beside else (*hooks.REQUIRED, *local.REQUIRED))
    if lacking is not None:
        version = getattr(wandb, "__version__", "of unknown version")
        return "wandb %s is not supported (it lacks wandb.%s)" % (version, lacking.replace(":", "."))
    try:
        hooks.install(is_beside)
        if not is_beside:
            local.install()
    except Exception as error:
        if is_foreign(error):
            raise
        return "this version of wandb is not supported (%s: %s)" % (type(error).__name__, error)
    return None


def _stand_in() -> ModuleType:
    ours = import_module("rankzero.wandb")
    # Python looks for submodules only in a module that has a path.
    ours.__path__ = []
    sys.meta_path.insert(0, _Submodules())
    return ours


class _Submodules:
    """Finds and loads the stand-in's `wandb.*` modules."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        loader: Any = self
        return ModuleSpec(name, loader) if name.startswith("wandb.") and name != "wandb.__main__" else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        from .submodules import fill

        fill(module, import_module("rankzero.wandb"))
