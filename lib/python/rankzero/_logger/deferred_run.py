"""Holds what an integration records while it is unknown which training that belongs to.

The open run holds a finished training. An evaluation is a baseline if a new training follows it, and
otherwise a test of the finished one, whose model may have been loaded from a file.
"""

import os
from copy import deepcopy
from typing import Any, Callable, List, Mapping, Optional

from ..types import Run
from .child import ChildRun
from .config import Config
from .summary import Summary
from .worker_run import WorkerRun

CALLS_MAX = 10_000
"""So many calls are no baseline, and must not fill the memory."""
DEFERRED = ("log", "params", "text", "histogram", "confusion", "html", "other", "tags", "name", "define")


class DeferredRun(ChildRun):
    """Calls that return something, or that read a file, go to the open run at once."""

    def __init__(self, trained: WorkerRun, config: Any) -> None:
        place = (trained.rank, trained.world_size, trained.local_rank, trained.node)
        super().__init__(*place, lambda: trained, lambda: None)
        self.role, self._target = trained.role, trained
        self._config = Config(trained.config if config is None else config, self.params)
        self._calls: Optional[List[Callable[[Run], None]]] = []
        trained._lifecycle.before_end.append(self.settle)

    @property
    def is_open(self) -> bool:
        return self._calls is not None

    def later(self, call: Callable[[Run], None]) -> None:
        if self._calls is None:
            return call(self._opened())
        self._calls.append(call)
        if len(self._calls) >= CALLS_MAX:
            self.settle()

    def settle(self, choose: Optional[Callable[[], Run]] = None) -> Run:
        """Repeats the calls in the run that `choose` returns, by default the trained one.

        `choose` may end the trained run, so they are taken first.
        """
        calls, self._calls = self._calls or [], None
        try:
            self._target = self._opened() if choose is None else choose()
        finally:
            for call in calls:
                call(self._opened())
        return self._opened()

    @property
    def summary(self) -> Summary:
        return Summary(assigned=self._assigned, assign=self._assign) if self.is_open else super().summary

    def _assign(self, key: str, value: Any) -> None:
        copy = self._assigned[key] = _snapshot(value)
        self.later(lambda run: run.summary.update({key: copy}))

    def asset(self, /, *args: Any, **kwargs: Any) -> None:
        source = args[0] if args else kwargs.get("source")
        if isinstance(source, (str, os.PathLike)) or hasattr(source, "read"):
            return super().asset(*args, **kwargs)
        return _deferred("asset")(self, *args, **kwargs)


def _deferred(name: str) -> Callable[..., None]:
    def method(self: DeferredRun, /, *args: Any, **kwargs: Any) -> None:
        if self.is_open:
            args, kwargs = tuple(map(_snapshot, args)), _snapshot(kwargs)
        self.later(lambda run: getattr(run, name)(*args, **kwargs))

    return method


def _snapshot(value: Any) -> Any:
    """The value as it is now. Other objects, such as a model among hyperparameters, may be too large."""
    try:
        if type(value) is dict or isinstance(value, Config):
            return {name: _snapshot(each) for name, each in value.items()}
        if type(value) is list:
            return [_snapshot(each) for each in value]
        if hasattr(value, "detach"):
            return value.detach().clone()
        return deepcopy(value) if hasattr(value, "__array__") or isinstance(value, Mapping) else value
    except Exception:
        return value


for _name in DEFERRED:
    setattr(DeferredRun, _name, _deferred(_name))
