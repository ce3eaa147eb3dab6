"""Numbers that a device computes in its own time: their copy is started, and read when it is there.

In: a scalar of PyTorch on a GPU, or an array of JAX. Out: an Arriving, which no later change of the value
reaches. Invariants: starting a copy waits for nothing and imports nothing; what cannot be copied like this is
read at once, as any other value.
"""
import sys
from threading import current_thread
from time import monotonic, sleep
from typing import Any, Callable, Dict, List, Optional, Tuple, Union

from .interrupts import is_foreign
from .limits import EXIT_POLL_MS
from .values import number_of, replicated_tensor

NOT_YET = 0x7FF85A5A5A5A5A5B
"""Bits of a double that no device has written yet: a NaN that comes of no calculation."""
SLOTS = 64
"""Doubles that are pinned at a time; a call takes one for each tensor until they are there."""


class Arriving:
    """One number on its way from a device."""

    __slots__ = ()

    def is_there(self) -> bool:
        """Asks nothing of the device, so any thread may ask: CUDA breaks off the recording of a graph when
        another thread queries an event."""
        raise NotImplementedError

    def is_over(self) -> bool:
        """Also when its device has failed, or says that it is done."""
        try:
            return self.is_there() or self._query()
        except Exception as error:
            if is_foreign(error):
                raise
            return True

    def read(self, until: float) -> Tuple[Optional[float], str]:
        """As number_of. It waits until then (monotonic), for ever in the driver."""
        try:
            while until != float("inf") and not self.is_there() and not self._query():
                if monotonic() >= until:
                    return None, "unfinished"
                sleep(EXIT_POLL_MS / 1000)
            if not self.is_there():
                self._wait()
            return self._take()
        except Exception as error:
            if is_foreign(error):
                raise
            return None, "device"

    def _query(self) -> bool:
        raise NotImplementedError

    def _wait(self) -> None:
        raise NotImplementedError

    def _take(self) -> Tuple[Optional[float], str]:
        raise NotImplementedError


def begin(value: Any) -> Tuple[Union[float, Arriving, None], str]:
    """As number_of, but that it does not wait for a device."""
    kind = type(value)
    if kind is float or kind is int:
        return number_of(value)
    if isinstance(value, Arriving):
        # Held behind a value that is still on the device, it would make the next call wait for that one.
        return value.read(0) if value.is_there() else (value, "")
    coming = copy_of(value)
    return number_of(value) if coming is None else (coming, "")


_starts: Dict[type, Optional[Callable[[Any], Optional[Arriving]]]] = {}
"""How the copy of a value of a type is started; None: such values are at hand."""
STARTS_MAX = 1000
"""Types that are known, should a program make them as it runs."""


def copy_of(value: Any) -> Optional[Arriving]:
    """None: it is at hand, or it is no scalar of a device that runs on its own."""
    kind = type(value)
    try:
        start = _starts[kind]
    except KeyError:
        start = _start_of(kind)
        if len(_starts) < STARTS_MAX:
            _starts[kind] = start
    if start is None:
        return None
    try:
        return start(value)
    except Exception as error:
        if is_foreign(error):
            raise
        return None


def _start_of(kind: type) -> Optional[Callable[[Any], Optional[Arriving]]]:
    torch = sys.modules.get("torch")
    # Reading a subclass may be more than a copy: it can run code of its own.
    if kind in (getattr(torch, "Tensor", None), getattr(getattr(torch, "nn", None), "Parameter", None)):
        return _of_torch
    if hasattr(kind, "placements"):
        return _of_dtensor
    return _of_jax if hasattr(kind, "copy_to_host_async") and hasattr(kind, "is_ready") else None


def without_stop(value: Any) -> Union[float, Arriving, None]:
    """A tensor of PyTorch as it is now; None: only a stop of its device could tell."""
    device = getattr(value, "device", None)
    return copy_of(value) if device is not None and device.type != "cpu" else number_of(value)[0]


class _Slot:
    """A double in pinned memory that a device writes, and the event that says when. Neither is ever freed."""

    __slots__ = ("event", "memory", "number", "side", "staged", "word")

    def __init__(self, memory: Any, event: Any, staged: Any, side: Any) -> None:
        import ctypes

        self.memory, self.event = memory, event
        self.staged, self.side = staged, side
        """With CUDA: a double on the device, and the stream that copies it to the host."""
        self.number = ctypes.c_double.from_address(memory.data_ptr())
        self.word = ctypes.c_uint64.from_address(memory.data_ptr())


_free: Dict[Any, List[_Slot]] = {}
"""By device, whose streams alone may record their events."""


