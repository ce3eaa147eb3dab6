"""Follows the state of an elastic Horovod worker, so that a run keeps only the training that survives.

`state.restore()` rewinds the run to the last commit. Commits are also the workers' common clock, by which the
aggregator matches the calls of a worker that has joined later (`_base/ticks.py`).
"""

from collections.abc import Callable
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary, ref

from .._base import ticks
from .._base.interrupts import suppress_own
from .._base.patches import replace
from .._diagnosis.imports import when_imported
from .worker_run import WorkerRun

TICK = "rankzero_tick"
"""An attribute of the script's state, which Horovod broadcasts with the others."""

_run: Callable[[], WorkerRun | None] | None = None
_committed: WeakKeyDictionary[Any, dict[str, str]] = WeakKeyDictionary()


def follow(run: WorkerRun) -> None:
    """Makes Horovod's commits and restores apply to this run. Never raises."""
    global _run
    is_first, _run = _run is None, ref(run)
    _committed.clear()
    if is_first:
        when_imported("horovod.common.elastic", _install)


def _install(elastic: Any) -> None:
    _surround(elastic.ObjectState, "save", after=_remember)
    _surround(elastic.ObjectState, "restore", after=_rewind)
    _surround(elastic.ObjectState, "sync", before=_offer_tick, after=_synchronized)
    _surround(elastic.State, "check_host_updates", before=_advance)


def _surround(
    owner: type,
    name: str,
    before: Callable[[Any], None] = lambda _: None,
    after: Callable[[Any], None] = lambda _: None,
) -> None:
    original = getattr(owner, name)

    def wrapper(state: Any, /, *args: Any, **kwargs: Any) -> Any:
        with suppress_own(Exception):
            before(state)
        result = original(state, *args, **kwargs)
        with suppress_own(Exception):
            after(state)
        return result

    replace(owner, name, wrapper)


def _open_run() -> WorkerRun | None:
    run = None if _run is None else _run()
    return None if run is None or run._recorder.ended else run


def _remember(state: Any) -> None:
    if (run := _open_run()) is not None:
        _committed[state] = run.state_dict()


def _rewind(state: Any) -> None:
    if (run := _open_run()) is not None and state in _committed:
        run.load_state_dict(_committed[state])
        if run._on_restore is not None:
            run._on_restore(partial(_next_step, run))


def _next_step(run: WorkerRun) -> int:
    run._settle(has_step=False)
    return run._step


def _offer_tick(state: Any) -> None:
    # Horovod skips the broadcast of an empty state, and workers without this hook would not join it.
    if state._saved_state:
        # A failure can reach the workers one commit apart, and no worker's tick may go back.
        state._saved_state[TICK] = ticks.current[0] + 2


def _synchronized(state: Any) -> None:
    _remember(state)
    ticks.current[0] = max(ticks.current[0], getattr(state, TICK, 0))


def _advance(state: Any) -> None:
    if hasattr(state, TICK):
        ticks.current[0] = max(ticks.current[0], getattr(state, TICK)) + 1
        setattr(state, TICK, ticks.current[0])
