"""What a worker holds: log() and its siblings, written into the journal of this process.

In: whatever user code passes. Out: records. Invariants: no method waits for another process or raises
because of what it was given; what is not a point is counted and told once. How calls of several threads, and
calls within calls, follow one another is in calls.py; the step of a call that names none in steps.py.
"""
import threading
from functools import partial
from typing import TYPE_CHECKING, Any, Dict, List, Mapping, Optional, Sequence, Tuple

from .._base.format import Kind, json_bytes
from .._base.limits import STEP_MAX
from .._base.values import cut_text, is_name, items_of, number_of, plain, step_of
from .._journal import forks
from .._journal.forks import unforked
from .._journal.layouts import Layout
from .._journal.native import writer
from .._journal.writer import Journal
from ..types import REDUCES
from .arguments import LOG_TAKES, forgiving, sort_out
from .attachments import PAYLOAD_BYTES_MAX
from .device import Arriving, begin
from .pending_values import Call, Underway
from .shapes import Shapes
from .steps import next_step, take
from .summary import BESTS

REPORT_PATIENCE_S = 1.0
"""The thread must go on looking after the agent, whoever holds the lock."""


class Recorder(Underway):
    def __init__(self, journal: Journal, directory: str) -> None:
        super().__init__(journal, directory)
        self._layouts: List[Layout] = []
        self._shapes = Shapes(self._define)
        self._known = self._shapes.single
        self._assigned: Dict[str, Any] = {}
        """Values that were assigned to `summary`."""
        self._begin: List[Tuple[int, Dict[str, Any]]] = []
        """Kind and body of what init() says, until a full disk has room for it."""

    # --- the calls of a user

    def log(
        self, values: Optional[Mapping[str, Any]] = None, /, *more: Any, step: Optional[int] = None,
        weight: Optional[float] = None, **odd: Any
    ) -> None:
        # No call is an error of Python, whatever it gives: hence the signature.
        if not unforked[0]:
            forks.check()
        with self._lock:
            if self._busy:
                return self._nest(partial(self._log_any, values, more, step, weight, odd), values)
            self._busy = True
            try:
                if len(more) == 1 and step is None:
                    step, more = more[0], ()
                # The fast road: a dict whose names are known, a plain step or none, plain numbers.
                if type(values) is dict and weight is None and not more and not odd:
                    shape = self._known.get(tuple(values))
                    if shape is not None and (step is None or type(step) is int and 0 <= step <= STEP_MAX):
                        numbers = values.values()
                        for number in numbers:
                            kind = number.__class__
                            if kind is float or kind is int and -STEP_MAX <= number <= STEP_MAX:
                                continue
                            if kind is not bool:
                                break
                        else:
                            if step is None:
                                step = next_step(shape.spans, self._step)
                            else:
                                take(shape.spans, step)
                            self._step = step
                            if shape.best is not None:
                                self._shapes.bests.take(shape.best, tuple(numbers))
                            if not self._journal.put(shape.layout, step, numbers):
                                self._journal.drop(shape.layout)
                            return None
                self._log_any(values, more, step, weight, odd)
            except BaseException as error:
                self._interrupted(error, values)
            finally:
                try:
                    if self._nested:
                        self._run_nested()
                finally:
                    self._busy = False

    _log = log
    """The C writer does the usual call by itself, and hands all others to this."""
    if not TYPE_CHECKING and writer is not None:
        log = writer.RunState.log

    @forgiving
    def params(self, values: Mapping[str, Any]) -> None:
        def write() -> bool:
            copy = plain(values, partial(self._refusals.placeholder, "params"))
            if not isinstance(copy, dict):
                return False
            if len(json_bytes(copy)) <= PAYLOAD_BYTES_MAX:
                return self._payload(Kind.params, {"params": copy})
            # One by one, so that a single large value does not take the others with it.
            parts = [{name: value} for name, value in copy.items()]
            return all([
                len(json_bytes(part)) <= PAYLOAD_BYTES_MAX and self._payload(Kind.params, {"params": part})
                for part in parts
            ])

        self._between("params", values, write)

    @forgiving
    def text(self, line: str) -> None:
        self._between("text", line, lambda: self._payload(Kind.text, cut_text(str(line))))

    @forgiving
    def define(self, metric: str, reduce: Optional[str] = None, best: Optional[str] = None) -> None:
        def write() -> bool:
            body = {"metric": metric, "reduce": reduce or (None if best else "mean"), "best": best or None}
            if not is_name(metric) or body["reduce"] not in (None, *REDUCES) or best not in (None, *BESTS):
                return False
            self._settle()
            if best is not None:
                self._shapes.define_best(metric, best)
            return self._payload(Kind.define, {name: each for name, each in body.items() if each is not None})

        self._between("define", metric, write)

    @forgiving
    def resume(self, step: int) -> None:
        def write() -> bool:
            number = step_of(step)
            if number is None:
                return False
            self._settle()
            self._step = number
            self._shapes.steps.rewind(number)
            self._counted.rewind(number)
            return self._payload(Kind.resume, {"step": number})

        self._between("resume", step, write)

    def _assign(self, key: str, value: Any) -> None:
        """Stores `run.summary[key] = value`."""
        def write() -> bool:
            if not is_name(key):
                return False
            body = {"summary": plain({key: value}, partial(self._refusals.placeholder, "run.summary"))}
            if len(json_bytes(body)) > PAYLOAD_BYTES_MAX:
                return False
            self._assigned[key] = value
            return self._payload(Kind.facts, body)

        self._between("run.summary", key, write)

    # --- for the run's thread, its end and its capture

    def _stream(self, line: str, stream: str) -> None:
        """A line of the process's own output (capture.py)."""
        def write() -> bool:
            if self._silent or self._ended:
                return True
            return self._payload(Kind.text, {**cut_text(line), "stream": stream})

        self._between("text", line, write)

    def _report(self) -> None:
        """Once a second, by the thread: counted refusals and reports of losses."""
        if not self._lock.acquire(timeout=REPORT_PATIENCE_S):
            return
        try:
            self._busy = True
            if not (self._silent or self._ended):
                self._run_nested()
                if self._underway and self._has_arrived():
                    self._settle()
                self._write_report()
                self._journal.tick()
        finally:
            self._busy = False
            self._lock.release()

    def _write_report(self) -> None:
        while self._begin and self._journal.payload(*self._begin[0]):
            self._begin.pop(0)
        report = self._refusals.report()
        if report is not None and self._payload(Kind.refused, report):
            self._refusals.written()

    def _write_end(self, exit: int, error: Optional[Dict[str, str]], signal: Optional[str] = None) -> None:
        """What is still to be written and the last record; later calls are counted as refused."""
        with self._lock:
            if self._ended or self._silent:
                return
            self._busy = True
            try:
                self._run_nested()
                while self._underway:
                    self._settle(self._wait_until)
                    self._run_nested()
                self._journal.tick()
                self._write_report()
                body: Dict[str, Any] = {"exit": exit} if signal is None else {"exit": None, "signal": signal}
                if error is not None:
                    body["error"] = error
                body["logged"] = self._journal.logged
                body["refused"] = self._refusals.total
                self._payload(Kind.end, body)
            finally:
                self._ended = True
                self._shapes.forget()
                self._busy = False

    def _silence(self) -> None:
        """In a forked child, forked in the middle of any call maybe: the journal is not ours."""
        self._silent = True
        self._lock = threading.RLock()
        self._nested = []
        self._leave_underway()
        self._shapes.forget()
        self._journal.abandon()
        self._busy = False

    def _told(self) -> List[str]:
        with self._lock:
            return self._refusals.take_lines()

    def _log_elsewhere(self, *args: Any, **kwargs: Any) -> None:
        """In a forked child, whose journal is another."""

    def _define(self, layout: Layout) -> None:
        self._layouts.append(layout)
        self._journal.define(layout)

    # --- log(), slowly

    def _log_any(self, values: Any, more: Sequence[Any], step: Any, weight: Any, odd: Dict[str, Any]) -> None:
        """Any call: value by value, each with its own refusal; then in as many records as it takes."""
        if self._silent:
            return self._log_elsewhere(values, *more, step=step, weight=weight, **odd)
        if more or odd:
            values, step, weight = self._sorted(values, more, step, weight, odd)
        if self._ended:
            return self._refuse_late(values)
        items = items_of(values)
        if items is None:
            return self._refuse("values", "", values)
        if step is not None:
            number = step_of(step)
            if number is None:
                return self._refuse_each("step", items, step)
            self._step = step = number
        if weight is not None:
            weight = self._weight_of(weight)
        names: List[str] = []
        numbers: List[Any] = []
        waits = False
        for name, value in items:
            taken, cause = begin(value)
            if taken is None:
                self._refuse(cause, name, value)
            elif self._admits(name, value):
                names.append(name)
                numbers.append(taken)
                waits = waits or isinstance(taken, Arriving)
        if names:
            self._put_all(names, numbers, step, weight, waits)

    def _sorted(
        self, values: Any, more: Sequence[Any], step: Any, weight: Any, odd: Mapping[str, Any]
    ) -> Tuple[Any, Any, Any]:
        """The arguments that log() has, of a call that gives more of them, or gives them otherwise."""
        named = dict(odd)
        if values is None:
            values = named.pop("values", None)
        named.update({name: each for name, each in (("step", step), ("weight", weight)) if each is not None})
        taken, strange = sort_out(LOG_TAKES, [values, *more], named)
        if strange:
            self._misused("log", LOG_TAKES, strange)
        return taken["values"], taken.get("step"), taken.get("weight")

    def _put_all(
        self, names: List[str], numbers: List[Any], step: Optional[int], weight: Optional[float], waits: bool
    ) -> None:
        shape = self._shapes.of(tuple(names))
        if step is None:
            self._step = step = next_step(shape.spans, self._step)
        else:
            take(shape.spans, step)
        if self._known is not self._shapes.single:
            self._make_way(names, step)
        if waits:
            self._hold(Call(names, numbers, step, weight))
        else:
            self._write(shape, numbers, step, weight)

    def _admits(self, name: Any, value: Any) -> bool:
        if not is_name(name):
            self._refuse("name", name, value)
        elif not self._shapes.admit(name):
            self._refuse("names", name, value)
        else:
            return True
        return False

    def _weight_of(self, weight: Any) -> float:
        number, cause = number_of(weight)
        if number is not None and 0 < number < float("inf"):
            return float(number)
        self._refusals.note("partial weight" if cause == "partial" else "weight", weight)
        return 1.0


Recorder._entries = frozenset(
    call.__code__ for call in (Recorder._log, Recorder._between, Recorder._report, Recorder._write_end)
)
