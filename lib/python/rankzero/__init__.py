"""The Python client of rankzero, a metrics logger for distributed training.

    import rankzero
    run = rankzero.init(project="digits", config={"lr": 0.1})
    run.log({"loss": loss}, step=step)
    run.end()

`rankzero.log()`, `rankzero.end()` and `rankzero.run` refer to the active run of this process.

Each process writes to a journal in shared memory, which the node's agent delivers. The client uses only the
standard library and opens no socket.
"""
import os
import sys
from typing import TYPE_CHECKING, Any, Callable, List, Mapping, Optional, SupportsFloat, Union

# `rankzero run` puts the client on the path of any interpreter, so pip's check does not cover this.
if sys.version_info < (3, 11):
    raise ImportError(
        "rankzero cannot log from %s, which is Python %d.%d. Run the script with Python 3.11 or newer."
        % (sys.executable, *sys.version_info[:2])
    )

from ._base import open_mpi as _open_mpi
from ._base.version import __version__ as __version__
from ._logger import current, start as _start, stopping as _stopping
from ._logger.start import init
from .errors import RankzeroError
from .types import Run

if TYPE_CHECKING:
    from ._reader.live_frame import LiveFrame
    from ._reader.registry import Artifacts
    from .reading import RunReader, Runs

__all__ = ["RankzeroError", "Run", "artifacts", "end", "init", "log", "read", "runs", "should_stop", "show"]

_open_mpi.restore_copies(os.environ)

run: Optional[Run]
"""The active run of this process, or None before `init()` and after `end()`."""

_WANDB_NAMES = {
    "config": "rankzero.run.config",
    "finish": "rankzero.end()",
    "summary": "rankzero.run.summary",
    "define_metric": "rankzero.run.define()",
    "alert": "rankzero.run.alert()",
    "save": "rankzero.run.asset()",
}


def __getattr__(name: str) -> Any:
    if name == "run":
        return current.run()
    message = "module 'rankzero' has no attribute '%s'" % name
    if name in _WANDB_NAMES:
        instead = _WANDB_NAMES[name]
        message += ". Use %s, or keep `import wandb` and start the script with" % instead
        message += " `rankzero run --take wandb`"
    raise AttributeError(message)


def __dir__() -> List[str]:
    return sorted([*__all__, "run", *(name for name in globals() if name.startswith("__"))])


def log(
    values: Optional[Mapping[str, Any]] = None, /, *more: Any, step: Optional[int] = None,
    weight: Optional[SupportsFloat] = None, **odd: Any
) -> None:
    """Logs metrics to the active run, like `Run.log`. Without an active run, it warns once and does nothing.

    Args:
        values: Metric names and their values.
        *more: `step` and `weight`, if they are passed by position.
        step: The training step. Inferred by default.
        weight: The weight of these values in the mean over ranks.
        **odd: Unknown arguments, which are ignored with a warning.
    """
    current.log(values, *more, step=step, weight=weight, **odd)


def should_stop(agree: Optional[Callable[[bool], Any]] = None) -> bool:
    """Like `Run.should_stop` of the active or last run. A rank without one takes part in the collective.

    Args:
        agree: As for `Run.should_stop`.
    """
    active = current.run()
    return _stopping.should_stop(_stopping.latest, 1, agree) if active is None else active.should_stop(agree)


def end() -> None:
    """Ends the active run, if there is one, like `Run.end`."""
    current.end()


# The readers are imported lazily, so that training scripts start without them.

def read(
    run: Union[str, "os.PathLike[str]"] = "latest", dir: Optional[Union[str, "os.PathLike[str]"]] = None,
    *, wait: bool = False,
) -> "RunReader":
    """Opens a live or finished run for reading.

    It first waits for the runs that this process has ended, and for the programs of its job that have exited.

    Args:
        run: A run ID, a unique prefix or suffix of one, a key, name or directory, or `latest`.
        dir: The parent of the run directories. Defaults to `RANKZERO_DIR`, or else `./rankzero`.
        wait: Wait for a run that has not started, such as that of a queued job.

    Raises:
        RankzeroError: The run does not exist or is not readable, or the `rankzero` command is not found.
    """
    from .reading import read_run

    return read_run(run, dir, wait)


def runs(
    dir: Optional[Union[str, "os.PathLike[str]"]] = None,
    *,
    filter: Optional[str] = None,
    sort: Optional[str] = None,
    limit: Optional[int] = None,
    archived: bool = False,
) -> "Runs":
    """Lists the runs in a directory, oldest first unless `sort` is given.

    Args:
        dir: The parent of the run directories. Defaults to `RANKZERO_DIR`, or else `./rankzero`.
        filter: Lists only matching runs, for example `"lr=3e-3 val/acc>0.9 tag:baseline"`. The syntax is
            that of `rankzero runs --filter`. If no run matches, the list is empty.
        sort: A hyperparameter, metric or field to sort by. `"-val/acc"` puts the highest value first.
        limit: The maximum number of runs, applied after sorting.
        archived: Whether to include archived runs.

    Raises:
        RankzeroError: The directory has no runs, they are not readable, an argument is invalid, or the
            `rankzero` command is not found.
    """
    from .reading import list_runs

    return list_runs(dir, filter, sort, limit, archived)


def show(
    run: Union[Run, "RunReader", str, "os.PathLike[str]", None] = None,
    dir: Optional[Union[str, "os.PathLike[str]"]] = None,
    *,
    height: int = 720,
    proxy: Optional[str] = None,
) -> "LiveFrame":
    """Returns the live dashboard, which a notebook displays as a frame that keeps updating.

    It starts a read-only dashboard server on `localhost`, which stops when this process exits.

    Args:
        run: The run to open: the result of `init()` or `read()`, or anything that `read()` accepts. Defaults
            to the workspace.
        dir: The parent of the run directories. Defaults to `RANKZERO_DIR`, or else `./rankzero`.
        height: The height of the frame in pixels.
        proxy: The base URL of a Jupyter server that has jupyter-server-proxy, usually `"/"`. The frame then
            loads through it, which is needed if the kernel is on another machine than the browser. Under
            JupyterHub, it defaults to the base URL of your server.

    Raises:
        RankzeroError: The run does not exist, or the `rankzero` command is not found or cannot start.
    """
    from ._reader.live_frame import live_frame
    from .reading import RunReader

    run_dir = None if run is None else (run if isinstance(run, (Run, RunReader)) else read(run, dir)).dir
    if run is not None and run_dir is None:
        raise RankzeroError(
            "NO_SUCH_RUN", "this run has no directory, so there is nothing to show",
            "Check that logging is enabled, or run rankzero doctor.",
        )
    return live_frame(run_dir, dir, height, proxy)


def artifacts(
    dir: Optional[Union[str, "os.PathLike[str]"]] = None, project: Optional[str] = None
) -> "Artifacts":
    """Opens the artifact registry: `artifacts().get("net:production", "model")`.

    Args:
        dir: The parent of the run directories. Defaults to `RANKZERO_DIR`, or else `./rankzero`.
        project: The project that bare names belong to, and the only one that `gc`
            cleans. Defaults to the project of the active run, or else the `project` setting.
    """
    from ._logger.projects import project_of
    from ._reader.registry import Artifacts

    return Artifacts(dir, project_of(current.run()) if project is None else project)


# Pickled runs, in checkpoints for example, name `rankzero.start.in_child`. That name must never change.
_start.in_child.__module__ = __name__ + ".start"
sys.modules[__name__ + ".start"] = _start
