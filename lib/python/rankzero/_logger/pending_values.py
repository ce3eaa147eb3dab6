"""Calls of log() with numbers that a device still computes: their records follow when these are there.

In: calls whose names and step are decided. Out: records. Invariants: what is on its way is of one step, and
of no metric twice; a call of another step, or of one of its metrics, is written after it, so each metric
keeps the order of its calls. The header of the journal says how many points are on their way: whoever finds
it after a kill counts them as lost.
"""
from time import monotonic, sleep
from typing import Any, Dict, List, Optional, Sequence, Set, Tuple

from .._base.interrupts import is_foreign
from .._base.limits import EXIT_POLL_MS
from .._journal.writer import Journal, now_ms
from .calls import Calls
from .device import Arriving, never_free
from .shapes import Shape, Shapes

FOR_EVER = float("inf")
CALLS_MAX = 32
"""On their way at a time: each call looks at those before it, and a script may make one per parameter."""


class Call:
    """One call of log(), as it will be written."""

    __slots__ = ("begun", "names", "numbers", "step", "time", "weight")

    def __init__(self, names: List[str], numbers: List[Any], step: int, weight: Optional[float]) -> None:
        self.names = names
        self.numbers = numbers
        self.step = step
        self.weight = weight
        self.time = now_ms()
        self.begun: Dict[int, int] = {}
        """Points in the journal before each of its records: one that a signal interrupted is not repeated."""


class Underway(Calls):
    _shapes: Shapes
    _known: Dict[Any, Shape]
    """What the fast road of log() knows: nothing, while something is on its way."""
    _has_device = False
    """Something was on its way once: the thread looks more often."""
    _wait_until = FOR_EVER
    """At the end the wait for a device is bounded: one that hangs must not keep the process."""

    def __init__(self, journal: Journal, directory: str) -> None:
        super().__init__(journal, directory)
        self._underway: List[Call] = []

    def _hold(self, call: Call) -> None:
        self._has_device = True
        self._known = {}
        self._underway.append(call)
        self._promise()
        if self._has_arrived():
            self._settle()

    def _has_arrived(self) -> bool:
        return all(
            number.is_there() for call in list(self._underway) for number in call.numbers
            if isinstance(number, Arriving)
        )

    def _make_way(self, names: Sequence[str], step: int) -> None:
        """For a call that may come before what is on its way, if that is of the same step: a second log()."""
        taken: Set[str] = set()
        for call in self._underway:
            taken.update(call.names)
            # One that a signal has interrupted is to be written before all else.
            if call.step != step or call.begun:
                return self._settle()
        if len(self._underway) >= CALLS_MAX or not taken.isdisjoint(names) or self._has_arrived():
            return self._settle()
        # Before it is written, so that no kill finds less promised than is on its way.
        self._promise(len(names))

    def _promise(self, more: int = 0) -> None:
        self._journal.promise(more + sum(len(call.numbers) for call in self._underway))

    def _settle(self, until: float = FOR_EVER) -> None:
        """Writes what is on its way. It waits for the device, until then (monotonic)."""
        while self._underway:
            call = self._underway[0]
            try:
                self._read(call, until)
                if call.numbers:
                    shape = self._shapes.of(tuple(call.names))
                    self._write(shape, call.numbers, call.step, call.weight, call)
            except Exception as error:
                if is_foreign(error):
                    raise
                # No fault of ours may stand before all that follows.
                self._journal.recover()
                for name in call.names:
                    self._refuse("threw", name, None)
            self._underway.pop(0)
        self._known = self._shapes.single

    def _read(self, call: Call, until: float) -> None:
        names: List[str] = []
        numbers: List[float] = []
        unfinished: List[str] = []
        refused: List[Tuple[str, str, Any]] = []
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
            self._refuse(*each)

    def _write(
        self, shape: Shape, numbers: List[float], step: int, weight: Optional[float],
        call: Optional[Call] = None,
    ) -> None:
        """`call`: it was on its way until now."""
        if shape.best is not None:
            self._shapes.bests.take(shape.best, numbers)
        journal = self._journal
        at = 0
        for layout in shape.layouts:
            part = numbers[at:at + layout.count]
            if call is not None:
                if journal.logged != call.begun.setdefault(at, journal.logged):
                    at += layout.count
                    continue
                done = journal.put_late(layout, step, weight, part, call.time)
            elif weight is None:
                done = journal.put(layout, step, part)
            else:
                done = journal.put_weighted(layout, step, weight, part)
            at += layout.count
            if not done:
                journal.drop(layout)

    def _arrive(self) -> None:
        """For who asks for the last values."""
        def write() -> bool:
            self._settle()
            return True

        if self._underway:
            self._between("summary", None, write)

    def _await_device(self) -> None:
        """Before the end, and without the lock. Whoever interrupts it does not want to wait."""
        try:
            for call in list(self._underway):
                for number in call.numbers:
                    while isinstance(number, Arriving) and not number.is_over():
                        if monotonic() >= self._wait_until:
                            return
                        sleep(EXIT_POLL_MS / 1000)
        except BaseException:
            self._wait_until = 0.0
            raise

    def _leave_underway(self) -> None:
        """In a forked child: it is for the parent to write."""
        if self._underway:
            never_free(self._underway)
            self._underway = []
