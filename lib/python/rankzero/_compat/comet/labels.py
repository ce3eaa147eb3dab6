"""Follows the step and epoch of comet_ml, which tell the Comet backend how to send each value.

They are variables of one process, so they never number rows: ranks that call differently would merge
different batches.
"""

from collections.abc import Iterable, Mapping
from math import isfinite
from time import monotonic
from typing import Any

from ..._base.limits import STEP_MAX
from ..._base.values import number_of, plain
from ..shims import say_once
from .records import Label, Records, records_of

LOCAL: Label = {"isLocal": True}
"""For a metric that comet_ml does not have."""
COUNTERS_EVERY_S = 10.0
"""How often `curr_step` and `curr_epoch` are written, for a process that is killed."""


class Labels:
    """Those of one experiment."""

    def __init__(self) -> None:
        self.run: Any = None
        self.has_backend = False
        """Whether the run is sent to Comet, now or by `sync`."""
        self.step: int | None = None
        self.epoch: int | float | None = None
        self.has_graph = False
        self._has_own_graph = False
        self._has_passed_zero = False
        self._counters: dict[str, Any] = {}
        """The parameters `curr_step` and `curr_epoch`, if they have changed since they were written."""
        self._counters_due = 0.0

    def __reduce__(self) -> Any:
        return Labels, ()

    def open(self, run: Any, has_backend: bool) -> None:
        self.run, self.has_backend = run, has_backend
        records = records_of(run)
        if records is not None:
            # The first of these records in a run decides whether it has labels.
            records.write("cometParams", {})
            records.run._lifecycle.before_end.append(self._write_counters)

    def own_records(self) -> Records | None:
        """For what only Comet gets. Nothing merges that, so only the lowest rank writes it."""
        records = records_of(self.run) if self.has_backend else None
        return records if records is not None and records.may_be_lowest() else None

    # --- the step and the epoch

    def move(self, step: Any = None, epoch: Any = None) -> None:
        """Ignores what is None or no number, as comet_ml does."""
        if step is not None:
            number = step if type(step) is int else _finite(step)
            if number is not None and abs(number) <= STEP_MAX:
                self.step = self._counters["curr_step"] = int(number)
        if epoch is not None:
            number = _finite(epoch)
            if number is not None:
                self.epoch = self._counters["curr_epoch"] = int(number) if number.is_integer() else number
        if self._counters and monotonic() >= self._counters_due:
            self._write_counters()

    def assign(self, name: str, value: Any) -> None:
        """Sets `step` or `epoch` like an attribute of comet_ml, which takes None and logs no parameter."""
        number = None if value is None else _finite(value)
        if value is None or (number is not None and abs(number) <= STEP_MAX):
            is_whole = number is not None and (name == "step" or number.is_integer())
            setattr(self, name, int(number or 0) if is_whole else number)

    def next_backward_step(self) -> int:
        return 0 if self.step is None else self.step + self._has_passed_zero

    def count_backward(self) -> None:
        """comet_ml advances the step only once a `backward()` has had step 0."""
        self.move(self.next_backward_step())
        self._has_passed_zero |= self.step == 0

    def _write_counters(self) -> None:
        counters, self._counters = self._counters, {}
        self._counters_due = monotonic() + COUNTERS_EVERY_S
        self.add_params(counters)

    # --- values

    def label(self, context: Any, row_step: int | None = None) -> Label:
        """A label omits a step that equals `row_step`, so that a growing `step=` needs no new ones."""
        label: Label = {} if row_step is not None and row_step == self.step else {"step": self.step}
        if self.epoch is not None:
            label["epoch"] = self.epoch
        if context:
            label["context"] = str(context)
        return label

    def declare(self, names: Iterable[str], label: Label) -> None:
        """Labels the next values of these local metrics."""
        records = records_of(self.run)
        if records is not None:
            records.declare(names, label)

    def add_points(self, values: Mapping[str, Any], label: Label) -> None:
        """Sends values that have no row."""
        records = self.own_records()
        if records is not None and values:
            records.add_points(values, label)

    def add_params(self, values: Mapping[Any, Any], context: Any = None) -> None:
        """Sends parameters that the run does not have under these names."""
        records = None if not values else records_of(self.run)
        if records is None or not records.may_be_lowest():
            return
        place = {"context": str(context)} if context else {}
        if not records.write_own("cometParams", {"params": plain(values), **place}):
            say_once("comet", "automatic logging", "parameters of over 1 MB are not sent: log fewer")

    def set_graph(self, text: str) -> None:
        """Sends the graph of automatic logging, which is no asset of the run."""
        records, self.has_graph = self.own_records(), True
        if records is None:
            return
        self._has_own_graph = records.write_own("cometGraph", {"text": text})
        if not self._has_own_graph:
            say_once("comet", "model graph", "it has over 1 MB and is not sent: call set_model_graph()")

    def yield_graph(self) -> None:
        """The script has set a graph, which a restarted aggregator must not replace."""
        records, self.has_graph = self.own_records(), True
        if records is not None and self._has_own_graph:
            self._has_own_graph = not records.write_own("cometGraph", {})


def _finite(value: Any) -> float | None:
    number = number_of(value)[0]
    return float(number) if number is not None and isfinite(number) else None
