"""Logs Lightning's values so that their rows equal the results of `sync_dist=True`, without a collective.

Each rank stores its own value, with its batch size as the weight and `reduce_fx` as the default reduction.
Only rank 0 prints warnings, so that a job gets each of them once.
"""

from collections.abc import Mapping
from typing import Any
from weakref import WeakKeyDictionary

from .._base.interrupts import raise_if_foreign
from .._base.messages import say_once
from ..types import Run, SilentRun
from .lightning_results import Reduction, logging_call, reductions_of, unsynchronized_monitors

MONITORED = (
    "%s monitors this metric, but it is not synchronized, so each rank decides by its own value instead of "
    "the charted one. Log it with sync_dist=True and without rank_zero_only"
)
SUMMED = (
    "by default, the ranks' values of an unsynchronized sum such as %r are added up, as with sync_dist=True. "
    "If the script has already summed a value over ranks, pass rank_zero_only=True to self.log(), or call "
    "rankzero.run.define(NAME, reduce='mean')"
)
CHANGED = (
    "this metric is logged with different reduce_fx, sync_dist or rank_zero_only arguments, but all its rows "
    "keep the first reduction, %s. Log each variant under its own name"
)
UNREADABLE = (
    "cannot read its arguments in this version of Lightning (%s: %s), so rows may show the plain mean of the "
    "ranks, and monitored metrics may go unchecked. Pass sync_dist=True, or upgrade rankzero"
)

_declared: "WeakKeyDictionary[Run, dict[str, str]]" = WeakKeyDictionary()
"""The default reductions that this process has declared in each run."""


def log_merged(run: Run, metrics: Mapping[str, Any], step: int | None) -> None:
    """Logs the arguments of a logger's `log_metrics()`."""
    log_reduced(run, metrics, step, read_reductions(run, metrics))


def log_reduced(
    run: Run, metrics: Mapping[str, Any], step: int | None, reductions: Mapping[str, Reduction]
) -> None:
    """Logs values, some of which have a reduction."""
    if not reductions:
        return run.log(dict(metrics), step=step)
    by_weight: dict[float | None, dict[str, Any]] = {}
    for name, value in metrics.items():
        reduction = reductions.get(name)
        if reduction is not None:
            _declare(run, name, reduction.reduce)
        by_weight.setdefault(None if reduction is None else reduction.weight, {})[name] = value
    for weight, values in by_weight.items():
        run.log(values, step=step, weight=weight)


def check_monitors(run: Run, trainer: Any) -> None:
    """Warns about each metric that a callback or a scheduler monitors, unless it is synchronized."""
    try:
        if _prints_warnings(run) and trainer.world_size > 1 and trainer.state.fn == "fit":
            for name, consumer in unsynchronized_monitors(trainer):
                say_once("lightning", "self.log(%r)" % name, MONITORED % consumer)
    except Exception as error:
        _warn_unreadable(run, error)


def read_reductions(run: Run, metrics: Mapping[str, Any]) -> dict[str, Reduction]:
    """The reductions of the values that come from `self.log()`. Call it within a logger's `log_metrics()`."""
    try:
        call = logging_call()
        # The run's world size is 1 if the script opened it before Lightning started the other ranks.
        if call is None or call[0].world_size == 1:
            return {}
        trainer, sent = call
        check_monitors(run, trainer)
        return reductions_of(trainer, sent, metrics, run.rank)
    except Exception as error:
        _warn_unreadable(run, error)
        return {}


def _declare(run: Run, name: str, reduce: str) -> None:
    declared = _declared.setdefault(run, {})
    if name not in declared:
        # A mean is declared too, because an earlier launch may have declared another reduction.
        declared[name] = reduce
        run._declare(name, defaultReduce=reduce)
        if reduce == "sum" and _prints_warnings(run):
            say_once("lightning", "reduce_fx='sum'", SUMMED % name)
    elif declared[name] != reduce and _prints_warnings(run):
        say_once("lightning", "metric %r" % name, CHANGED % declared[name])


def _prints_warnings(run: Run) -> bool:
    return run.rank == 0 and not isinstance(run, SilentRun)


def _warn_unreadable(run: Run, error: Exception) -> None:
    raise_if_foreign(error)
    if _prints_warnings(run):
        say_once("lightning", "self.log()", UNREADABLE % (type(error).__name__, error))
