"""Chooses between the tapped real package and the stand-in, for `--take tensorboard` and `follow()`."""

import sys
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from ..._base.messages import say_once
from ..._diagnosis.imports import when_imported
from . import standin, tap

TORCH = "torch.utils.tensorboard"
REQUIRES = {TORCH: "tensorboard", "tensorboardX": "tensorboardX"}
"""By module, the package without which it cannot be imported."""


def load(name: str, is_beside: bool) -> ModuleType:
    """Returns the module for `import name`. With `is_beside`, event files are written too."""
    if name not in REQUIRES:
        # comet_ml, which tensorboardX imports, finds the package before we do, but not its `writer` module.
        module = import_module(name)
        _tap(name, is_beside)
        return module
    try:
        package = import_module(name)
    except ImportError as error:
        if is_beside or error.name != REQUIRES[name]:
            why = "it cannot be imported (%s), so rankzero's own writer is used, without event files" % error
            say_once("tensorboard", name, why)
        return standin.install(name)
    return package if _tap(name + ".writer", is_beside) or is_beside else standin.install(name)


def follow() -> None:
    """Taps each package when the script imports it, since importing it here would take seconds."""
    for name, required in REQUIRES.items():
        if name not in sys.modules and sys.modules.get(required) is None and find_spec(required) is None:
            standin.install(name)
            if name == TORCH:
                when_imported("torch.utils", _attach_to_torch)
        else:
            when_imported(name + ".writer", _follow)


def _follow(module: ModuleType) -> None:
    if sys.modules[module.__name__].SummaryWriter is not standin.SummaryWriter:
        _tap(module.__name__, True)


def _attach_to_torch(utils: Any) -> None:
    utils.tensorboard = sys.modules[TORCH]


def _tap(name: str, writes_files: bool) -> bool:
    try:
        tap.install(sys.modules.get(name), writes_files)
    except AttributeError as error:
        result = "only its event files have its values" if writes_files else "rankzero's own writer is used"
        say_once("tensorboard", name, "this version is not supported (%s), so %s" % (error, result))
        return False
    return True
