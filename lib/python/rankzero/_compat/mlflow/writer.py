"""Writes MLflow runs into the open rankzero run.

The first MLflow run is that run. One that starts while another is running, nested or in parallel, becomes a
part of it, under a prefix that no other part has. Ranks choose the same IDs and prefixes if they create their
runs in the same order.
"""

import os
from collections.abc import Iterable
from itertools import count
from math import isfinite
from typing import Any

from mlflow.entities import Metric

from ..._base.limits import STEP_MAX
from ..._logger.child import ChildRun
from ..._logger.worker_run import WorkerRun
from ...types import Run
from ..shims import say_once
from .events import Event, claim
from .record import NAME_TAG, NOTE_TAG, Place, Record, Source
from .runs import id_of
from .series import Series
from .sharing import this_process


class Host:
    """A rankzero run, and the names that its MLflow runs have taken."""

    def __init__(self, run: Run, is_pool: bool = False) -> None:
        # A child process learns the run ID only once it has a journal.
        self.run = run._opened() if isinstance(run, ChildRun) else run
        self.id = id_of(self.run)
        self.is_parents = (
            isinstance(self.run, WorkerRun) and self.run._lifecycle.facts.open.get("source") == "child"
        )
        self.pid = os.getpid()
        self.pool = self.run._journal.instance if is_pool and isinstance(self.run, WorkerRun) else None
        """The instance of this process, if it has joined the run of another one as a pool."""
        self.failure: BaseException | None = None
        """Why the outermost MLflow run failed. The run ends with it when no part is running."""
        self.series: dict[tuple[str, str], tuple[str, Series]] = {}
        """By MLflow run and key, the stored name of a metric and its series."""
        self._owners: dict[tuple[str, str], tuple[str, str]] = {}
        self._next: dict[tuple[str, str], int] = {}
        if isinstance(self.run, WorkerRun):
            self.run._step_facts.keep_repeats()

    def is_open(self) -> bool:
        return self.run._state() != "ended"

    def number(self, kind: str, name: str = "") -> int:
        """Counts from 1 how often this rank and its child processes have asked for `name`."""
        what = "%s\0%d\0%s\0%s\0" % (self.run.role, self.run.rank, kind, name)
        nth = next(n for n in count(self._next.get((kind, name), 1)) if claim(self.id, what + str(n)))
        self._next[kind, name] = nth + 1
        return nth

    def unique(self, kind: str, name: str) -> str:
        """`name` the first time, then `name-2`, `name-3` and so on."""
        nth = self.number(kind, name)
        return name if nth == 1 else self.unique(kind, "%s-%d" % (name, nth))

    def name_for(self, kind: str, owner: str, prefix: str, key: str) -> str:
        """The stored name of a key. `trial/loss` of a run must not meet `loss` of its part `trial`."""
        name, nth = prefix + key, 1
        while self._owners.setdefault((kind, name), (owner, key)) != (owner, key):
            nth += 1
            name = "%s%s-%d" % (prefix, key, nth)
        return name


