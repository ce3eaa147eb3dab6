"""Calls of log() whose values a device is still computing. Their records are written when the values arrive.

The script's pending calls have the same step and no metric in common. A call with another step, or with one
of their metrics, is written after them, so each metric keeps the order of its calls. Marked calls keep their
order too, because the aggregator matches them by it. The journal's header has the number of pending points,
which count as lost if the process is killed.
"""
from collections.abc import Sequence
from time import monotonic, sleep
from typing import Any

from .._base.device import Arriving, never_free
from .._base.interrupts import is_foreign
from .._base.limits import EXIT_POLL_MS
from .._journal.writer import now_ms
from .log_arguments import weight_of
from .recorder import Recorder
from .shapes import Shape, Shapes

FOREVER = float("inf")
CALLS_MAX = 256
"""Pending at a time. Each queues three operations, and CUDA makes the host wait at about 1,024."""


class Call:
    """One call of log(), as it will be written."""

    __slots__ = ("begun", "mark", "names", "numbers", "step", "time", "weight")

    def __init__(
        self, names: list[str], numbers: list[Any], step: int, weight: float | Arriving | None, mark: int = 0
    ) -> None:
        self.names = names
        self.numbers = numbers
        self.step = step
        self.weight = weight
        self.mark = mark
        self.time = now_ms()
        self.begun: dict[int, int] = {}
        """Points in the journal before each of its records, so that none is repeated after a signal."""

    def copies(self) -> list[Arriving]:
        return [each for each in (self.weight, *self.numbers) if isinstance(each, Arriving)]


class PendingValues:
    """While calls are pending, the run's `_known` is empty, which turns off the fast paths of log()."""

    def __init__(self, recorder: Recorder, shapes: Shapes) -> None:
        self._recorder = recorder
        self._journal = recorder.journal
        self._shapes = shapes
        self.calls: list[Call] = []
        self._names: set[str] = set()
        """Has at least the metrics of `calls`."""
        self.was_used = False
        """Once true, the background thread polls more often."""
        self.deadline = FOREVER
        """Set at the end of the run, so that a device that hangs cannot keep the process alive."""

    def hold(self, call: Call) -> None:
        self.was_used = True
        self._recorder.state._known = {}
        self._names.update(call.names)
        self.calls.append(call)
        self._promise()
        if self.have_arrived():
            self.settle()

    def have_arrived(self) -> bool:
        return all(copy.is_there() for call in self.calls[::-1] for copy in call.copies())

    def has_any(self, names: Sequence[str]) -> bool:
        """Whether a call with one of these metrics would wait for the pending ones."""
        return not self._names.isdisjoint(names)

    def first_mark(self) -> int:
        """The mark of the oldest pending call that has one, or 0 if their order does not matter."""
        if self._recorder.state._is_alone:
            return 0
        return next((call.mark for call in self.calls if call.mark), 0)

    def make_way(self, names: Sequence[str], step: int) -> None:
        """Writes the pending calls, unless the new call has the same step and may overtake them."""
        for call in self.calls:
            # A call that a signal interrupted must be written before anything else.
            if call.step != step or call.begun:
                return self.settle()
        if len(self.calls) >= CALLS_MAX or self.has_any(names) or self.have_arrived():
            return self.settle()
        # Before the write, so that after a kill the header never understates what was pending.
        self._promise(len(names))

    def may_overtake(self, names: Sequence[str]) -> bool:
        """For automatic metrics, which never wait for the device. If false, the call must be held too."""
        if any(call.begun for call in self.calls) or self.has_any(names):
            return False
        self._promise(len(names))
        return True

    def settle(self, until: float = FOREVER) -> None:
        """Writes the pending calls, waiting for the device until the monotonic time `until`."""
        while self.calls:
            call = self.calls[0]
            try:
                weight = self._read_weight(call, until)
                self._read(call, until)
                if call.numbers:
                    shape = self._shapes.of(tuple(call.names))
                    self.write(shape, call.numbers, call.step, weight, call.mark, call)
            except Exception as error:
                if is_foreign(error):
                    raise
                # A bug of ours must not block all later calls.
                self._journal.recover()
                for name in call.names:
                    self._recorder.refuse("threw", name, None)
            self.calls.pop(0)
        self._names.clear()
        # The fast paths would not look up the step of a loaded state.
        if getattr(self._recorder.state, "_unplaced", None) is None:
            self._recorder.state._known = self._shapes.single

    def flush(self) -> None:
        """`settle` for callers that do not hold the lock, such as `run.summary`."""
        def write() -> bool:
            self.settle()
            return True

        if self.calls:
            self._recorder.submit("summary", None, write)

    def write(
        self, shape: Shape, numbers: Sequence[float], step: int, weight: float | None, mark: int = 0,
        call: Call | None = None,
    ) -> None:
        """Writes one record per layout. `call` is given if the values were pending."""
        if shape.best is not None:
            self._shapes.take_bests(shape, numbers, step, None if call is None else call.time)
        journal = self._journal
        at = 0
        for layout in shape.layouts:
            part = numbers[at:at + layout.count]
            if call is not None:
                if journal.logged != call.begun.setdefault(at, journal.logged):
                    at += layout.count
                    continue
                done = journal.put_slowly(layout, step, weight, part, call.time, mark)
            elif weight is None and type(part) is list:
                done = journal.put(layout, step, part, mark)
            else:
                done = journal.put_slowly(layout, step, weight, part, None, mark)
            at += layout.count
            if not done:
                journal.drop(layout)

    def await_device(self) -> None:
        """Waits until `deadline`, without the lock. An interruption cancels any further wait."""
        try:
            for call in list(self.calls):
                for copy in call.copies():
                    while not copy.is_over():
                        if monotonic() >= self.deadline:
                            return
                        sleep(EXIT_POLL_MS / 1000)
        except BaseException:
            self.deadline = 0.0
            raise

    def detach(self) -> None:
        """Called in a forked child: the parent writes these calls."""
        if self.calls:
            never_free(self.calls)
            self.calls = []

    def _promise(self, more: int = 0) -> None:
        self._journal.promise(more + sum(len(call.numbers) for call in self.calls))

    def _read_weight(self, call: Call, until: float) -> float | None:
        if not isinstance(call.weight, Arriving):
            return call.weight
        number, cause = call.weight.read(until)
        if cause != "unfinished":
            call.weight = weight_of(self._recorder, number, number, cause)
            return call.weight
        # With another weight, the values would give a wrong mean.
        names, call.names, call.numbers, call.weight = call.names, [], [], None
        self._promise()
        self._journal.lose(names, "device")
        return None

    def _read(self, call: Call, until: float) -> None:
        names: list[str] = []
        numbers: list[float] = []
        unfinished: list[str] = []
        refused: list[tuple[str, str, Any]] = []
        for name, number in zip(call.names, call.numbers):
            taken, cause = number.read(until) if isinstance(number, Arriving) else (number, "")
            if taken is not None:
                names.append(name)
                numbers.append(taken)
            elif cause == "unfinished":
                unfinished.append(name)
            else:
                refused.append((cause, name, number))
        call.names, call.numbers = names, numbers
        if unfinished or refused:
            self._promise()
        if unfinished:
            self._journal.lose(unfinished, "device")
        for each in refused:
            self._recorder.refuse(*each)
