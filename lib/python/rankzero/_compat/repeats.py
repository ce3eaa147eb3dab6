"""Finds several values of a metric at one step, which TensorBoard, Comet and MLflow show and a row does not.

Only consecutive values are compared. The aggregator finds those that a script replaces by going back.
"""

from typing import Any

from .._base.scalars import cpu_floats
from .._base.values import number_of

TIMERS = ("runtime", "samples_per_second", "steps_per_second", "model_preparation_time")


def is_timer(name: str) -> bool:
    """The Trainer logs these again at its last step if the script calls `evaluate()` after `train()`."""
    return name.endswith(TIMERS) and any(part in name for part in ("eval", "test"))


class LatestValue:
    """The step and the value that a metric was last given."""

    def __init__(self) -> None:
        self._step = -1
        self._number: float | None = None
        """None for a value on a device, which cannot be read without waiting for it."""

    def replace(self, step: int, value: Any) -> bool:
        """Takes the next value. Returns whether it hides a different one, or may do so."""
        numbers = [value] if type(value) is float else cpu_floats([value])
        is_on_device = numbers is None and getattr(value, "device", "cpu") != "cpu"
        number = numbers[0] if numbers else None if is_on_device else number_of(value)[0]
        if number is None and not is_on_device:
            return False  # log() has refused it.
        # Unlike the numbers, their texts are equal for NaN.
        is_hidden = step == self._step and (number is None or repr(number) != repr(self._number))
        self._step, self._number = step, number
        return is_hidden
