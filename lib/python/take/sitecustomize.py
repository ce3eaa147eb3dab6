"""For `rankzero run --take wandb,tensorboard`: scripts that nobody may edit log into the run, too.

Python imports this by itself, since the supervisor puts its folder first on PYTHONPATH. In: RANKZERO_TAKE,
names of trackers, with a `+` behind a name if the script's own tracker goes on beside rankzero. Invariants:
nothing is imported before the script does; whatever goes wrong here, the script runs as it would without.
"""

import importlib
import importlib.abc
import importlib.machinery
import importlib.util
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
MODULES = {"wandb": ("wandb",), "tensorboard": ("tensorboardX", "torch.utils.tensorboard")}
TAKEN = [name.strip() for name in os.environ.get("RANKZERO_TAKE", "").split(",") if name.strip()]


class Taker(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Finds the modules of the trackers before anybody else does."""

    def __init__(self, tracker, is_beside):
        self._tracker = tracker
        self._is_beside = is_beside
        self._busy = False

    def find_spec(self, name, path=None, target=None):
        is_below = name.startswith("wandb.") and self._tracker == "wandb" and not self._is_beside
        if self._busy or not (is_below or name in MODULES[self._tracker]):
            return None
        return importlib.util.spec_from_loader(name, self)

    def exec_module(self, module):
        name = module.__name__
        if name.startswith("wandb."):
            ours = importlib.import_module("rankzero.wandb")
            return importlib.import_module("rankzero._compat.wandb.submodules").fill(module, ours)
        self._busy = True
        try:
            ours = importlib.import_module("rankzero.%s" % self._tracker)
            if self._is_beside:
                del sys.modules[name]
                theirs = importlib.import_module(name)
                importlib.import_module("rankzero._compat.tee").join(self._tracker, theirs, ours)
                sys.modules[name] = theirs
            else:
                # Who imports it gets what is found here. With a path, modules below it are asked for.
                sys.modules[name] = ours
                ours.__path__ = []
        finally:
            self._busy = False


def go_on():
    """Python imports only the first sitecustomize that it finds: the next one has its turn, too."""
    paths = [path for path in sys.path if os.path.abspath(path) != HERE]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", paths)
    if spec is not None and spec.loader is not None:
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)


for each in TAKEN:
    if each.rstrip("+") in MODULES:
        sys.meta_path.insert(0, Taker(each.rstrip("+"), each.endswith("+")))
go_on()
