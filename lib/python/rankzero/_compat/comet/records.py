"""Writes the records that only the Comet backend reads. lib/record/comet-labels.ts has their format."""

import os
from collections import deque
from collections.abc import Iterable, Mapping
from functools import partial
from math import isfinite
from time import monotonic
from typing import Any

from ..._base.device import Arriving, begin
from ..._base.format import Kind, json_bytes
from ..._base.limits import STEP_MAX
from ..._base.values import number_of, plain, split_names
from ..._journal import forks
from ..._logger.pending_values import FOREVER
from ..._logger.recorder import PAYLOAD_BYTES_MAX
from ..._logger.worker_run import WorkerRun
from ..shims import say_once
from .election import Election

Label = dict[str, Any]

LABELLED_NAMES_MAX = 64
"""So many names of any length fit into one record."""


class Records:
    """Those of one process in one run."""

    def __init__(self, run: WorkerRun) -> None:
        self.run = run
        self._declared: dict[str, Label] = {}
        self._epoch: tuple[int | None] | None = None
        """The epoch that was declared, which can itself be None."""
        self._arriving: deque[tuple[dict[str, Any], Label]] = deque()
        """Points in the order of their calls, from the first one that is still on a device."""
        self._deferred: list[dict[str, Any]] = []
        self._election: Election | None = None
        place = run._journal._place
        if run.world_size > 1 and place.options is not None and place.path:
            self._election = Election(os.path.dirname(place.path), place.options.origin, run.rank)
        run._lifecycle.before_end.append(self._finish)

    def may_be_lowest(self) -> bool:
        """False if a lower rank is known to have an experiment."""
        return self._election is None or not self._election.is_lost()

    def write_own(self, field: str, body: Any) -> bool:
        """Like `write`, for what Comet gets only from the lowest rank that has an experiment."""
        if not self.run.rank:
            return self.write(field, body)
        facts = {field: body, "isCandidate": True}
        if len(json_bytes(facts)) > PAYLOAD_BYTES_MAX:
            return False
        self._deferred.append(facts)
        # The code is large, and is read at the start, when the lower ranks may not have come that far.
        if field != "cometCode":
            self._write_deferred()
        return True

    def _write_deferred(self) -> None:
        recorder = self.run._recorder
        deferred, self._deferred = self._deferred, []
        for facts in deferred if deferred and self.may_be_lowest() else ():
            recorder.submit("other", None, partial(recorder.payload, Kind.facts, facts))

    def write(self, field: str, body: Any) -> bool:
        """Returns False if it is too large for a record."""
        recorder, facts = self.run._recorder, {field: body}
        if len(json_bytes(facts)) > PAYLOAD_BYTES_MAX:
            return False
        recorder.submit("other", None, lambda: recorder.payload(Kind.facts, facts))
        return True

    def declare(self, names: Iterable[str], label: Label) -> None:
        """Labels the next values of these metrics. Call it just before `log()`."""
        if self._arriving:
            self.flush()
        changed = [name for name in names if self._declared.get(name) != label]
        if changed:
            self._relabel(changed, label)

    def _relabel(self, changed: list[str], label: Label) -> None:
        declared, recorder, pending = self._declared, self.run._recorder, self.run._pending

        def write() -> bool:
            # An earlier value of one of them must keep its label. log() would wait for it too.
            if pending.calls and pending.has_any(changed):
                pending.settle()
            is_short = len(changed) <= LABELLED_NAMES_MAX
            for part in [changed] if is_short else split_names(changed, PAYLOAD_BYTES_MAX // 2, len(changed)):
                if recorder.payload(Kind.facts, {"cometLabel": {"metrics": part, **label}, "isTimed": True}):
                    declared.update(dict.fromkeys(part, label))
            return True

        recorder.submit("log", None, write)

    def declare_epoch(self, epoch: Any) -> None:
        """Records the epoch of the next values, for lib/state/rows/pass-rows.ts, if it has changed.

        The first record, also of None, makes Comet get every pass.
        """
        number = None if epoch is None else number_of(epoch)[0]
        # Comet's field is an integer, and Transformers passes fractions.
        whole = int(number) if number is not None and abs(number) <= STEP_MAX else None
        if self._epoch != (whole,):
            self._epoch = (whole,)
            self.run._recorder.submit("set_epoch", epoch, partial(self._write_epoch, whole))

    def _write_epoch(self, epoch: int | None) -> bool:
        # Values that are still on a device belong to the previous epoch.
        self.run._pending.settle()
        return self.run._recorder.payload(Kind.facts, {"cometEpoch": epoch})

    def add_points(self, values: Mapping[str, Any], label: Label) -> None:
        """Writes values that have no row, without waiting for a device."""
        begun = {name: one if isinstance(one, str) else begin(one)[0] for name, one in values.items()}
        self._arriving.append(({name: one for name, one in begun.items() if one is not None}, label))
        self.flush()

    def flush(self, until: float | None = None) -> None:
        """Writes the points that have arrived, or that arrive before the monotonic time `until`."""
        if not self._arriving:
            return
        with self.run._recorder.lock:
            while self._arriving and (until is not None or _has_arrived(self._arriving[0][0])):
                values, label = self._arriving.popleft()
                if not self.write_own("cometPoints", {**_read(values, until or 0), **label}):
                    say_once("comet", "automatic logging", "a call of over 1 MB is not sent: split it")

    def _finish(self) -> None:
        pending = self.run._pending
        if self._arriving and pending.deadline == FOREVER:
            pending.deadline = monotonic() + self.run._lifecycle.facts.exit_timeout_ms / 1000
        self.flush(pending.deadline)
        self._write_deferred()
        if self._election is not None:
            self._election.close()


def records_of(run: Any) -> Records | None:
    """None if `run` stores nothing. In a forked child, they are those of the child's own view of it."""
    forks.check()
    while getattr(run, "_heir", None) is not None:
        run = run._heir
    if not isinstance(run, WorkerRun) or not run._recorder.is_open:
        return None
    fields = vars(run)
    records: Records = fields.get("_comet_records") or fields.setdefault("_comet_records", Records(run))
    return records


def _has_arrived(values: Mapping[str, Any]) -> bool:
    return all(one.is_there() for one in values.values() if isinstance(one, Arriving))


def _read(values: Mapping[str, Any], until: float) -> dict[str, Any]:
    numbers: dict[str, Any] = {}
    text: dict[str, str] = {}
    for name, value in values.items():
        number = value.read(until)[0] if isinstance(value, Arriving) else value
        if number is None:
            say_once("comet", name, "its device did not finish a value, so Comet lacks it")
        elif isinstance(number, str):
            text[name] = number
        else:
            numbers[name] = number if isfinite(number) else plain(number)
    return {"values": numbers, "text": text} if text else {"values": numbers}
