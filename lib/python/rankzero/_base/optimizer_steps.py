"""Tells the calls of `optimizer.step()` that begin a training step from those that continue one."""

from typing import Any

CALLS_MAX = 256
"""Calls in one step. It bounds the error for an optimizer that gets new tensors all the time."""


class OptimizerSteps:
    """DeepSpeed ZeRO calls `step()` once per parameter group or partition, with only its parameters."""

    def __init__(self) -> None:
        self.seen: set[int] = set()
        """The first parameter of each call in this step. Clear it when a new step is certain."""

    def begins_step(self, optimizer: Any) -> bool:
        seen, first = self.seen, 0
        for group in optimizer.param_groups:
            if group.get("params"):
                first = id(group["params"][0])
                break
        is_new = first in seen or not 0 < len(seen) < CALLS_MAX
        if is_new:
            seen.clear()
        seen.add(first)
        return is_new
