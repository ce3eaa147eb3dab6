"""Starts diagnosis, and redirects the trackers of `--take`, in scripts that nobody has to edit.

Python imports this file by itself, since `rankzero run` puts its folder first on PYTHONPATH. RANKZERO_TAKE
names the trackers, with a `+` after a name if the script's own tracker continues next to rankzero.

Every Python process of the job runs this file, so it must be fast and valid in any version of Python.
Whatever goes wrong here, the script runs as it would without it.
"""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ALIAS = "_rankzero_probe"
MODULES = {
    "wandb": ("wandb",),
    "tensorboard": ("tensorboardX", "torch.utils.tensorboard", "torch.utils.tensorboard.writer"),
}
TAKEN = [name.strip() for name in os.environ.get("RANKZERO_TAKE", "").split(",") if name.strip()]


class Taker:
    """Finds the modules of the trackers before anybody else does.

    `load(name, is_beside)` in the tracker's `take.py` returns the module that the script gets. While it runs,
    importing `name` gives the installed package.
    """

    def __init__(self, tracker, is_beside):
        self._tracker = tracker
        self._is_beside = is_beside
        self._loading = set()

    def find_spec(self, name, path=None, target=None):
        if name in self._loading or name not in MODULES[self._tracker]:
            return None
        import importlib.util

        return importlib.util.spec_from_loader(name, self)

    def find_distributions(self, context=None):
        """For `importlib.metadata`. Only a lookup by name is answered, so pip lists no wandb."""
        if self._tracker != "wandb" or self._is_beside or getattr(context, "name", None) != "wandb":
            return iter(())
        from rankzero._compat.wandb.distribution import find

        return iter(find(context))

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        import importlib

        name = module.__name__
        self._loading.add(name)
        try:
            del sys.modules[name]
            take = importlib.import_module("rankzero._compat.%s.take" % self._tracker)
            sys.modules[name] = take.load(name, self._is_beside)
        finally:
            self._loading.discard(name)


def start_diagnosis():
    """Loads the package under an alias, without its `__init__`.

    That skips the logger, and leaves the name `rankzero` to the version that the script imports.
    """
    package = sys.modules[ALIAS] = type(sys)(ALIAS)
    package.__path__ = [os.path.join(os.path.dirname(HERE), "rankzero")]
    __import__(ALIAS + "._diagnosis.boot", fromlist=["boot"]).boot()


def go_on():
    """Python imports only the first sitecustomize that it finds: the next one has its turn, too."""
    sys.path[:] = [path for path in sys.path if os.path.abspath(path) != HERE]
    ours = sys.modules.pop("sitecustomize")
    try:
        __import__("sitecustomize")
    except ImportError as error:
        if getattr(error, "name", "sitecustomize") != "sitecustomize":
            raise
    finally:
        sys.modules.setdefault("sitecustomize", ours)


IS_SUPPORTED = sys.version_info >= (3, 8)
for each in TAKEN:
    if IS_SUPPORTED and each.rstrip("+") in MODULES:
        sys.meta_path.insert(0, Taker(each.rstrip("+"), each.endswith("+")))
if IS_SUPPORTED and os.name == "posix" and ALIAS not in sys.modules:
    try:
        start_diagnosis()
    except Exception:
        sys.modules.pop(ALIAS + "._diagnosis.start", None)
go_on()
