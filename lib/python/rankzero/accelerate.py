"""Hugging Face accelerate: `Accelerator(log_with=RankzeroTracker('digits'))`, then `init_trackers` and `log`
as usual.

accelerate calls trackers on the main process only, whatever they say; what other ranks have of their own,
they log by `rankzero.log()`, which is why the run is open on all of them.
"""

import sys
from collections.abc import Mapping
from functools import cache
from types import FrameType
from typing import Any
from weakref import WeakSet

from accelerate import Accelerator
from accelerate.tracking import GeneralTracker

from ._base.interrupts import suppress_own
from ._base.messages import say_once
from ._base.patches import replace
from ._base.values import columns_of, is_name, number_of, replicated_tensor, step_of
from ._logger import trainings
from .types import Run, SilentRun

__all__ = ["RankzeroTracker"]

REUSED = (
    "only rank 0 sees this call, so the next training stays in the same run and may replace its values. "
    "Create a new RankzeroTracker and Accelerator on every rank for each fold"
)

_finished: "WeakSet[Run]" = WeakSet()


class RankzeroTracker(GeneralTracker):  # type: ignore[misc]
    """A tracker for Hugging Face Accelerate: `Accelerator(log_with=RankzeroTracker("digits"))`.

    Accelerate calls trackers on the main process only. The run is active on every rank, so use
    `rankzero.log()` for per-rank values. After `end_training()`, the next tracker gets a new run. In a
    single process, so does the next `init_trackers()`.

    `accelerator.log()` records only rank 0's values, but sets the current step on every rank that calls it.
    A later `rankzero.log()` without a step therefore gets the same step on all ranks.

    Args:
        project: The project that the run belongs to.
        **init: Further arguments for `rankzero.init()`.
    """

    name = "rankzero"
    requires_logging_directory = False
    main_process_only = False

    def __init__(self, project: str | None = None, **init: Any) -> None:
        super().__init__()
        options = self._options = {"project": project, **init}
        run = trainings.join(options, "training")
        self._run = trainings.begin(options) if run in _finished else run
        self._lists: dict[int, Any] = {}
        """By ID, each `Accelerator.trackers` that this tracker was found in."""
        if run.rank > 0:
            _finish_on_all_ranks()
        if run.world_size > 1:
            _count_steps_on_all_ranks()

    @property
    def tracker(self) -> Run:
        return self._run

    def start(self) -> None:
        """Called by `init_trackers()`."""
        self._follow(sys._getframe(1), is_start=True)

    def _follow(self, caller: FrameType, is_start: bool = False) -> None:
        """Starts the next run if `init_trackers()` has been called since `end_training()`.

        Each such call adds this tracker to the accelerator's list again, so every value would be logged once
        more. In versions of Accelerate without `start()`, that list is the only sign of the call.
        """
        is_accelerate = caller.f_globals.get("__name__") == Accelerator.__module__
        trackers = getattr(caller.f_locals.get("self"), "trackers", None) if is_accelerate else None
        if isinstance(trackers, list):
            repeats = [at for at, one in enumerate(trackers) if one is self][1:]
            # The caller's loop is at the first entry, so it skips no other tracker.
            for at in reversed(repeats):
                del trackers[at]
            is_start = is_start or bool(repeats) or id(trackers) not in self._lists
            self._lists[id(trackers)] = trackers
        if not is_start or self._run not in _finished:
            return
        if self._run.world_size == 1:
            self._run = trainings.begin(self._options)
        elif not isinstance(self._run, SilentRun):
            say_once("accelerate", "init_trackers() after end_training()", REUSED)

    def store_init_configuration(self, values: Mapping[str, Any]) -> None:
        self._follow(sys._getframe(1))
        self._run.params(dict(values))

    def log(self, values: Mapping[str, Any], step: int | None = None, **_: Any) -> None:
        self._follow(sys._getframe(1))
        numbers: dict[str, Any] = {
            name: value for name, value in values.items() if not isinstance(value, str)
        }
        self._run.log(numbers, step=step)
        for name in values.keys() - numbers.keys():
            self._run.text("%s: %s" % (name, values[name]))

    def _count_step(self, values: Mapping[str, Any], step: Any = None, *_: Any, **__: Any) -> None:
        """Has the effect of `log()` on later steps, for a call that Accelerate has not passed on."""
        columns = columns_of(values)
        number = step_of(step) if _is_on_host(step) else None
        if columns is not None and (step is None or number is not None):
            names = [name for name, value in zip(*columns) if is_name(name) and _is_number(value)]
            self._run._reserve(names, number)

    def finish(self) -> None:
        """The run ends with its process, and knows itself how."""
        self._follow(sys._getframe(1))
        _finished.add(self._run)
        trainings.hold(self._run)


@cache
def _finish_on_all_ranks() -> None:
    """Accelerate calls `finish()` only on rank 0, whose next tracker would start a run without the others."""
    original = Accelerator.end_training

    def end_training(self: Any, *args: Any, **kwargs: Any) -> Any:
        for tracker in getattr(self, "log_with", None) or ():
            if isinstance(tracker, RankzeroTracker):
                tracker.finish()
        return original(self, *args, **kwargs)

    replace(Accelerator, "end_training", end_training)


@cache
def _count_steps_on_all_ranks() -> None:
    """Accelerate calls `log()` only on rank 0, whose current step would move without that of the others."""
    original = Accelerator.log

    def log(self: Any, *args: Any, **kwargs: Any) -> Any:
        result = original(self, *args, **kwargs)
        with suppress_own(Exception):
            # Accelerate calls those in `trackers`, which `init_trackers()` fills only on the main process.
            ours = dict.fromkeys(one for one in self.log_with if isinstance(one, RankzeroTracker))
            for tracker in ours:
                if tracker not in getattr(self, "trackers", ()):
                    tracker._count_step(*args, **kwargs)
        return result

    replace(Accelerator, "log", log)


def _is_on_host(value: Any) -> bool:
    device = getattr(value, "device", None)
    return getattr(device, "type", device) in (None, "cpu")  # NumPy's device is a string.


def _is_number(value: Any) -> bool:
    """Whether `Run.log()` would accept it. A value on a device is not read, since that would wait for it."""
    if _is_on_host(value):
        return number_of(value)[0] is not None
    if hasattr(value, "placements") and replicated_tensor(value) is None:
        return False
    return all(size == 1 for size in getattr(value, "shape", (0,)))
