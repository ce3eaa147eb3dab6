"""Facts about the process groups of `torch.distributed`, from its private registry."""

import sys
from typing import Any

from .._base.interrupts import suppress_own


def registry() -> Any:
    """The module that has the groups."""
    return sys.modules["torch.distributed.distributed_c10d"]


def _backends() -> list[Any]:
    groups = list(registry()._world.pg_names)
    return [group._get_backend(device) for group in groups for device in group._device_types]


def backend_names() -> set[str]:
    """Such as `gloo`, `nccl` and `nccl2`. The name that a script passes may stand for another one."""
    return {each.name() for each in _backends()}


def members_of(name: str) -> list[int]:
    c10d = registry()
    for group, group_name in list(c10d._world.pg_names.items()):
        if group_name == name:
            return list(c10d.get_process_group_ranks(group))
    return []


def shortest_timeout_ms() -> float:
    """NaN if that of some group is unknown."""
    with suppress_own(Exception):
        return 1000 * float(min(each.options._timeout.total_seconds() for each in _backends()))
    return float("nan")
