"""Numbers that a device computes in its own time: their copy is started, and read when it is there.

In: a scalar of PyTorch on a GPU, or an array of JAX. Out: an Arriving, which no later change of the value
reaches. Invariants: starting a copy waits for nothing and imports nothing; what cannot be copied like this is
read at once, as any other value.
"""
import sys
from collections.abc import Callable
from threading import current_thread
from time import monotonic, sleep
from typing import Any

from .interrupts import is_foreign
from .limits import EXIT_POLL_MS
from .values import number_of, replicated_tensor

NOT_YET = 0x7FF85A5A5A5A5A5B
"""Bits of a double that no device has written yet: a NaN that comes of no calculation."""
SLOTS = 64
PINNED_DOUBLES = 4096
"""How much is pinned at a time. A copy holds its slot until it is read."""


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

    def read(self, until: float) -> tuple[float | None, str]:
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

    def _take(self) -> tuple[float | None, str]:
        raise NotImplementedError


def begin(value: Any) -> tuple[float | Arriving | None, str]:
    """As number_of, but that it does not wait for a device."""
    kind = type(value)
    if kind is float or kind is int:
        return number_of(value)
    if isinstance(value, Arriving):
        # Held behind a value that is still on the device, it would make the next call wait for that one.
        return value.read(0) if value.is_there() else (value, "")
    coming = copy_of(value)
    return number_of(value) if coming is None else (coming, "")


_starts: dict[type, Callable[[Any], Arriving | None] | None] = {}
"""How the copy of a value of a type is started; None: such values are at hand."""
STARTS_MAX = 1000
"""Types that are known, should a program make them as it runs."""


def copy_of(value: Any) -> Arriving | None:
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


def is_tensor_type(kind: type) -> bool:
    """False for a subclass, since reading it may be more than a copy: it can run code of its own."""
    torch = sys.modules.get("torch")
    return kind in (getattr(torch, "Tensor", None), getattr(getattr(torch, "nn", None), "Parameter", None))


def _start_of(kind: type) -> Callable[[Any], Arriving | None] | None:
    if is_tensor_type(kind):
        return _of_torch
    if hasattr(kind, "placements"):
        return _of_dtensor
    return _of_jax if hasattr(kind, "copy_to_host_async") and hasattr(kind, "is_ready") else None


def without_stop(value: Any) -> float | Arriving | None:
    """A tensor of PyTorch as it is now; None: only a stop of its device could tell."""
    device = getattr(value, "device", None)
    kind = getattr(device, "type", device)  # NumPy's device is a string.
    return number_of(value)[0] if kind in (None, "cpu") else copy_of(value)


class _Slot:
    """Doubles in pinned memory that a device writes, and the event that says when. Neither is ever freed."""

    __slots__ = ("event", "memory", "side", "staged", "view")

    def __init__(self, memory: Any, event: Any, staged: Any, side: Any) -> None:
        import ctypes

        self.memory, self.event = memory, event
        self.staged, self.side = staged, side
        """With CUDA: as many doubles on the device, and the stream that copies them to the host."""
        self.view = memoryview((ctypes.c_char * (8 * len(memory))).from_address(memory.data_ptr())).cast("B")


_free: dict[tuple[Any, int], list[_Slot]] = {}
"""By device, whose streams alone may record their events, and by size."""


class _Copy:
    """The scalars of one transfer to the host."""

    __slots__ = ("_has_arrived", "_pool", "_view", "numbers", "slot")

    def __init__(self, slot: _Slot, pool: list[_Slot], count: int) -> None:
        self.slot, self._pool, self._view = slot, pool, slot.view[:8 * count]
        self._view[:] = NOT_YET.to_bytes(8, sys.byteorder) * count
        self._has_arrived = False
        self.numbers: list[float] | None = None

    def is_there(self) -> bool:
        # A device may write them in any order.
        if not self._has_arrived and NOT_YET not in self._view.cast("Q"):
            self._has_arrived = True
        return self._has_arrived

    def take(self) -> list[float]:
        if self.numbers is None:
            self._has_arrived = True
            self.numbers = list(self._view.cast("d"))
            self._pool.append(self.slot)
        return self.numbers


