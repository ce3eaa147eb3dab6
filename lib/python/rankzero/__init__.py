"""One experiment, every rank: the Python client of rankzero. Standard library only.

    import rankzero
    run = rankzero.init(project="digits", config={"lr": 0.1})
    run.log({"loss": loss}, step=step)
    run.end()

`rankzero.log()`, `rankzero.end()` and `rankzero.run` are those of the open run, wherever it was begun.

In: what every worker process logs. Out: a journal in shared memory (docs/reference/journal.md), which the
node's agent delivers. Invariants: log() waits for no other process and raises nothing because of what it
is given; what it returned from survives the death of this process. It opens no socket.
"""
__version__ = "0.1.0"

import sys
from types import ModuleType
from typing import TYPE_CHECKING, Any, List, Mapping, Optional, Union

from ._logger import current, start as _start
from ._logger.start import init
from .errors import RankzeroError
from .types import Run

if TYPE_CHECKING:
    import os

    from ._reader.registry import Artifacts
    from .reading import RunReader, Runs

__all__ = ["RankzeroError", "Run", "artifacts", "end", "init", "log", "read", "runs"]

run: Optional[Run]
"""The open run of this process; None before init() and after its end."""


def __getattr__(name: str) -> Any:
    if name == "run":
        return current.run()
    raise AttributeError("module 'rankzero' has no attribute '%s'" % name)


def __dir__() -> List[str]:
    return sorted({*globals(), "run"})


def log(
    values: Optional[Mapping[str, Any]] = None, /, *more: Any, step: Optional[int] = None,
    weight: Optional[float] = None, **odd: Any
) -> None:
    """Logs into the open run, as its log() does. Without one it says once what to do, and raises nothing."""
    current.log(values, *more, step=step, weight=weight, **odd)


def end() -> None:
    """Ends the open run, if there is one: see Run.end."""
    current.end()


# What reads is imported when somebody reads: trainers start without it.

def read(
    run: Union[str, "os.PathLike[str]"] = "latest", dir: Optional[Union[str, "os.PathLike[str]"]] = None
) -> "RunReader":
    """What a run has told so far, live or ended.

    `run`: run id, its beginning or end if no other run has the same, a run directory, or `latest`. `dir`:
    parent of the run directories; default is RANKZERO_DIR, else ./rankzero.

    Raises RankzeroError when there is no such run, when this user may not read it, and when the rankzero
    command, which reads it, is not found.
    """
    from .reading import read_run

    return read_run(run, dir)


def runs(dir: Optional[Union[str, "os.PathLike[str]"]] = None) -> "Runs":
    """The runs below `dir`, the newest last. Raises RankzeroError as read() does; of no runs, too."""
    from .reading import list_runs

    return list_runs(dir)


def artifacts(
    dir: Optional[Union[str, "os.PathLike[str]"]] = None, project: Optional[str] = None
) -> "Artifacts":
    """Versions of models and data sets: `artifacts().get("net:production", "model")`.

    `dir`: parent of the run directories; default is RANKZERO_DIR, else ./rankzero. `project`: where a bare
    name is looked up first, and the only project that `gc` cleans; default is that of the open run, else the
    setting `project`.
    """
    from ._logger.projects import project_of
    from ._reader.registry import Artifacts

    return Artifacts(dir, project_of(current.run()) if project is None else project)


def _former_module(name: str) -> Any:
    if name != "Artifacts":
        raise AttributeError("module 'rankzero.artifacts' has no attribute '%s'" % name)
    from ._reader.registry import Artifacts

    return Artifacts


# Keeps `from rankzero.artifacts import Artifacts` working. Importing a real submodule of that name would
# replace the function above; one that is in sys.modules already does not.
sys.modules[__name__ + ".artifacts"] = ModuleType(__name__ + ".artifacts")
vars(sys.modules[__name__ + ".artifacts"])["__getattr__"] = _former_module
# Checkpoints of earlier versions unpickle their run through `rankzero.start.in_child`.
sys.modules[__name__ + ".start"] = _start
