"""Chooses the module that a script gets under `--take wandb`."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, Optional

from ..tee import join


def load(name: str, is_beside: bool) -> ModuleType:
    """Returns the module for `import wandb`. With `is_beside`, the script logs to W&B too."""
    if not is_beside:
        return _stand_in()
    theirs = import_module(name)
    join("wandb", theirs, import_module("rankzero.wandb"))
    return theirs


def _stand_in() -> ModuleType:
    ours = import_module("rankzero.wandb")
    # Python looks for submodules only in a module that has a path.
    ours.__path__ = []
    sys.meta_path.insert(0, _Submodules())
    return ours


class _Submodules:
    """Finds and loads the stand-in's `wandb.*` modules."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Optional[ModuleSpec]:
        loader: Any = self
        return ModuleSpec(name, loader) if name.startswith("wandb.") else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        from .submodules import fill

        fill(module, import_module("rankzero.wandb"))
