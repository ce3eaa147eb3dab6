"""Gives each training of a framework integration a run that holds no other training."""

import os
import threading
from collections.abc import Mapping
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from .._base import active_run
from .._rank.select_run import tell_trained
from ..types import Run, SilentRun
from . import run_state, start
from .checkpoints import State
from .deferred_run import DeferredRun
from .purpose import opening_for
from .worker_run import WorkerRun

INHERITED = ("project", "group", "tags", "rank", "world_size", "local_rank", "role", "mesh", "capture")
INTO = "_into"
"""An option: what takes the values in place of a run, so that no run is started or ended."""
OF_ONE_RUN = ("key", "resume", "fork_from", "fork_step")

_held: "WeakKeyDictionary[Run, int]" = WeakKeyDictionary()
"""The runs with a training, and the first round that boosting has left free in them."""
_ours: "WeakSet[Run]" = WeakSet()
"""Started by an integration, which may therefore end them."""
_predecessors: "WeakKeyDictionary[Run, WorkerRun]" = WeakKeyDictionary()
"""The script's own run, for those that have taken its place."""
_locks: dict[int, Any] = {}
"""By process ID: another thread may hold it during a fork."""


def _lock() -> Any:
    return _locks.setdefault(os.getpid(), threading.RLock())


def current(options: Mapping[str, Any]) -> Run | None:
    return options.get(INTO) or start.current()


def join(options: Mapping[str, Any], kind: str = "evaluation", state: State | None = None) -> Run:
    """The open run, or else a new one. `options` are the arguments of `init()`; the rest is a `Purpose`."""
    run = current(options)
    if run is not None and (INTO in options or is_held(run)):
        return run
    with opening_for(kind, None if state is None else state[run_state.KEY]):
        return _init(options)


def begin(options: Mapping[str, Any], continues: bool = False, state: State | None = None) -> Run:
    """The run for a training that is starting.

    Args:
        options: The arguments of `init()`.
        continues: Whether it carries on an earlier training.
        state: The state in its checkpoint, which shows whether that is the training in the open run.
    """
    if INTO in options:
        return join(options)
    with _lock():
        run = join(options, "continuation" if continues else "training", state)
        if is_held(run) and not (continues and may_be_of(run, state)) and not isinstance(run, SilentRun):
            with opening_for("training", None if state is None else state[run_state.KEY]):
                run = _next(run, options)
        hold(run)
        return run


def begin_boosting(options: Mapping[str, Any], first_round: int) -> Run:
    with _lock():
        run = start.current()
        return begin(options, first_round >= (1 if run is None else _held.get(run, 1)) > 0)


def defer(options: Mapping[str, Any]) -> Run:
    """The run for what precedes a training: a `DeferredRun` if the open one holds another."""
    run = join(options)
    return DeferredRun(run, options.get("config")) if is_held(run) and isinstance(run, WorkerRun) else run


def log_round(options: Mapping[str, Any], values: Mapping[str, Any], step: int) -> None:
    run = join(options)
    _held[run] = step + 1
    if values:
        run.log(values, step=step)


def is_held(run: Any) -> bool:
    return run is not None and (run in _held or (run._where is not None and run._where.follows_training))


def may_be_of(run: Any, state: State | None) -> bool:
    """False only if the `state_dict()` in a checkpoint shows that another run has saved it."""
    parsed = run_state.parse(state)
    return parsed is None or not isinstance(run, WorkerRun) or run._states.is_own(parsed, run._known_id())


def hold(run: Run) -> None:
    if run not in _held and run._where is not None:
        tell_trained(run._where)
    _held.setdefault(run, 0)


def release(run: Run) -> None:
    """The training has logged nothing, as in a search for a learning rate."""
    _held.pop(run, None)


def _init(options: Mapping[str, Any]) -> Run:
    before = start.current()
    run = start.init(**options)
    if run is not before:
        _ours.add(run)
    return run


def _next(last: Run, options: Mapping[str, Any]) -> Run:
    earlier = last._call.options if last._call is not None else {}
    given = {name: earlier[name] for name in INHERITED if earlier.get(name) is not None}
    given.update((name, value) for name, value in options.items() if value is not None)
    if given.get("key") in (None, earlier.get("key")):
        given = {name: value for name, value in given.items() if name not in OF_ONE_RUN}
    is_of_thread = last._call is not None and last._call.thread is threading.current_thread()
    if is_of_thread and last in _ours:
        last.end()
    scripts = _predecessors.get(last) if last in _ours else last
    if not is_of_thread or active_run.get() not in (None, last) or last is active_run.thread.run:
        run = start.init_trial(**{**given, "mesh": None})
    elif isinstance(scripts, WorkerRun):
        run = start.init_successor(scripts, **given)
        _predecessors[run] = scripts
    else:
        run = start.init(**given) if active_run.get() is None else start.init_trial(**given)
    _ours.add(run)
    return run
