"""Chooses the module that a script gets under `--take tensorboard`."""

from importlib import import_module
from types import ModuleType

from ..tee import join


def load(name: str, is_beside: bool) -> ModuleType:
    """Returns the module for `import name`. With `is_beside`, event files are written too."""
    ours = import_module("rankzero.tensorboard")
    if not is_beside:
        ours.__path__ = []
        return ours
    theirs = import_module(name)
    join("tensorboard", theirs, ours)
    return theirs
