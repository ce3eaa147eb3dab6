"""Validates `steps=` and `samples=`, and turns them into flags of `rankzero columns`."""

from typing import Any

from ..errors import RankzeroError

STEP_MAX = 2**53 - 1


def step_options(steps: Any, samples: Any) -> list[str]:
    """Raises RankzeroError USAGE."""
    options = []
    if steps is not None:
        options.append(_range_option(steps))
    if samples is not None:
        count = _whole(samples)
        if not count:
            raise RankzeroError("USAGE", "samples is %r" % (samples,), "Pass a whole number of at least 1.")
        options.append("--samples=%d" % count)
    return options


def _range_option(steps: Any) -> str:
    if isinstance(steps, (tuple, list)) and len(steps) == 2:
        first = 0 if steps[0] is None else _whole(steps[0])
        last = STEP_MAX if steps[1] is None or steps[1] == float("inf") else _whole(steps[1])
        if first is not None and last is not None and first <= last:
            return "--steps=%d:%d" % (first, last)
    raise RankzeroError(
        "USAGE",
        "steps is %r" % (steps,),
        "Pass (first, last) with whole numbers and 0 <= first <= last; None leaves an end open.",
    )


def _whole(value: Any) -> int | None:
    """Also accepts NumPy integers and floats such as 1e4. None if the value is invalid."""
    try:
        number = int(value)
    except (TypeError, ValueError, OverflowError):
        return None
    return number if number == value and not isinstance(value, bool) and 0 <= number <= STEP_MAX else None
