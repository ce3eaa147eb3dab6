"""Step timing on a GPU, where the host only enqueues work and its clock says little.

Wherever the host enters or leaves a phase, a CUDA event is recorded on the training stream. The time between
two events is what that phase cost the device: nothing if it still had work queued. Events are read once
`query()` says that the device has passed them, so nothing synchronizes.
"""

from collections import deque
from collections.abc import Sequence
from typing import Any

from .._base.device import never_free
from .limits import CUDA_FULL_STEPS, CUDA_MARK_S, CUDA_MARKS_MAX, CUDA_MARKS_SHARE, CUDA_STRIDE_MAX, GC_S_MIN
from .timing import COMPILE, COMPUTE, DATA, GC, STREAM, WAIT, Sample

StepEnd = tuple[int, int, int]
"""The first step that a sample stands for, the number of steps, and the marks of the measured one."""
Mark = tuple[Any, int | None, float, StepEnd | None]
"""An event, the phase that it ends (None if unknown), the seconds of GC in that phase, and a step's end."""

GOLDEN_RATIO = 0.6180339887498949
"""The fractions of its multiples choose the measured steps. They fall evenly on the places of any period,
with small gaps, and a rank with a short stride measures all the steps that one with a longer stride does."""

_free: dict[Any, list[Any]] = {}
"""Unused events by device. None is destroyed, since `cudaEventDestroy` can block while it holds the GIL."""


class CudaClock:
    def __init__(self, cuda: Any, device: Any, gc_seconds: Sequence[float]) -> None:
        self._cuda, self._gc = cuda, gc_seconds
        self.device = device
        self.stream: Any = None
        """The training stream. None while the current step is not measured."""
        self._free = _free.setdefault(device, [])
        self._phases: list[int] = []
        self._marks: deque[Mark] = deque()
        self._gc_before = 0.0
        self._count = self._passed = 0
        self._stride = 1.0
        self._mean_marks = self._mean_wall = 0.0
        self._sampled_to: int | None = None
        self._previous: Any = None
        """The last event that the device has passed."""
        self._seconds = [0.0] * (STREAM + 1)
        self._finished: list[Sample] = []

    def enter(self, phase: int) -> None:
        phases = self._phases
        current = phases[-1] if phases else COMPUTE
        if self.stream is not None and current != phase:
            self._mark(current)
        phases.append(phase)

    def leave(self, phase: int) -> None:
        phases = self._phases
        if phase in phases:
            ended = phases[-1]
            phases.remove(phase)
            if self.stream is not None and (not phases or phases[-1] != ended):
                self._mark(ended)

    def end_phase(self, phase: int) -> None:
        """Attributes the time since the last event to a phase that is only known now."""
        if self.stream is not None:
            self._mark(phase)

    def skip_step(self) -> None:
        """Takes no sample of the current step, because some of it cannot be measured."""
        self.stream = None

    def end_step(self, step: int, is_whole: bool) -> list[Sample]:
        """Returns the samples that the device has finished. `is_whole`: the start of this step is known."""
        self._phases.clear()
        following = step + 1
        first = self._sampled_to = following if self._sampled_to is None else self._sampled_to
        measures_next = following < CUDA_FULL_STEPS or following * GOLDEN_RATIO % 1 * self._stride < 1
        if self.stream is not None or measures_next:
            stream = self._cuda.current_stream(self.device)
            if is_whole and first <= step and self.stream is not None and self.stream == stream:
                self._mark(COMPUTE, (first, following - first, self._count + 1))
                self._sampled_to = following
            elif measures_next:
                self.stream = stream
                self._mark(None)
            if not measures_next:
                self.stream = None
            self._count = 0
        return self.collect()

    def collect(self) -> list[Sample]:
        self._read()
        finished, self._finished = self._finished, []
        return finished

    def position(self) -> tuple[int, int | None]:
        """The number of events that the device has passed, and the phase that it is in, if that is known.

        Another thread may call this while the training thread is blocked.
        """
        marks, phases = list(self._marks), list(self._phases)
        for index, (event, phase, _, _) in enumerate(marks):
            if not event.query():
                return self._passed + index, phase
        return self._passed + len(marks), None if self.stream is None else (phases or [COMPUTE])[-1]

    def close(self) -> None:
        self.stream = None
        self._free.extend(mark[0] for mark in self._marks)
        self._marks.clear()
        if self._previous is not None:
            self._free.append(self._previous)
            self._previous = None

    def _mark(self, phase: int | None, end: StepEnd | None = None) -> None:
        free, marks = self._free, self._marks
        if not free:
            self._read()
        if not free:
            if len(marks) >= CUDA_MARKS_MAX:
                return self.skip_step()
            free.append(self._cuda.Event(enable_timing=True))
            never_free(free[0])
        gc_total = self._gc[0]
        gc, self._gc_before = gc_total - self._gc_before, gc_total
        # A collection costs nothing while the device is still behind the start of this phase.
        if gc < GC_S_MIN or (marks and not marks[-1][0].query()):
            gc = 0.0
        event = free.pop()
        event.record(self.stream)
        marks.append((event, phase, gc, end))
        self._count += 1

    def _read(self) -> None:
        marks = self._marks
        while marks and marks[0][0].query():
            event, phase, gc, end = marks.popleft()
            previous, self._previous = self._previous, event
            self._passed += 1
            if phase is None or previous is None:
                self._seconds = [0.0] * (STREAM + 1)
            else:
                seconds = previous.elapsed_time(event) / 1000
                gc = 0.0 if phase in (WAIT, STREAM) else min(gc, seconds)
                self._seconds[phase] += seconds - gc
                self._seconds[GC] += gc
            if previous is not None:
                self._free.append(previous)
            if end is not None:
                self._finish(*end)

    def _finish(self, first: int, steps: int, marks: int) -> None:
        seconds, self._seconds = self._seconds, [0.0] * (STREAM + 1)
        wall = sum(seconds)
        wait = seconds[WAIT] + seconds[STREAM]
        columns = (wall, seconds[DATA], seconds[GC], seconds[COMPUTE], wait, seconds[COMPILE])
        self._finished.append([first, steps, *[steps * each for each in columns]])
        # By moving averages: a stride that followed each step would measure the steps after a long one more.
        self._mean_marks = 0.9 * self._mean_marks + marks
        self._mean_wall = 0.9 * self._mean_wall + wall
        affordable = self._mean_wall * CUDA_MARKS_SHARE / CUDA_MARK_S
        self._stride = self._mean_marks / max(affordable, self._mean_marks / CUDA_STRIDE_MAX)