class DeviceTensor(Arriving):
    __slots__ = ("_number", "_pool", "_slot")

    def __init__(self, slot: _Slot, pool: List[_Slot]) -> None:
        self._slot = slot
        self._pool = pool
        self._number: Optional[float] = None

    def is_there(self) -> bool:
        return self._number is not None or self._slot.word.value != NOT_YET

    def _query(self) -> bool:
        # In one of our threads, a query could invalidate a graph capture.
        return not current_thread().name.startswith("rankzero") and bool(self._slot.event.query())

    def _wait(self) -> None:
        self._slot.event.synchronize()

    def _take(self) -> Tuple[Optional[float], str]:
        if self._number is None:
            self._number = self._slot.number.value
            self._pool.append(self._slot)
        return self._number, ""


def _of_torch(value: Any) -> Optional[Arriving]:
    """In the order of its stream, so that what changes the value next comes after the copy."""
    if value.is_cpu or value.numel() != 1 or value.is_complex():
        return None
    device = value.device
    # torch.cuda, torch.xpu and others have these; where one has others, or none, this raises.
    module = getattr(sys.modules["torch"], device.type)
    if getattr(module, "is_current_stream_capturing", bool)():
        return None  # It would be a part of the CUDA graph, and done again with each replay.
    stream = module.current_stream(device)
    pool = _free.setdefault(device, [])
    try:
        slot = pool.pop()
    except IndexError:
        pool.extend(_slots(module, device))
        slot = pool.pop()
    source = value.detach().reshape(()) if value.dim() else value.detach()
    slot.word.value = NOT_YET
    if slot.side is None:
        slot.memory.copy_(source, non_blocking=True)
    else:
        # All copies to the host share one queue, so on the training stream it would wait for an offload.
        slot.staged.copy_(source)
        slot.event.record(stream)
        stream = slot.side
        stream.wait_event(slot.event)
        # Alone, stream() would end by selecting the earlier device, and create a context there.
        with module.device(device), module.stream(stream):
            slot.memory.copy_(slot.staged, non_blocking=True)
    slot.event.record(stream)
    return DeviceTensor(slot, pool)


def _of_dtensor(value: Any) -> Optional[Arriving]:
    """A partial one is left to number_of, which refuses it."""
    local = replicated_tensor(value)
    return None if local is None else copy_of(local)


def _slots(module: Any, device: Any) -> List[_Slot]:
    torch = sys.modules["torch"]
    # PyTorch hands out the same streams of each priority in turn, and scripts use only 0 and -1.
    side = module.Stream(device, priority=-2) if device.type == "cuda" else None
    with torch.inference_mode(False):
        memory = torch.empty(SLOTS, dtype=torch.float64, device="cpu", pin_memory=True)
        staged = memory if side is None else torch.empty(SLOTS, dtype=torch.float64, device=device)
        slots = [_Slot(memory[at], module.Event(), staged[at], side) for at in range(SLOTS)]
    never_free(slots)
    return slots


class DeviceArray(Arriving):
    __slots__ = ("_copy",)

    def __init__(self, copy: Any) -> None:
        self._copy = copy

    def is_there(self) -> bool:
        return self.is_over()

    def is_over(self) -> bool:
        try:
            return bool(self._copy.is_ready())
        except Exception as error:
            if is_foreign(error):
                raise
            return True  # Reading it tells what is wrong.

    def _query(self) -> bool:
        return self.is_over()

    def _wait(self) -> None:
        self._copy.block_until_ready()

    def _take(self) -> Tuple[Optional[float], str]:
        self._copy.block_until_ready()  # Which raises the errors of the device.
        return number_of(self._copy)


_copy_in_jax: Any = None


def _of_jax(value: Any) -> Optional[Arriving]:
    """A copy on its device first: the next step may be given the buffer of the value (`donate_argnums`)."""
    global _copy_in_jax
    if value.size != 1 or value.is_ready():
        return None
    if _copy_in_jax is None:
        _copy_in_jax = sys.modules["jax"].jit(lambda array: array.copy())
    # Of an array that several processes share, the part that is here: it is the same everywhere.
    copy = _copy_in_jax(value.addressable_data(0))
    copy.copy_to_host_async()
    return DeviceArray(copy)


_kept: List[Any] = []


def never_free(values: Any) -> None:
    """Memory of a device that a forked child frees ends that child, at its exit at the latest."""
    _kept.append(values)
    try:
        import ctypes

        # The list itself is freed when the interpreter ends.
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(values))
    except Exception:
        pass  # A Python without ctypes.
