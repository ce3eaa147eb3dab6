"""Finds metrics that get several values at one step. Comet keeps them all, and rankzero shows the last."""

from typing import Any, Dict, Mapping, Optional, Tuple

from ..._base.scalars import cpu_floats


class Repeats:
    def __init__(self) -> None:
        self._latest: Dict[str, Tuple[int, Optional[float]]] = {}
        """By metric, its latest step and value. None stands for a value that is on a device."""
        self._has_found = False

    def first_in(self, values: Mapping[str, Any], step: int, exempt: str) -> Optional[str]:
        """Notes `values`. Returns a metric whose value at `step` was replaced, but only the first time."""
        if self._has_found:
            return None
        for name, value in values.items():
            numbers = cpu_floats([value])
            if name == exempt or (numbers is None and not hasattr(value, "device")):
                continue
            number = None if numbers is None else numbers[0]
            before, self._latest[name] = self._latest.get(name), (step, number)
            # Unlike the numbers, their texts are equal for NaN.
            if before and before[0] == step and (number is None or repr(number) != repr(before[1])):
                self._has_found = True
                return name
        return None
