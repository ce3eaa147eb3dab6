"""The record of an MLflow run: its attributes, and where in rankzero's runs its data is stored.

It is the sum of the events of all processes. For text that is stored in a run, an event has only the place,
because the run's copy is the one from which secrets are removed. Other text is redacted here.
"""

import os
import threading
from typing import Any, NamedTuple

from .events import Event, EventLog, stored_ids
from .redaction import redacted
from .series import Point, Repeats

Place = tuple[str, str]
"""The ID of a rankzero run, and a name in it."""

Source = int | str
"""Who logged a series: a rank, or the instance of a pool process."""

MODEL_PREFIX = "m-"
NAME_TAG = "mlflow.runName"
NOTE_TAG = "mlflow.note.content"


class Value(NamedTuple):
    """A parameter or tag. A deleted tag has neither field."""

    place: Place | None
    text: str | None


class Record:
    def __init__(self, key: str) -> None:
        self.id = key
        self.info: dict[str, Any] = {}
        """Arguments of `RunInfo`, or of `LoggedModel` for a model."""
        self.values: dict[str, dict[str, Value]] = {"params": {}, "tags": {}}
        self.places: set[tuple[str, Place]] = set()
        """Every place that was ever written to, with its kind."""
        self.metrics: dict[str, list[Place]] = {}
        self.prefixes: dict[str, str] = {}
        """For each rankzero run that has data of this one, what its names start with."""
        self.owned_run = ""
        """The last of those that a rank has logged it to."""
        self.owners: list[dict[str, Any]] = []
        """The processes of those ranks."""
        self.pool: set[str] = set()
        """The instances of the processes that have opened it by its ID while it was live."""
        self.continuations: list[str] = []
        """Rankzero runs that were started only to continue this one."""
        self.folders: dict[str, str] = {}
        """For each later rankzero run that has files of this one, their folder."""
        self.final: dict[str, Point] = {}
        """The latest metrics when a single rank ended the run. The status of a live run has them later."""
        self.scores: list[dict[str, Any]] = []
        """The metrics of a model, as arguments of `Metric`."""
        self._repeats: dict[Place, dict[Source, Repeats]] = {}
        self._times: dict[tuple[str, str], int] = {}
        self._log = EventLog(key)

    def write(self, kind: str, known: str | None = None, **fields: Any) -> None:
        """Stores and applies an event. `known` is text that only this process remembers."""
        stored = _without_secrets(fields)
        with lock():
            event = {**self._log.append({"is": kind, **stored}), **fields}
            self._apply(event if known is None else {**event, "text": known}, is_own=True)

    def refresh(self) -> "Record":
        with lock():
            for event in self._log.unread():
                self._apply(event, is_own=False)
        return self

    def repeats(self, place: Place, rank: Source | None = None) -> Repeats:
        """Those of `rank`, by default of the lowest rank that has any."""
        by_rank = self._repeats.get(place, {})
        if rank is None:
            rank = min((one for one in by_rank if isinstance(one, int)), default=0)
        return by_rank.get(rank) or Repeats()

    def _apply(self, event: Event, is_own: bool) -> None:
        kind = event["is"]
        place = (event["place"][0], event["place"][1]) if "place" in event else None
        if place is not None:
            self.places.add(("tags" if kind == "datasets" else kind, place))
        if kind == "info":
            for name, value in event["info"].items():
                if self._is_newest((kind, name), event, is_own):
                    self.info[name] = value
        elif kind in self.values:
            before = self.values[kind].get(event["key"])
            # Ranks log the same values, and this rank's text is at hand before the run has it.
            is_echo = not is_own and place is not None and before is not None and before.place == place
            if self._is_newest((kind, event["key"]), event, is_own) and not (is_echo and "text" not in event):
                self.values[kind][event["key"]] = Value(place, event.get("text"))
        elif kind == "metrics" and place is not None:
            if place not in self.metrics.setdefault(event["key"], []):
                self.metrics[event["key"]].append(place)
        elif kind == "repeat" and place is not None:
            self._repeats.setdefault(place, {}).setdefault(event["rank"], Repeats()).apply(event)
            self.final.clear()
        elif kind == "final":
            self.final = {key: (step, value) for key, (step, value) in event["metrics"].items()}
        elif kind == "joined":
            self._join(event)
        elif kind == "continued":
            self.continuations.append(event["run"])
        elif kind == "files":
            self.folders[event["run"]] = event["folder"]
        elif kind == "score":
            self.scores.append(event["metric"])

    def _join(self, event: Event) -> None:
        self.final.clear()
        self.prefixes.setdefault(event["run"], event["prefix"])
        if "pool" in event:
            self.pool.add(event["pool"])
        elif "owner" in event:
            self.owners = [*(self.owners if event["run"] == self.owned_run else []), event["owner"]]
            self.owned_run = event["run"]

    def _is_newest(self, what: tuple[str, str], event: Event, is_own: bool) -> bool:
        if not is_own and event["time"] < self._times.get(what, 0):
            return False
        self._times[what] = event["time"]
        return True


def redacted_name(name: str) -> str:
    return redacted({NAME_TAG: name})[NAME_TAG]


def _without_secrets(fields: dict[str, Any]) -> dict[str, Any]:
    # With a place, the text is only the spelling of a number.
    if "text" in fields and "place" not in fields:
        return {**fields, "text": redacted({fields["key"]: fields["text"]})[fields["key"]]}
    name = fields.get("info", {}).get("run_name")
    return {**fields, "info": {**fields["info"], "run_name": redacted_name(name)}} if name else fields


_records: dict[str, Record] = {}
_lock = threading.RLock()


def lock() -> "threading.RLock":
    """Guards all state of the plug-in: MLflow calls it from user threads and from its logging queue."""
    return _lock


def _renew_lock() -> None:
    global _lock
    _lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_lock)


def record_of(key: str) -> Record:
    """The current record of a run or model. It is empty if nothing was written for that ID."""
    with lock():
        if key not in _records:
            _records[key] = Record(key)
        return _records[key].refresh()


def all_records(of_models: bool = False) -> list[Record]:
    with lock():
        keys = dict.fromkeys([*stored_ids(), *_records])
    return [record_of(key) for key in keys if key.startswith(MODEL_PREFIX) == of_models]