class DeviceTensor(Arriving):
    __slots__ = ("_at", "_copy")

    def __init__(self, copy: _Copy, at: int) -> None:
        self._copy, self._at = copy, at

    def is_there(self) -> bool:
        return self._copy.is_there()

    def read(self, until: float) -> tuple[float | None, str]:
        numbers = self._copy.numbers
        return super().read(until) if numbers is None else (numbers[self._at], "")

    def _query(self) -> bool:
        # In one of our threads, a query could invalidate a graph capture.
        return not current_thread().name.startswith("rankzero") and bool(self._copy.slot.event.query())

    def _wait(self) -> None:
        self._copy.slot.event.synchronize()

    def _take(self) -> tuple[float | None, str]:
        return self._copy.take()[self._at], ""


def _of_torch(value: Any) -> Arriving | None:
    copies = copy_together([[value]])
    return copies[0] if copies else None


def copy_together(groups: list[list[Any]]) -> list[Arriving]:
    """Starts one copy of tensors of one device. Empty if they must be read at once.

    The tensors of a group have the same dtype and shape. The copy is in the order of the current stream, so
    that what changes a value next comes after it.
    """
    first, count = groups[0][0], sum(map(len, groups))
    if first.is_cpu or any(group[0].numel() != 1 or group[0].is_complex() for group in groups):
        return []
    torch, device = sys.modules["torch"], first.device
    # torch.cuda, torch.xpu and others have these; where one has others, or none, this raises.
    module = getattr(torch, device.type)
    if getattr(module, "is_current_stream_capturing", bool)():
        return []  # It would be a part of the CUDA graph, and done again with each replay.
    stream = module.current_stream(device)
    sources = [_flat(torch, group) for group in groups]
    size = 1 << (count - 1).bit_length()
    pool = _free.setdefault((device, size), [])
    try:
        slot = pool.pop()
    except IndexError:
        pool.extend(_slots(module, device, size))
        slot = pool.pop()
    copy = _Copy(slot, pool, count)
    memory, staged = slot.memory, slot.staged
    if count < size:
        memory, staged = memory[:count], staged[:count]
    # Without a side stream, `staged` is the host's memory.
    parts = staged.split([len(group) for group in groups]) if len(groups) > 1 else [staged]
    for part, source in zip(parts, sources):
        part.copy_(source, non_blocking=True)
    if slot.side is not None:
        # All copies to the host share one queue, so on the training stream it would wait for an offload.
        slot.event.record(stream)
        stream = slot.side
        stream.wait_event(slot.event)
        # Alone, stream() would end by selecting the earlier device, and create a context there.
        with module.device(device), module.stream(stream):
            memory.copy_(staged, non_blocking=True)
    slot.event.record(stream)
    return [DeviceTensor(copy, at) for at in range(count)]


def _flat(torch: Any, tensors: list[Any]) -> Any:
    if len(tensors) == 1:
        values = tensors[0].detach()
    else:
        with torch.no_grad():
            values = torch.stack(tensors)
    return values.reshape(-1) if values.dim() > 1 else values


def _of_dtensor(value: Any) -> Arriving | None:
    """A partial one is left to number_of, which refuses it."""
    local = replicated_tensor(value)
    return None if local is None else copy_of(local)


def _slots(module: Any, device: Any, size: int) -> list[_Slot]:
    shape = (max(2, min(SLOTS, PINNED_DOUBLES // size)), size)
    torch = sys.modules["torch"]
    # PyTorch hands out the same streams of each priority in turn, and scripts use only 0 and -1.
    side = module.Stream(device, priority=-2) if device.type == "cuda" else None
    with torch.inference_mode(False):
        memory = torch.empty(shape, dtype=torch.float64, device="cpu", pin_memory=True)
        staged = memory if side is None else torch.empty(shape, dtype=torch.float64, device=device)
        slots = [_Slot(memory[at], module.Event(), staged[at], side) for at in range(len(memory))]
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

    def _take(self) -> tuple[float | None, str]:
        self._copy.block_until_ready()  # Which raises the errors of the device.
        return number_of(self._copy)


_copy_in_jax: Any = None


def _of_jax(value: Any) -> Arriving | None:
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


_kept: list[Any] = []


def never_free(values: Any) -> None:
    """Memory of a device that a forked child frees ends that child, at its exit at the latest."""
    _kept.append(values)
    try:
        import ctypes

        # The list itself is freed when the interpreter ends.
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(values))
    except Exception:
        pass  # A Python without ctypes.
