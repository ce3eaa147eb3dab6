"""The part of a probe that exists once the process uses CUDA: its clock, its graphs and its streams."""

from typing import Any, Dict, Optional, Set, Tuple
from weakref import WeakKeyDictionary

from .._base.patches import replace
from . import format
from .cuda_clock import CudaClock
from .cuda_graphs import Capture
from .limits import GRAPH_WAITS_MAX
from .patching import Patcher
from .probe import Probe
from .timing import STREAM, WAIT, StepTimer

CUDA = 1
"""`c10::DeviceType::CUDA`."""

_streams: Set[Tuple[int, int]] = set()
"""The ID and device of each stream that this process has made current."""
_graphs: "WeakKeyDictionary[Any, Capture]" = WeakKeyDictionary()
"""They outlive a probe, since a process may replay them in its next run."""


def watch_streams(torch: Any, patcher: Patcher) -> None:
    """Only a query of every stream tells that a device is idle without waiting for it."""
    set_stream, is_traced = torch._C._cuda_setStream, patcher.is_traced

    def wrapper(*args: Any, **kwargs: Any) -> Any:
        if not is_traced() and "stream_id" in kwargs:
            _streams.add((kwargs["stream_id"], kwargs.get("device_index", 0)))
        return set_stream(*args, **kwargs)

    patcher.hide(wrapper)
    replace(torch._C, "_cuda_setStream", wrapper)


class Gpu:
    def __init__(self, torch: Any, probe: Probe, timer: StepTimer) -> None:
        self._torch, self._probe, self._timer = torch, probe, timer
        self.capture: Optional[Capture] = None
        probe.counters[format.CUDA] = 1
        probe.on("stack", self._describe)

    @property
    def _has_peers(self) -> bool:
        probe = self._probe
        return bool(probe.counters[format.GROUP] == format.GROUP_READY and probe.identity["worldSize"] > 1)

    def start_clock(self, parameter: Any) -> None:
        """`parameter` is one of the main optimizer. That of an offloaded optimizer is on the CPU."""
        cuda, timer = self._torch.cuda, self._timer
        if parameter is not None and parameter.is_cuda:
            device = parameter.device
        elif self._has_peers and _has_context(self._torch, cuda.current_device()):
            if self._torch.distributed.get_backend() == "gloo":
                return
            device = self._torch.device("cuda", cuda.current_device())
        else:
            return
        if timer.device is None:
            timer.marks = timer.device = CudaClock(cuda, device, timer.gc_seconds)

    def enter_stream_wait(self) -> bool:
        """In a job with one rank, another stream can only be running the rank's own work."""
        marks = self._timer.marks
        if marks is None or self._timer.wait.depth or not self._has_peers:
            return False
        marks.enter(STREAM)
        return True

    def leave_stream_wait(self) -> None:
        if self._timer.marks is not None:
            self._timer.marks.leave(STREAM)

    def begin_capture(self, graph: Any) -> None:
        """Recording an event would now add a node to the graph, and a query would invalidate it."""
        if self._timer.device is not None:
            self._timer.device.skip_step()
        self._timer.marks = self.capture = _graphs[graph] = Capture(self._torch, self._has_peers)
        self._probe.is_capturing = True

    def end_capture(self) -> None:
        self._timer.marks, self.capture, self._probe.is_capturing = self._timer.device, None, False

    def captures_step(self, optimizer: Any) -> bool:
        """Whether this `optimizer.step()` has only been added to a graph."""
        if not self._torch.cuda.is_current_stream_capturing():
            if self.capture is not None:
                self.end_capture()
            return False
        if self.capture is not None:
            self.capture.add_step(optimizer)
        return True

    def replay(self, graph: Any) -> Optional[Capture]:
        """Call before a replay. Returns what the graph holds, if its capture was seen."""
        capture, clock = _graphs.get(graph), self._timer.device
        if clock is None or not self._has_peers:
            return capture
        if capture is None or not capture.is_measured:
            clock.skip_step()
            reason = "a CUDA graph waits more than %d times, or its waits are unknown" % GRAPH_WAITS_MAX
            self._probe.disable("graphs", reason)
        elif capture.waits and capture.flag is not None:
            clock.flag = capture.flag
            capture.flag.keep_sampling()
        return capture

    def _describe(self, record: Dict[str, Any], may_query: bool) -> None:
        """Runs in another thread while the main thread is blocked. See `DeviceState` in record/stacks.ts."""
        if not may_query:
            return
        clock = self._timer.device
        try:
            passed, phase = (0, None) if clock is None else clock.position()
            is_idle = self._is_idle()
        except RuntimeError:
            record["device"] = {"state": "failed", "passed": 0}
            return
        if clock is not None and clock.flag is not None and clock.flag.is_set:
            phase = WAIT
        if is_idle:
            state = "idle"
        else:
            state = "queued" if phase in (None, STREAM) else "waiting" if phase == WAIT else "computing"
        record["device"] = {"state": state, "passed": passed}

    def _is_idle(self) -> bool:
        torch = self._torch
        devices = [each for each in range(torch._C._cuda_getDeviceCount()) if _has_context(torch, each)]
        used = {*((0, each) for each in devices), *(each for each in list(_streams) if each[1] in devices)}
        return all(
            torch.cuda.Stream(stream_id=stream, device_index=device, device_type=CUDA).query()
            for stream, device in used
        )


def _has_context(torch: Any, device: int) -> bool:
    """A query would otherwise create one, which takes hundreds of megabytes of another rank's GPU."""
    return bool(torch._C._cuda_hasPrimaryContext(device))
