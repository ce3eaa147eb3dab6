"""The modules that a script gets under `--take comet`, whether or not comet_ml is installed."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from ..rewinds import Tracker
from ..shims import Missing, missing
from . import autolog
from .experiment import Experiment, own_experiment
from .settings import get_config

OURS = "rankzero.comet"
TRACKER = Tracker("comet", lambda: getattr(own_experiment(), "_run", None), counts_steps=True)


def load(name: str, is_beside: bool) -> ModuleType:
    """Returns the module for `import comet_ml`."""
    Experiment._logs_arguments = True
    sys.meta_path.insert(0, _Submodules())
    # As in comet_ml, only its value at the import counts: Lightning sets it for every script.
    if not get_config().get_bool(None, "comet.disable_auto_logging"):
        autolog.install()
    return import_module(OURS)


class _Submodules:
    """Finds and loads `comet_ml.*`. No import fails; what is missing warns when it is used."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        loader: Any = self
        return ModuleSpec(name, loader, is_package=True) if name.startswith("comet_ml.") else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        path = module.__name__.partition(".")[2]
        top = vars(sys.modules[OURS])

        def get(name: str) -> Any:
            if name.startswith("__"):
                raise AttributeError(name)
            if (path, name) == ("scripts.comet", "main"):
                return import_module(".command", __package__).main
            if name in top:
                return top[name]
            found = missing("comet", "%s.%s" % (path, name))
            # A script may derive from a class.
            inert = {"__init__": lambda self, *_, **__: Missing.__init__(self, name)}
            return type(name, (Missing,), inert) if name[:1].isupper() else found

        vars(module)["__getattr__"] = get
        sys.modules[module.__name__] = sys.modules.get("%s.%s" % (OURS, path), module)
