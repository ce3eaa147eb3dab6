"""The unusual arguments of log(), which only its slow path reads."""

from collections.abc import Mapping, Sequence
from typing import Any

from .arguments import LOG_TAKES, sort_out
from .recorder import Recorder


def bind(
    recorder: Recorder, values: Any, more: Sequence[Any], step: Any, weight: Any, odd: Mapping[str, Any]
) -> tuple[Any, Any, Any]:
    """Returns values, step and weight of a call with unusual or surplus arguments."""
    named = dict(odd)
    if values is None:
        values = named.pop("values", None)
    named.update({name: each for name, each in (("step", step), ("weight", weight)) if each is not None})
    taken, unknown = sort_out(LOG_TAKES, [values, *more], named)
    if unknown:
        recorder.misused("log", LOG_TAKES, unknown)
    return taken["values"], taken.get("step"), taken.get("weight")


def weight_of(recorder: Recorder, weight: Any, number: float | None, cause: str) -> float:
    """Takes the result of reading `weight`. An invalid weight warns, and counts as 1."""
    if number is not None and 0 <= number < float("inf"):
        return abs(float(number))
    recorder.refusals.note("partial weight" if cause == "partial" else "weight", weight)
    return 1.0
