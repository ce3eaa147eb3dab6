"""What a rank holds of a DTensor. Nothing here communicates: a call on one rank alone would hang."""

from typing import Any

from .values import replicated_tensor

FIX = "call full_tensor() on every rank and log the result"


def is_dtensor(value: Any) -> bool:
    return hasattr(type(value), "placements") and hasattr(type(value), "to_local")


def is_sharded(value: Any) -> bool:
    """Whether other ranks hold a part of `value`."""
    return is_dtensor(value) and replicated_tensor(value) is None


def local_shard(value: Any) -> Any:
    """This rank's elements of a DTensor; any other value unchanged. Raises ValueError for a partial one."""
    if not is_dtensor(value):
        return value
    if any(each.is_partial() and value.device_mesh.size(at) > 1 for at, each in enumerate(value.placements)):
        raise ValueError("it is a partial DTensor, which is not yet reduced over ranks: " + FIX)
    local = value.detach().to_local()
    return local.wait() if hasattr(local, "wait") else local  # The result of an asynchronous collective.


def whole(value: Any) -> Any:
    """The tensor of a replicated DTensor; any other value unchanged. Raises ValueError for other DTensors."""
    local = local_shard(value)
    if is_sharded(value):
        raise ValueError("it is a sharded DTensor, and this rank holds only one shard: " + FIX)
    return local