class Writer:
    """An MLflow run that this process logs to."""

    def __init__(self, record: Record, host: Host, prefix: str) -> None:
        self.record = record
        self.is_running = False
        """For this process. The record has the status that any rank set last."""
        self.latest: dict[str, Metric] = {}
        self.read: int | None = None
        """The timestamp of metrics that were read back."""
        self.join(host, prefix)

    def join(self, host: Host, prefix: str) -> None:
        self.host, self.prefix = host, prefix
        who = {"owner": this_process()} if host.pool is None else {"pool": host.pool}
        self.record.write("joined", run=host.id, prefix=prefix, **who)

    def log_metrics(self, metrics: Iterable[Metric]) -> None:
        values: dict[str, float] = {}
        current = 0
        for metric in metrics:
            name, series = self._series_of(metric.key)
            step = series.place(int(metric.step), float(metric.value))
            before = self.latest.get(metric.key)
            if before is None or metric.step >= before.step:
                self.latest[metric.key] = metric
            if step is None:
                continue
            if series.latest.replace(step, float(metric.value)):
                self.host.run._note_repeated(name)
            # The aggregator may move a call at a counted step, and a value with its own step must stay.
            is_mixed = type(step) is not type(current)
            if values and (step != current or name in values or is_mixed):
                self.host.run.log(values, step=current)
                values = {}
            values[name], current = metric.value, step
        if values:
            self.host.run.log(values, step=current)

    def note_final(self) -> None:
        """Values of several ranks must be merged, so only the run can tell them."""
        if self.host.run.world_size == 1 and len(self.record.prefixes) == 1 and not self.record.pool:
            final = {key: (int(each.step), float(each.value)) for key, each in self.latest.items()}
            self.record.write("final", metrics=final)

    def log_params(self, params: Iterable[Any]) -> None:
        stored = {}
        for param in params:
            text, place = str(param.value), self._place("params", param.key)
            before = self.record.values["params"].get(param.key)
            if before is not None and before.text not in (None, text) and self.host.run.world_size == 1:
                say_once(
                    "mlflow",
                    "log_param",
                    "%r was changed, which MLflow forbids; the new value is kept" % param.key,
                )
            stored[place[1]] = value = _typed(text)
            # JSON does not tell 1.0 from 1, so the event keeps the spelling of floats.
            exact = {"text": text} if isinstance(value, float) else {}
            self.record.write("params", text, key=param.key, place=place, **exact)
        if stored:
            self.host.run.params(stored)

    def set_tag(self, key: str, text: str) -> None:
        if key.startswith("mlflow."):
            self.record.write("tags", key=key, text=text)
            if key == NAME_TAG and self.prefix == "":
                self.host.run.name(text)
            elif key == NOTE_TAG and self.prefix == "" and isinstance(self.host.run, WorkerRun):
                self.host.run._attachments.facts("notes", text, lambda: {"notes": text})
            return
        place = self._place("tags", key)
        self.host.run.other(place[1], text)
        self.record.write("tags", text, key=key, place=place)

    def delete_tag(self, key: str) -> None:
        before = self.record.values["tags"].get(key)
        if before is not None and before.place is not None and before.place[0] == self.host.id:
            self.host.run.other(before.place[1], None)

    def log_dataset(self, use: str, text: str) -> None:
        place = self._place("tags", use)
        self.host.run.other(place[1], text)
        # The record takes the place, so that it is not read back as a tag.
        self.record.write("datasets", place=place)

    def _place(self, kind: str, key: str) -> Place:
        return self.host.id, self.host.name_for(kind, self.record.id, self.prefix, key)

    def _series_of(self, key: str) -> tuple[str, Series]:
        found = self.host.series.get((self.record.id, key))
        if found is not None:
            return found
        place = self._place("metrics", key)
        rank: Source = self.host.pool or self.host.run.rank

        def note(event: Event) -> None:
            self.record.write("repeat", place=place, rank=rank, **event)
            if not 0 <= event["step"] <= STEP_MAX:
                why = "charts show only steps from 0 to 2^53-1; get_metric_history() returns all"
                say_once("mlflow", "%r has a step out of range" % key, why)

        self.record.write("metrics", key=key, place=place)
        series = Series(max(self.record.repeats(place, rank).numbered, default=-1), note)
        self.host.series[self.record.id, key] = (place[1], series)
        return place[1], series


def _typed(text: str) -> Any:
    """MLflow turns parameters into text. This restores numbers and constants where that loses nothing."""
    for kind in (int, float):
        try:
            number = kind(text)
        except ValueError:
            continue
        if repr(number) == text and (abs(number) <= STEP_MAX if kind is int else isfinite(number)):
            return number
    return {"True": True, "False": False, "None": None}.get(text, text)
