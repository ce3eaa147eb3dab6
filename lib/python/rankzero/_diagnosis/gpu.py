"""The part of a probe that exists once the process uses CUDA: its clock, its graphs and its streams."""

import os
from collections.abc import Callable
from threading import Lock
from typing import Any
from weakref import WeakKeyDictionary

from .._base.interrupts import raise_if_foreign
from .._base.patches import replace
from . import format
from .capture_mode import devices_in_use
from .cuda_clock import CudaClock
from .patching import FAILED, Patcher, untimed
from .probe import Probe
from .timing import STREAM, WAIT, StepTimer

CUDA = 1
"""`c10::DeviceType::CUDA`."""


class Graph:
    """What was seen while a CUDA graph was captured."""

    def __init__(self) -> None:
        self.optimizers: WeakKeyDictionary[Any, None] = WeakKeyDictionary()
        self.has_collectives = False


_streams: set[tuple[int, int]] = set()
"""The ID and device of each of PyTorch's own streams that this process has made current."""
_graphs: "WeakKeyDictionary[Any, Graph]" = WeakKeyDictionary()
"""They outlive a probe, since a process may replay them in its next run."""


def watch_streams(patcher: Patcher, on_external: Callable[[str], None], owner: Any, name: str) -> None:
    """Only a query of every stream tells that a device is idle without waiting for it."""
    set_stream, is_traced = getattr(owner, name), patcher.is_traced

    def wrapper(*args: Any, **kwargs: Any) -> Any:
        stream = 0 if is_traced() else kwargs.get("stream_id", 0)
        # The ID of an external stream is its address, and its owner may destroy it at any time.
        if stream & 1:
            _streams.add((stream, kwargs.get("device_index", 0)))
        elif stream:
            on_external("the job uses a CUDA stream of another library, which cannot be queried safely")
        return set_stream(*args, **kwargs)

    patcher.hide(wrapper)
    replace(owner, name, wrapper)


class Gpu:
    """Its `enter_` and `leave_` methods are observers, like those of Training."""

    def __init__(
        self, torch: Any, probe: Probe, timer: StepTimer, is_training: Callable[[], bool], on_step: Any
    ) -> None:
        self._torch, self._probe, self._timer = torch, probe, timer
        self._is_training_thread, self._on_step = is_training, on_step
        self._replayed = Graph()
        self._querying = Lock()
        """A query of the capturing stream itself invalidates a capture in every mode."""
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
        elif self._has_peers and cuda.current_device() in devices_in_use(self._torch):
            if self._torch.distributed.get_backend() == "gloo":
                return
            device = self._torch.device("cuda", cuda.current_device())
        else:
            return
        if timer.device is None:
            timer.device = CudaClock(cuda, device, timer.gc_seconds)
            visible = os.environ.get("CUDA_VISIBLE_DEVICES")
            self._probe.emit("device", index=device.index, visible=visible, uuid=_uuid_of(cuda, device))

    def enter_stream_wait(self, _: Any) -> bool:
        """In a job with one rank, another stream can only be running the rank's own work."""
        clock = self._timer.device
        is_timed = clock is not None and clock.stream is not None and not self._timer.wait.depth
        if not is_timed or not self._has_peers or not self._is_training_thread():
            return False
        clock.enter(STREAM)
        return True

    def leave_stream_wait(self, _: Any) -> None:
        self._timer.device.leave(STREAM)

    def enter_capture(self, graph: Any) -> bool:
        """Recording an event would now add a node to the graph, and a query would invalidate it."""
        if self._timer.device is not None:
            self._timer.device.skip_step()
        untimed.counters = None
        with self._querying:
            self._probe.capture = _graphs[graph] = Graph()
        return True

    def leave_capture(self, result: Any) -> None:
        if result is FAILED:
            self._probe.capture = None

    def leave_captured(self, _: Any) -> None:
        self._probe.capture = None

    def captures_step(self, optimizer: Any) -> bool:
        """Whether this `optimizer.step()` has only been added to a graph."""
        is_captured = self._probe.capture is not None or self._timer.device is not None
        if not is_captured or not self._torch.cuda.is_current_stream_capturing():
            return False
        (self._probe.capture or Graph()).optimizers[optimizer] = None
        return True

    def enter_replay(self, graph: Any) -> bool:
        self._replayed = _graphs.get(graph) or Graph()
        if (self._replayed.has_collectives or graph not in _graphs) and self._has_peers:
            self._probe.counters[format.COLLECTIVES] += 1
            self._probe.disable("graphs", "a CUDA graph has collectives, or was captured before init()")
        return True

    def leave_replay(self, result: Any) -> None:
        """A replay is a step of each optimizer that stepped during the capture."""
        for optimizer in [] if result is FAILED else list(self._replayed.optimizers):
            self._on_step(optimizer)

    def _describe(self, record: dict[str, Any], may_query: bool) -> None:
        """Runs in the probe's thread while the main thread is blocked. See record/stacks.ts."""
        record["device"] = {"state": "queued"}
        if "graphs" in self._probe.disabled and record.get("pending", True) is None:
            del record["pending"]  # The Flight Recorder does not see the collectives in a graph.
        clock = self._timer.device
        try:
            with self._querying:
                if not may_query or self._probe.capture is not None:
                    return
                passed, phase = (0, None) if clock is None else clock.position()
                is_idle = all(map(self._is_idle, self._used_streams()))
        except RuntimeError as error:
            raise_if_foreign(error)
            return
        if is_idle:
            state = "queued" if "abort" in self._probe.disabled else "idle"
        else:
            state = "queued" if phase in (None, STREAM) else "waiting" if phase == WAIT else "computing"
        record["device"] = {"state": state, "passed": passed}

    def _used_streams(self) -> set[tuple[int, int]]:
        devices = devices_in_use(self._torch)
        return {*((0, each) for each in devices), *(each for each in list(_streams) if each[1] in devices)}

    def _is_idle(self, place: tuple[int, int]) -> bool:
        cuda = self._torch.cuda
        stream = cuda.Stream(stream_id=place[0], device_index=place[1], device_type=CUDA)
        cuda.set_stream(stream)
        # Another library may be capturing on it.
        return not cuda.is_current_stream_capturing() and bool(stream.query())


def _uuid_of(cuda: Any, device: Any) -> "str | None":
    """As nvidia-smi prints it, which lists no MIG instances."""
    properties = cuda.get_device_properties(device)
    uuid = str(getattr(properties, "uuid", ""))
    return "GPU-" + uuid if uuid.strip("0-") and "MIG" not in properties.name else None
