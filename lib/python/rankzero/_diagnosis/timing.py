"""Splits the wall time of each step into data, GC, compute, waiting for other ranks, and compilation.

Every moment counts once: a collection inside a DataLoader is GC, and a collective inside one is waiting.
Compute is the remainder. This module does not depend on PyTorch.
"""

import time
from collections.abc import Callable
from typing import Any

from .._base.interrupts import suppress_own
from . import format
from .gc_clock import GcClock
from .limits import SAMPLE_S_MIN, TIMING_EVERY_S
from .probe import Probe

Sample = list[float]
"""First step, number of steps, and the seconds of wall time, data, GC, compute, waiting and compilation."""
DATA, GC, COMPUTE, WAIT, COMPILE, STREAM = range(6)
"""The phases of a device. STREAM is a wait for another stream, which is part of WAIT in a sample."""


class Phase:
    """The time in one kind of call, without the phases inside it. Calls may nest.

    Its clock excludes GC and finished phases.
    """

    __slots__ = ("_begun", "_counters", "_flag", "_gc", "_now", "_phase", "_timer", "depth", "seconds")

    def __init__(self, timer: "StepTimer", flag: int, phase: int) -> None:
        self._timer, self._flag, self._phase = timer, flag, phase
        self._counters, self._now, self._gc = timer.counters, timer.now, timer.gc_seconds
        self.seconds = self._begun = 0.0
        self.depth = 0

    def enter(self) -> None:
        self.depth += 1
        if self.depth == 1:
            self._counters[self._flag] = 1.0
            self._begun = self._now() - self._timer.claimed - self._gc[0]
            if self._timer.device is not None:
                self._timer.device.enter(self._phase)

    def leave(self) -> None:
        if self.depth:
            self.depth -= 1
            if self.depth:
                return
            seconds = self._now() - self._timer.claimed - self._gc[0] - self._begun
            self.seconds += seconds
            self._timer.claimed += seconds
            self._counters[self._flag] = 0.0
            if self._timer.device is not None:
                self._timer.device.leave(self._phase)

    def abandon(self) -> None:
        """Forgets a call whose end was not seen, because an exception skipped it."""
        self.depth = self._counters[self._flag] = 0


class StepTimer:
    def __init__(self, probe: Probe, now: Callable[[], float] = time.perf_counter) -> None:
        self._probe, self.now = probe, now
        self.counters = probe.counters
        self._gc = GcClock()
        self.gc_seconds = self._gc.seconds
        self.claimed = 0.0
        """Seconds in all phases so far."""
        self.data = Phase(self, format.LOADING, DATA)
        self.wait = Phase(self, format.WAITING, WAIT)
        self.compile = Phase(self, format.COMPILING, COMPILE)
        self.device: Any = None
        """A `CudaClock`, if the model is on a GPU."""
        self._ended: float | None = None
        self._gc_before = self._flushed = 0.0
        self._samples: list[Sample] = []
        probe.on("exit", self._flush_all)
        probe.on("destroy", self._flush_all)
        probe.on("close", self._gc.close)
        probe.on("close", self.stop)

    def end_step(self) -> None:
        """Takes the sample of the current step. The first step has none, since its start is unknown."""
        now, gc_total = self.now(), self.gc_seconds[0]
        sample, step = None, int(self.counters[format.STEPS])
        if self._ended is not None:
            wall, gc = now - self._ended, gc_total - self._gc_before
            data, wait, compiling = self.data.seconds, self.wait.seconds, self.compile.seconds
            rest = wall - data - gc - wait - compiling
            sample = [step, 1, wall, data, gc, rest if rest > 0.0 else 0.0, wait, compiling]
        self._ended, self._gc_before = now, gc_total
        self.data.seconds = self.wait.seconds = self.compile.seconds = 0.0
        if self.device is not None:
            for finished in self.device.end_step(step, is_whole=sample is not None):
                self._add(finished)
        elif sample is not None:
            self._add(sample)
        if now - self._flushed >= TIMING_EVERY_S:
            self._flushed = now
            self.flush()

    def skip_step(self) -> None:
        """Takes no sample of the current step."""
        self._ended = None

    def stop(self) -> None:
        """Records no further events."""
        if self.device is not None:
            self.device.close()

    def _flush_all(self) -> None:
        if self.device is not None and self._probe.capture is None:
            with suppress_own(RuntimeError):  # The script reports a device that has failed.
                for finished in self.device.collect():
                    self._add(finished)
        self.flush()

    def _add(self, sample: Sample) -> None:
        last = self._samples[-1] if self._samples else None
        if last and last[2] < SAMPLE_S_MIN and sample[2] < SAMPLE_S_MIN and last[0] + last[1] == sample[0]:
            for column in range(1, len(sample)):
                last[column] += sample[column]
        else:
            self._samples.append(sample)

    def flush(self) -> None:
        """Writes the samples that were taken since the last record, and adds them to the totals."""
        samples, self._samples = self._samples, []
        if not samples:
            return
        for index, column in enumerate(list(zip(*samples))[2:], format.TOTALS):
            self.counters[index] += 1000 * sum(column)
        rows = [[*each[:2], *[int(1e5 * seconds + 0.5) / 100 for seconds in each[2:]]] for each in samples]
        self._probe.emit("timing", clock="host" if self.device is None else "cuda", samples=rows)
