"""Holds what an integration records while it is unknown which training that belongs to.

The open run holds a finished training. An evaluation is a baseline if a new training follows it, and
otherwise a test of the finished one, whose model may have been loaded from a file. Each call is written to a
standby journal at once, and repeated in its run when that is known.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from functools import partial
from itertools import tee
from typing import Any

from .._base.format import Kind
from .._journal import forks
from ..types import Run
from . import sigterm
from .arguments import forgiving
from .child import ChildRun
from .config import Config
from .standby import StandbyRun, open_standby
from .summary import Summary
from .worker_run import WorkerRun

CALLS_MAX = 10_000
"""So many calls are no baseline, and must not fill the memory."""
DEFERRED = ("log", "params", "text", "histogram", "confusion", "html", "other", "tags", "define")

Call = Callable[[Run], None]

_backlogs: dict[WorkerRun, "_Backlog"] = {}


class _Backlog:
    """The calls that all loggers have deferred after one training. The lock of its run guards them."""

    def __init__(self, trained: WorkerRun) -> None:
        self.calls: dict[DeferredRun, list[Call]] = {}
        self._trained = trained
        self._standby: StandbyRun | None = None
        trained._lifecycle.before_end.append(self._settle_all)

    def add(self, owner: "DeferredRun", call: Call) -> None:
        is_first = self._standby is None and not any(self.calls.values())
        self.calls[owner].append(call)
        if is_first:
            self._rewrite()
        elif self._standby is not None:
            call(self._standby)

    def remove(self, owners: list["DeferredRun"]) -> None:
        """Their calls have been repeated in a run."""
        removed = [self.calls.pop(owner, None) for owner in owners]
        if any(removed) and not self._trained._recorder.detached:
            self._rewrite()

    def deliver(self) -> None:
        """Lets the agent add the remaining calls to the trained run, as after a kill."""
        self.calls.clear()
        self._replace(None, deliver=True)

    def _rewrite(self) -> None:
        """The new journal is complete before the old one is deleted, so a kill in between loses nothing."""
        calls = [call for each in self.calls.values() for call in each]
        standby = open_standby(self._trained) if calls else None
        try:
            if standby is not None:
                for call in calls:
                    call(standby)
        finally:
            self._replace(standby)

    def _replace(self, standby: StandbyRun | None, deliver: bool = False) -> None:
        old, self._standby = self._standby, standby
        self._trained._lifecycle.standby = None if standby is None else standby._lifecycle
        if old is not None:
            old.close(deliver)

    def _settle_all(self) -> None:
        with self._trained._recorder.lock:
            del _backlogs[self._trained]
            owners = [owner for owner in self.calls if owner.is_open]
            try:
                for owner in owners:
                    with suppress(Exception):
                        for call in owner._take():
                            call(self._trained)
            finally:
                self.remove(owners)
            # A thread that is starting the next training will never get the lock again.
            if sigterm.is_received():
                self.deliver()


class DeferredRun(ChildRun):
    """Alerts, states and artifact versions go to the open run at once, since others may wait for them."""

    def __init__(self, trained: WorkerRun, config: Any) -> None:
        place = (trained.rank, trained.world_size, trained.local_rank, trained.node)
        super().__init__(*place, lambda: trained, lambda: None)
        self.role = trained.role
        self._target = trained
        self.is_open = True
        self._config = Config(trained.config if config is None else config, self.params)
        self._trained = trained
        self._recorder = trained._recorder
        with self._recorder.lock:
            self._backlog = _backlogs[trained] = _backlogs.get(trained) or _Backlog(trained)
            self._backlog.calls[self] = []

    def _defers(self) -> bool:
        """A forked child must not write to its parent's standby journal."""
        forks.check()
        return self.is_open and self._recorder.is_open

    def later(self, call: Call) -> None:
        """Calls `call` with the run that it belongs to, and until that is known, with each `StandbyRun`."""
        forks.check()
        with self._recorder.lock:
            if self._defers():
                self._backlog.add(self, call)
                if len(self._backlog.calls.get(self, ())) >= CALLS_MAX:
                    self.settle()
                return
        call(self._opened())

    def settle(self, choose: Callable[[], Run] | None = None) -> Run:
        """Repeats the calls in the run that `choose` returns, by default the trained one.

        `choose` may end the trained run, so they are taken first.
        """
        calls = self._take()
        try:
            self._target = self._opened() if choose is None else choose()
        finally:
            if calls and self._target is self._trained and self._recorder.ended:
                self._backlog.deliver()  # The next run has failed to start.
            else:
                self._repeat(calls)
        return self._opened()

    def _take(self) -> list[Call]:
        forks.check()
        with self._recorder.lock:
            was_open, self.is_open = self.is_open, False
            return self._backlog.calls.get(self, []) if was_open else []

    def _repeat(self, calls: list[Call]) -> None:
        try:
            for call in calls:
                call(self._opened())
        finally:
            with self._recorder.lock:
                self._backlog.remove([self])

    @property
    def summary(self) -> Summary:
        return Summary(assigned=self._assigned, assign=self._assign) if self.is_open else super().summary

    def _assign(self, key: str, value: Any) -> None:
        copy = self._assigned[key] = _snapshot(value)
        self.later(lambda run: run.summary.update({key: copy}))

    def _name(self, /, *args: Any, **kwargs: Any) -> None:
        _deferred("name")(self, *args, **kwargs)

    def _declare(self, metric: str, **fields: Any) -> None:
        self.later(lambda run: run._declare(metric, **fields))

    def _note_unlogged(self, name: str, why: str) -> None:
        self.later(lambda run: run._note_unlogged(name, why))

    @forgiving
    def asset(
        self,
        source: Any,
        name: str | None = None,
        type: str = "asset",
        step: int | None = None,
        metadata: Mapping[str, Any] | None = None,
    ) -> None:
        if not self._defers() or isinstance(source, (bytes, bytearray, memoryview)):
            return _deferred("asset")(self, source, name, type, step, metadata)
        body = self._trained._attachments.store_asset(source, name, type, step, metadata, self._note_unlogged)
        if body is not None:
            self.later(partial(_record_asset, body, self._trained._dir))

    @forgiving
    def use(self, reference: str = "") -> str | None:
        if not self._defers():
            return super().use(reference)
        body, path = self._trained._attachments.resolve(reference, self._trained._look_up)
        if body is not None:
            self.later(partial(_record_input, body))
        return path


