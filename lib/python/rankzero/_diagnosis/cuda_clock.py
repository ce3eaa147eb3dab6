"""Step timing on a GPU, where the host only enqueues work and its clock says little.

Events are recorded on the training stream at the end of each step and around each wait. They are read in a
later step, once `query()` says that the device has passed them, so nothing synchronizes.
"""

from collections import deque
from typing import Any, Deque, List, NamedTuple, Optional

from .limits import CUDA_S_PER_SPAN, CUDA_SPANS_MAX, CUDA_SPANS_MIN, CUDA_STEPS_MAX
from .timing import Sample


class _Step(NamedTuple):
    host: Sample
    begin: Any
    end: Any
    waits: List[Any]
    """The events before and after each wait, alternating."""


class CudaClock:
    def __init__(self, cuda: Any, device: Any) -> None:
        self._cuda, self._device = cuda, device
        self._stream: Any = None
        self._begin: Any = None
        """The end of the previous step. None if the current step cannot be measured."""
        self._waits: List[Any] = []
        self._spans_max = CUDA_SPANS_MAX
        self._pending: Deque[_Step] = deque(maxlen=CUDA_STEPS_MAX)

    def mark_wait(self) -> None:
        """Call before and after a wait. One on a side stream does not hold up training, and is ignored."""
        if self._begin is None or self._cuda.current_stream(self._device) != self._stream:
            return
        if len(self._waits) >= 2 * self._spans_max or self._cuda.is_current_stream_capturing():
            self._begin = None
        else:
            self._waits.append(self._record())

    def end_step(self, host: Optional[Sample]) -> List[Sample]:
        """Returns the samples of the earlier steps that the device has finished."""
        begin, waits, self._begin, self._waits = self._begin, self._waits, None, []
        # Recording would add a node to the graph, and querying would invalidate the capture.
        if self._cuda.is_current_stream_capturing():
            return []
        finished = []
        while self._pending and self._pending[0].end.query():
            finished.append(_measure(self._pending.popleft()))
            self._spans_max = max(CUDA_SPANS_MIN, min(CUDA_SPANS_MAX, int(finished[-1][2] / CUDA_S_PER_SPAN)))
        stream, self._stream = self._stream, self._cuda.current_stream(self._device)
        self._begin = self._record()
        if host is not None and begin is not None and stream == self._stream and len(waits) % 2 == 0:
            self._pending.append(_Step(host, begin, self._begin, waits))
        return finished

    def _record(self) -> Any:
        event = self._cuda.Event(enable_timing=True)
        event.record(self._stream)
        return event


def _measure(step: _Step) -> Sample:
    """Host phases overlap with work on the device, so each counts at most for the time that is left."""
    index, count, _, data, gc, _, _, compiling = step.host
    wall = step.begin.elapsed_time(step.end) / 1000
    wait = sum(begin.elapsed_time(end) for begin, end in zip(step.waits[::2], step.waits[1::2])) / 1000
    left = max(0.0, wall - wait)
    compiling = min(compiling, left)
    data = min(data, left - compiling)
    gc = min(gc, left - compiling - data)
    return [index, count, wall, data, gc, left - compiling - data - gc, wait, compiling]
