"""Starts diagnosis, and redirects the trackers of `--take`, in scripts that nobody has to edit.

Python imports this file by itself, since `rankzero run` puts its folder first on PYTHONPATH. RANKZERO_TAKE
names the trackers, with a `+` after a name if the script's own tracker continues next to rankzero.
A script may replace PYTHONPATH, so the wheel has a copy, which a .pth file imports under `rankzero run`.

Every Python process of the job runs this file, so it must be fast and valid in any version of Python.
Whatever goes wrong here is reported, and the script runs as it would without this file.
"""

import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
CLIENT = os.path.normpath(os.path.join(HERE, "../rankzero"))
"""A wheel has the client elsewhere, so its build replaces this path (native/pypi/contents.py)."""
COPY = "_rankzero_startup"
ALIAS = "_rankzero_probe"
MODULES = {
    "wandb": ("wandb",),
    "comet": ("comet_ml",),
    "tensorboard": ("tensorboardX", "torch.utils.tensorboard", "torch.utils.tensorboard.writer"),
}
INTEGRATED = ("wandb", "comet")
"""Trackers whose integrations in these modules are made to rewind after a resume."""
INTEGRATIONS = (
    "transformers.integrations.integration_utils",
    "accelerate.accelerator",
    "lightning.pytorch.loggers.{}",
    "pytorch_lightning.loggers.{}",
)
TRAINERS = ("lightning.pytorch.trainer.trainer", "pytorch_lightning.trainer.trainer")
REPORTED = set()


def tell_supervisor(check, reason):
    """Leaves a file for lib/launch/console/load-failures.ts.

    Raises FileExistsError if another process has done so.

    It is not in RANKZERO_SHM_DIR, which may be on a disk that hangs.
    """
    supervisor = os.environ["RANKZERO_SUPERVISOR"]
    # As in _base/process.py, which may be what failed to load.
    boot_id = "/proc/sys/kernel/random/boot_id"
    with open(boot_id if os.path.exists(boot_id) else os.devnull) as file:
        if not supervisor.endswith(file.read().strip()):
            return  # It is on another node.
    shm = "%s/rankzero-%d" % ("/dev/shm" if os.path.exists("/dev/shm") else "/tmp", os.getuid())
    folder = os.path.join(shm, supervisor + ".off")
    for path in (shm, folder):
        os.makedirs(path, 0o700, True)
    with open(os.path.join(folder, check), "x", encoding="utf-8", errors="replace") as file:
        file.write(reason + "\n")


def report(check, error):
    """Says once that a part is off. It needs nothing of the client, which may be what failed to load."""
    if check in REPORTED:
        return
    REPORTED.add(check)
    reason = "%s: %s" % (type(error).__name__, error)
    try:
        tell_supervisor(check, reason)
    except FileExistsError:
        return
    except Exception:
        pass
    what = "diagnosis" if check == "probe" else check
    from contextlib import suppress

    with suppress(Exception):
        sys.stderr.write(
            "rankzero: %s is off, because it failed to load in %s (%s). Training continues without it. "
            "Run rankzero doctor to check the installation.\n" % (what, sys.executable, reason)
        )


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

        # `python -m wandb` needs a package, or else a loader with code.
        return importlib.util.spec_from_loader(name, self, is_package=name == "wandb")

    def find_distributions(self, context=None):
        """For `importlib.metadata`. Only a lookup by name is answered, so pip lists no wandb."""
        name = str(getattr(context, "name", None)).replace("-", "_")
        if self._tracker not in INTEGRATED or self._is_beside or name not in MODULES[self._tracker]:
            return iter(())
        try:
            from rankzero._compat.distribution import find
        except Exception as error:
            report("--take " + self._tracker, error)
            return iter(())
        return iter(find(self._tracker, context))

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        import importlib
        from contextlib import suppress

        name = module.__name__
        self._loading.add(name)
        with suppress(Exception):
            tell_supervisor("imported", name)
        try:
            del sys.modules[name]
            try:
                take = importlib.import_module("rankzero._compat.%s.take" % self._tracker)
            except Exception as error:
                report("--take " + self._tracker, error)
                take = None
            sys.modules[name] = take.load(name, self._is_beside) if take else importlib.import_module(name)
        finally:
            self._loading.discard(name)


def load_aliased(module):
    """Loads a module of the package under an alias, without the package's `__init__`.

    That skips the logger, and leaves the name `rankzero` to the version that the script imports.
    """
    sys.modules.setdefault(ALIAS, type(sys)(ALIAS)).__path__ = [CLIENT]
    return __import__("%s.%s" % (ALIAS, module), fromlist=["_"])


def watch_integrations(tracker):
    def hook(module):
        from rankzero._compat import rewinds

        rewinds.hook(__import__("rankzero._compat.%s.take" % tracker, fromlist=["_"]).TRACKER, module)

    for name in INTEGRATIONS:
        load_aliased("_diagnosis.imports").when_imported(name.format(tracker), hook)


def watch_lightning(trackers):
    def hook(module):
        try:
            from rankzero._compat.lightning import hooks

            hooks.install(trackers, module)
        except Exception as error:
            report("logging from all of Lightning's ranks", error)

    for name in TRAINERS:
        load_aliased("_diagnosis.imports").when_imported(name, hook)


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


def install():
    vars(sys).setdefault("_rankzero_started", time.time())  # See _logger/provenance.py.
    is_first = os.name == "posix" and ALIAS not in sys.modules
    if is_first and "OMPI_COMM_WORLD_RANK" in os.environ:
        try:
            load_aliased("_base.open_mpi").restore_copies(os.environ)
        except Exception as error:
            report("Open MPI support", error)
    taken = [name.strip() for name in os.environ.get("RANKZERO_TAKE", "").split(",") if name.strip()]
    for each in taken:
        if each.rstrip("+") in MODULES:
            sys.meta_path.insert(0, Taker(each.rstrip("+"), each.endswith("+")))
            vars(sys)["_rankzero_tell_supervisor"] = tell_supervisor
    if is_first:
        try:
            trackers = {each.rstrip("+") for each in taken}
            for tracker in trackers.intersection(INTEGRATED):
                watch_integrations(tracker)
            if trackers:
                watch_lightning(trackers)
            load_aliased("_diagnosis.boot").boot(report)
        except Exception as error:
            sys.modules.pop(ALIAS + "._diagnosis.start", None)
            report("probe", error)


if __name__ == COPY or COPY not in sys.modules:
    if sys.version_info >= (3, 11):  # noqa: UP036
        install()
    elif sys.version_info >= (3,) and os.environ.get("RANKZERO_TAKE"):
        report("--take", RuntimeError("rankzero needs Python 3.11 or newer"))
if __name__ != COPY:
    go_on()
