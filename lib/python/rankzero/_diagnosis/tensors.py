"""Reads a bounded part of a tensor without changing it and without waiting for its device."""

from collections import deque
from collections.abc import Callable, Sequence
from functools import cache
from math import isnan
from typing import Any

from .._base.device import Arriving, copy_of
from .limits import CHECKSUM_VALUES, READINGS_PENDING_MAX

Numbers = list[float | None]


class Readings:
    """Scalars on their way from a device. Callbacks run in order: at once on a CPU, later on a GPU."""

    def __init__(self) -> None:
        self._pending: deque[tuple[list[Any], Callable[[Numbers], None]]] = deque()

    def read(self, scalars: Sequence[Any], callback: Callable[[Numbers], None]) -> None:
        """Passes the values to `callback`, with None for one that is missing or cannot be read."""
        if len(self._pending) < READINGS_PENDING_MAX:
            self._pending.append((list(map(begin_reading, scalars)), callback))
        self.poll()

    @property
    def is_idle(self) -> bool:
        return not self._pending

    def poll(self) -> None:
        while self._pending:
            values, callback = self._pending[0]
            for each in values:
                if isinstance(each, Arriving) and not each.is_there():
                    return
            self._pending.popleft()
            callback([each.read(0)[0] if isinstance(each, Arriving) else each for each in values])


def begin_reading(scalar: Any) -> Any:
    """Starts the copy of a scalar, so that the tensor need not be kept."""
    if scalar is None or isinstance(scalar, (float, Arriving)):
        return scalar
    return scalar.item() if scalar.is_cpu else copy_of(scalar)


def trainable(optimizer: Any) -> list[Any]:
    return [each for group in optimizer.param_groups for each in group["params"] if each.requires_grad]


def is_plain(torch: Any, tensor: Any) -> bool:
    """False for subclasses, whose operations may run collectives, and for devices that compute lazily."""
    return (
        type(tensor) in (torch.Tensor, torch.nn.Parameter)
        and tensor.layout == torch.strided
        and not tensor.is_nested
        and (tensor.is_cpu or tensor.device.type in ("cuda", "xpu"))
    )


def has_memory(tensor: Any) -> bool:
    """Offloading code frees a tensor by resizing its storage. Reading it would then crash the process."""
    return bool(
        tensor.untyped_storage().nbytes() >= (tensor.storage_offset() + tensor.numel()) * tensor.itemsize
    )


def is_capturing(torch: Any, tensor: Any) -> bool:
    """Whether an operation on this tensor would become part of a CUDA graph."""
    return bool(tensor.is_cuda and torch.cuda.is_current_stream_capturing())


def nan_test(torch: Any, values: Any) -> Any:
    """A scalar that is NaN only if one of the values is, and infinite if one is infinite."""
    if values.is_cpu:
        total = values.sum(dtype=torch.float32)
        # Infinities of both signs also sum to NaN. The sum is several times as fast as the norm.
        if not isnan(total.item()):
            return total
    return _sum_of_magnitudes(torch, values)


def _sum_of_magnitudes(torch: Any, values: Any) -> Any:
    """One reduction. `abs()` would allocate, and its kernel depends on the tensor's alignment."""
    is_supported = values.dtype in (torch.bfloat16, torch.float16)
    return torch.linalg.vector_norm(values if is_supported else values.float(), 1, dtype=torch.float32)


def sample(torch: Any, tensor: Any) -> Any:
    """A view of evenly spaced values, or None if the tensor is empty, is freed or has gaps in memory."""
    size = tensor.numel()
    is_dense = tensor.is_contiguous() or tensor.is_contiguous(memory_format=torch.channels_last)
    if size == 0 or not is_dense or not has_memory(tensor):
        return None
    # An even stride would hit the same few columns in every row.
    stride = (size // CHECKSUM_VALUES) | 1
    return tensor.detach().as_strided(((size - 1) // stride + 1,), (stride,))


def checksum(torch: Any, tensors: Sequence[Any]) -> Any:
    """The integer sum of the bits of sampled values, as a scalar on their device. None without any values.

    A floating-point sum would round small differences away. This one is exact, also as a double.
    """
    views = [sample(torch, each) for each in tensors if is_plain(torch, each) and each.is_floating_point()]
    views = [each for each in views if each is not None]
    if not views or is_capturing(torch, views[0]):
        return None
    device = views[0].device
    values = torch.cat([each.float() for each in views if each.device == device])
    return values.view(torch.int32).sum(dtype=torch.int64)


@cache
def load_kernels(torch: Any, device: Any) -> None:
    """Launches the kernels of the checks once, while the script is loading its own.

    The first launch of a kernel waits for the device, so a later one could deadlock behind an open receive.
    """
    if device.type != "cuda" or torch.cuda.is_current_stream_capturing():
        return
    for dtype in (torch.float32, torch.bfloat16, torch.float16):
        tensors = [torch.zeros(size, dtype=dtype, device=device) for size in (4, 4 * CHECKSUM_VALUES)]
        total = tensors[0].sum(dtype=torch.float32)
        sums = [total + total, *(checksum(torch, each) for each in (tensors, tensors[:1], tensors[:1] * 2))]
        for each in (*sums, _sum_of_magnitudes(torch, tensors[0]), tensors[0][0]):
            each.double()
            torch.stack([each, each])  # For log().
