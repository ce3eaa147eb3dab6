"""The runs that this process has ended, until readers can see them. A port of lib/logger/exit/ended-runs.ts.

`end()` does not wait for delivery. A thread therefore keeps an agent running for what is left, and `read()`
and `runs()` wait for it.
"""

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from time import monotonic, sleep
from typing import NamedTuple

from .._base.bounded_io import answers
from .._base.limits import LOGGER_TICK_MS, READ_OWN_POLL_MS, READ_OWN_RUNS
from ..errors import RankzeroError
from .agent import AgentKeeper
from .status_file import read_status


class EndedRun(NamedTuple):
    journal: str
    """The path of its journal, which the agent removes once everything is stored."""
    instance: str
    dir: str
    """The parent of the run directories."""
    run: str | None
    """None if the agent has not reported the run ID yet."""
    is_alone: bool
    """No other process keeps the run open, so its final status follows at once."""
    keeper: AgentKeeper
    timeout_s: float
    say: Callable[[str], None]


_unread: list[EndedRun] = []
_is_watched = False
_lock = threading.Lock()


def add(run: EndedRun, watch: bool) -> None:
    """`watch`: the process goes on, and no supervisor starts agents for it."""
    global _is_watched
    with _lock:
        # Runs that are this far back were delivered long ago, or never will be.
        _unread[:] = [*_unread[-READ_OWN_RUNS + 1 :], run]
        if _is_watched or not watch:
            return
        _is_watched = True
    try:
        threading.Thread(target=_watch, name="rankzero", daemon=True).start()
    except RuntimeError:
        _is_watched = False  # The interpreter is exiting, and its exit hook delivers the run.


def has_backlog() -> bool:
    """Whether the run before the last is still on its way, so that runs end faster than they are stored."""
    return any(os.path.exists(run.journal) for run in _unread[-2:-1])


def forget() -> None:
    """Called in a forked child, which has ended no run."""
    global _is_watched, _lock
    _unread.clear()
    _is_watched, _lock = False, threading.Lock()


def _watch() -> None:
    global _is_watched
    while True:
        sleep(LOGGER_TICK_MS / 1000)
        with _lock:
            if not _deliver(_unread):
                _is_watched = False
                return


def _deliver(runs: list[EndedRun]) -> list[EndedRun]:
    """Returns the runs that are on their way, and starts an agent if none serves the oldest."""
    pending = [run for run in runs if run.keeper.can_deliver and os.path.exists(run.journal)]
    if pending:
        pending[0].keeper.ensure_closed()
    return pending


def wait_until_readable() -> None:
    """Returns when the status of each ended run includes all that this process logged, or after a timeout."""
    with _lock:
        runs = list(_unread)
    if not runs:
        return
    pending = _wait_for_none(lambda: _deliver(runs))
    missing = pending + _await_statuses([run for run in runs if not os.path.exists(run.journal)])
    if missing:
        missing[0].say(
            "a run that this process has ended is not stored after %g s (RANKZERO_EXIT_TIMEOUT), so reading "
            "it may miss values. Read it again later, or run rankzero doctor." % missing[0].timeout_s
        )
    with _lock:
        _unread[:] = [run for run in _unread if run not in runs or run in pending]


def _wait_for_none(look: Callable[[], list[EndedRun]]) -> list[EndedRun]:
    """Polls until no run is left, or none has left for the timeout. Returns those that are left."""
    runs = look()
    left, until = len(runs) + 1, 0.0
    while runs and (len(runs) < left or monotonic() < until):
        if len(runs) < left:
            left, until = len(runs), monotonic() + runs[0].timeout_s
        sleep(READ_OWN_POLL_MS / 1000)
        runs = look()
    return runs


def _await_statuses(ended: list[EndedRun]) -> list[EndedRun]:
    """Returns the runs whose status does not show that this process has left them."""
    states: dict[str, str] = {}
    final: set[str] = set()

    def awaited() -> list[EndedRun]:
        return [
            run
            for run in ended
            if run.instance not in states or (run.is_alone and states[run.instance] != "ended")
        ]

    def look() -> list[EndedRun]:
        with suppress(RankzeroError):  # On a hung disk, each further directory would take as long.
            # Each read starts a process, and the awaited runs are among the newest.
            for directory in sorted(_directories(awaited()) - final, reverse=True):
                if _read_states(directory, states) == "ended":
                    final.add(directory)
                if not awaited():
                    break
        return awaited()

    return [run for run in _wait_for_none(look) if run.instance not in states]


def _directories(runs: list[EndedRun]) -> set[str]:
    """A run whose ID is not known is new, so it is among the newest."""
    found = {os.path.join(run.dir, run.run) for run in runs if run.run is not None}
    for parent in {run.dir for run in runs if run.run is None}:
        names = sorted(name for name in _names_in(parent) if name[:1].isdigit())
        found.update(os.path.join(parent, name) for name in names[-2 * len(runs) - 16 :])
    return found


def _names_in(directory: str) -> list[str]:
    try:
        return os.listdir(directory) if answers(directory) else []
    except OSError:
        return []


def _read_states(directory: str, states: dict[str, str]) -> str | None:
    """Returns the state of the run, and adds it to `states` for each process that has left the run."""
    status = read_status(directory)
    try:
        state: str = status["state"]
        states.update((one["instance"], state) for one in status["members"] if one["state"] != "live")
        return state
    except (KeyError, TypeError):
        return None
