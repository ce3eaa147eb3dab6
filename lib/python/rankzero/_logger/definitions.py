"""Checks the arguments of `define()`."""

from typing import Any

from .._base.values import is_name
from ..types import MERGES, REDUCES
from .summary import BESTS


def definition_of(
    metric: Any, *, reduce: Any, best: Any, over: Any, merge: Any, step_metric: Any, rate: Any
) -> dict[str, Any] | None:
    """The body of the `define` record, or None if an argument is invalid."""
    if not is_name(metric) or not (step_metric is None or is_name(step_metric)) or not isinstance(rate, bool):
        return None
    if rate:
        reduce, merge = reduce or "sum", merge or "sum"
    # A call that sets only best, merge or step_metric keeps the reduction.
    reduce = reduce or (None if (best or merge or step_metric) and over is None else "mean")
    if reduce not in (None, *REDUCES) or best not in (None, *BESTS) or merge not in (None, *MERGES):
        return None
    if over is not None:
        from .._rank.mesh import over_of

        over = over_of(over)
        if over is None:
            return None
    fields = {"reduce": reduce, "best": best, "merge": merge, "stepMetric": step_metric, "over": over}
    given = {name: value for name, value in fields.items() if value is not None}
    return {"metric": metric, **given, **({"rate": True} if rate else {})}
