"""Hugging Face accelerate: `Accelerator(log_with=RankzeroTracker('digits'))`, then `init_trackers` and `log`
as usual.

accelerate calls trackers on the main process only, whatever they say; what other ranks have of their own,
they log by `rankzero.log()`, which is why the run is open on all of them.
"""

from typing import Any, Dict, Mapping, Optional
from weakref import WeakSet

from accelerate.tracking import GeneralTracker

from ._logger import trainings
from .types import Run

__all__ = ["RankzeroTracker"]

_finished: "WeakSet[Run]" = WeakSet()


class RankzeroTracker(GeneralTracker):  # type: ignore[misc]
    """A tracker for Hugging Face Accelerate: `Accelerator(log_with=RankzeroTracker("digits"))`.

    Accelerate calls trackers on the main process only. The run is active on every rank, so use
    `rankzero.log()` for per-rank values. After `end_training()`, the next tracker gets a new run.

    Args:
        project: The project that the run belongs to.
        **init: Further arguments for `rankzero.init()`.
    """

    name = "rankzero"
    requires_logging_directory = False
    main_process_only = False

    def __init__(self, project: Optional[str] = None, **init: Any) -> None:
        super().__init__()
        options = {"project": project, **init}
        run = trainings.join(options, "training")
        self._run = trainings.begin(options) if run in _finished else run

    @property
    def tracker(self) -> Run:
        return self._run

    def store_init_configuration(self, values: Mapping[str, Any]) -> None:
        self._run.params(dict(values))

    def log(self, values: Mapping[str, Any], step: Optional[int] = None, **_: Any) -> None:
        numbers: Dict[str, Any] = {
            name: value for name, value in values.items() if not isinstance(value, str)
        }
        self._run.log(numbers, step=step)
        for name in values.keys() - numbers.keys():
            self._run.text("%s: %s" % (name, values[name]))

    def finish(self) -> None:
        """The run ends with its process, and knows itself how."""
        _finished.add(self._run)
        trainings.hold(self._run)
