"""Waits for other ranks inside a CUDA graph, whose replay runs no Python code.

Events in a graph would be overwritten by the next replay before the host could read them. So a captured wait
is surrounded by two copies that set and clear a flag in pinned memory, and a thread samples that flag. A
graph without collectives is left as it is.
"""

import _thread
import ctypes
from time import monotonic, sleep
from typing import Any, Callable, Dict, List, Optional
from weakref import ref

from .._base.device import never_free
from .limits import GRAPH_IDLE_S, GRAPH_TICK_S, GRAPH_WAITS_MAX, GRAPH_WINDOW_S
from .timing import STREAM, WAIT


class WaitFlag:
    """Set while the device waits inside a graph. Create it outside a capture."""

    def __init__(self, torch: Any, device: Any) -> None:
        self._torch = torch
        with torch.inference_mode(False):
            host = torch.tensor([0, 1, 0], device="cpu").pin_memory()
            self._levels = host[:2].to(device, non_blocking=True).unbind()
            self._target = host[2]
        never_free((host, self._levels))
        self._word = ctypes.c_int64.from_address(self._target.data_ptr())
        self._until = 0.0
        self._is_sampled = False
        self.share = 0.0
        """The part of the latest window in which it was set."""

    @property
    def is_set(self) -> bool:
        return self._word.value == 1

    def capture(self, is_set: bool) -> None:
        """Adds a node that changes the flag to the graph that the current stream is capturing."""
        # Dispatch modes, such as that of selective checkpointing, must not see the copy.
        with self._torch._C._DisableTorchDispatch():
            self._target.copy_(self._levels[is_set], non_blocking=True)

    def keep_sampling(self) -> None:
        self._until = monotonic() + GRAPH_IDLE_S
        if not self._is_sampled:
            self._is_sampled = True
            _thread.start_new_thread(self._sample, ())

    def _sample(self) -> None:
        begun = last = monotonic()
        waited = 0.0
        while last < self._until:
            sleep(GRAPH_TICK_S)
            now = monotonic()
            waited, last = waited + (now - last) * self.is_set, now
            if now - begun >= GRAPH_WINDOW_S:
                self.share, begun, waited = waited / (now - begun), now, 0.0
        self.share, self._is_sampled = 0.0, False


_flags: Dict[Any, WaitFlag] = {}


class Capture:
    """What one graph holds. While it is captured, it takes the place of the clock."""

    def __init__(self, torch: Any, has_peers: bool) -> None:
        self._cuda = torch.cuda
        self.stream = torch.cuda.current_stream()
        device = self.stream.device
        if has_peers and device not in _flags:
            _flags[device] = WaitFlag(torch, device)
        self.flag = _flags[device] if has_peers else None
        self.waits = 0
        """Those of the capturing stream. The waits of other streams do not hold it up."""
        self.optimizers: List[Callable[[], Any]] = []
        self._has_collective = False
        self._depth = 0
        self._raised: Optional[WaitFlag] = None

    @property
    def is_measured(self) -> bool:
        return self.waits <= GRAPH_WAITS_MAX

    def add_step(self, optimizer: Any) -> None:
        if not any(each() is optimizer for each in self.optimizers):
            self.optimizers.append(ref(optimizer))

    def enter(self, phase: int) -> None:
        if phase not in (WAIT, STREAM) or self.flag is None:
            return
        self._depth += 1
        self._has_collective |= phase == WAIT
        if self._depth == 1 and self._has_collective and self._cuda.current_stream() == self.stream:
            self.waits += 1
            if self.is_measured:
                self._raised = self.flag
                self.flag.capture(True)

    def leave(self, phase: int) -> None:
        if phase in (WAIT, STREAM) and self._depth:
            self._depth -= 1
            if self._depth == 0 and self._raised is not None:
                flag, self._raised = self._raised, None
                flag.capture(False)

    def end_phase(self, phase: int) -> None:
        self.skip_step()

    def skip_step(self) -> None:
        """The graph has a wait that cannot be measured."""
        self.waits = GRAPH_WAITS_MAX + 1