def _record_asset(body: dict[str, Any], directory: str, run: Run) -> None:
    """`directory` has the store with the copy of the file. A run elsewhere needs its own copy."""
    if isinstance(run, WorkerRun) and run._dir == directory and run._heir is None:
        return run._attachments.record_asset(body)
    source = body if "uri" in body else os.path.join(directory, ".assets", body["sha256"])
    run.asset(source, body["name"], body["type"], body["step"], body.get("metadata"))


def _record_input(body: dict[str, Any], run: Run) -> None:
    run = run._opened() if isinstance(run, ChildRun) else run
    if isinstance(run, WorkerRun):
        run._attachments._submit("use", Kind.artifact, body)


def _deferred(name: str) -> Callable[..., None]:
    def method(self: DeferredRun, /, *args: Any, **kwargs: Any) -> None:
        if self.is_open:
            args, kwargs = tuple(map(_snapshot, args)), _snapshot(kwargs)
        self.later(partial(_call, name, list(args), kwargs))

    return method


def _call(name: str, args: list[Any], kwargs: dict[str, Any], run: Run) -> None:
    """A call is made more than once, so it must not use up an iterator, such as a generator of tags."""

    def read(given: Any, key: Any) -> Any:
        value = given[key]
        if name in ("tags", "histogram", "confusion") and isinstance(value, Iterator):
            given[key], value = tee(value)
        return value

    named = {key: read(kwargs, key) for key in kwargs}
    getattr(run, name)(*(read(args, at) for at in range(len(args))), **named)


def _snapshot(value: Any) -> Any:
    """The value as it is now. Other objects, such as a model among hyperparameters, may be too large."""
    try:
        if type(value) is dict or isinstance(value, Config):
            return {name: _snapshot(each) for name, each in value.items()}
        if type(value) is list:
            return [_snapshot(each) for each in value]
        if isinstance(value, (bytearray, memoryview)):
            return bytes(value)
        if hasattr(value, "detach"):
            return value.detach().clone()
        return deepcopy(value) if hasattr(value, "__array__") or isinstance(value, Mapping) else value
    except Exception:
        return value


for _name in DEFERRED:
    setattr(DeferredRun, _name, _deferred(_name))
