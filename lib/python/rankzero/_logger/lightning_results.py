"""Reads how Lightning's `self.log()` was called. A logger receives only names and numbers.

This module has all access to the private fields that hold those arguments. Its functions raise if a field is
missing. They never call Lightning's `compute()` or its `metrics` properties, which can start a collective.
"""

import sys
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

CONNECTORS = tuple(
    package + ".trainer.connectors.logger_connector.logger_connector"
    for package in ("lightning.pytorch", "pytorch_lightning")
)


class Reduction(NamedTuple):
    """How the ranks' values of one metric give the result of `sync_dist=True`."""

    reduce: str
    weight: float | None = None


def logging_call() -> tuple[Any, Mapping[str, Any]] | None:
    """The trainer that is passing `self.log()` values to its loggers, and those values.

    None if the caller is the script, a callback such as `LearningRateMonitor`, or Fabric.
    """
    frame: Any = sys._getframe()
    while frame is not None:
        if frame.f_globals.get("__name__") in CONNECTORS:
            return frame.f_locals["self"].trainer, frame.f_locals["scalar_metrics"]
        frame = frame.f_back
    if not any(name in sys.modules for name in CONNECTORS):
        raise LookupError("no logger connector")
    return None


def reductions_of(
    trainer: Any, sent: Mapping[str, Any], received: Mapping[str, Any], rank: int
) -> dict[str, Reduction]:
    """The reduction of each value in `received` that comes from `self.log()`.

    Args:
        trainer: The trainer of `logging_call()`.
        sent: The values of `logging_call()`.
        received: The values that reached the logger. A subclass may have renamed or converted them.
        rank: The rank of this process in the run.
    """
    results = trainer._results
    on_step = trainer._logger_connector._first_loop_iter is not None
    by_name: dict[str, Any] = {}
    # If two results have one name, Lightning logs the later one, and prefers one from outside a dataloader.
    for result in sorted(results.values(), key=lambda one: one.meta.dataloader_idx is None):
        meta = result.meta
        if on_step:
            is_logged = meta.on_step and meta.dataloader_idx == results.dataloader_idx
        else:
            is_logged = meta.on_epoch
        if is_logged and meta.logger and not result.has_reset:
            by_name[results._forked_name(result, on_step)[1]] = result
    # Each float is a new object from `Tensor.item()`, so its identity survives a renaming, such as a prefix.
    sent_names = {id(value): name for name, value in sent.items() if isinstance(value, float)}
    reductions = {}
    for name, value in received.items():
        result = by_name.get(sent_names.get(id(value), name))
        if result is not None:
            reductions[name] = _reduction_of(result, on_step, rank)
    return reductions


def _reduction_of(result: Any, on_step: bool, rank: int) -> Reduction:
    meta = result.meta
    if meta.sync.rank_zero_only:
        # The lowest rank's declaration applies, so a metric that rank 0 never logs shows the others' mean.
        return Reduction("rank0" if rank == 0 else "mean")
    if _is_synchronized(result):
        return Reduction("mean")
    if meta.is_mean_reduction:
        # Lightning weights only epoch values. It has just read them, so the device has computed the count.
        weight = 1 if on_step else float(result.cumulated_batch_size)
        return Reduction("mean", weight if weight >= 0 and weight != 1 else None)
    flags = {"sum": meta.is_sum_reduction, "min": meta.is_min_reduction, "max": meta.is_max_reduction}
    for reduce, is_chosen in flags.items():
        if is_chosen:
            return Reduction(reduce)
    raise LookupError("unknown reduce_fx %r" % meta.reduce_fx)


def _is_synchronized(result: Any) -> bool:
    """A torchmetrics object synchronizes itself. `rank_zero_only=True` cancels `sync_dist=True`."""
    return not result.is_tensor or (result.meta.sync.should and not result.meta.sync.rank_zero_only)


def unsynchronized_monitors(trainer: Any) -> Iterator[tuple[str, str]]:
    """The metrics of the running loop that are monitored but not synchronized, each with what monitors it."""
    plateaus = [one for one in trainer.lr_scheduler_configs if one.reduce_on_plateau]
    consumers = [(getattr(callback, "monitor", None), callback) for callback in trainer.callbacks]
    consumers += [(one.monitor, one.scheduler) for one in plateaus]
    monitors = {name: type(consumer).__name__ for name, consumer in consumers if isinstance(name, str)}
    results = trainer._results
    if not monitors or results is None:
        return
    for result in results.values():
        if _is_synchronized(result):
            continue
        name, step_name = results._forked_name(result, True)
        for alias in (name, step_name, results._forked_name(result, False)[1]):
            if alias in monitors:
                yield name, monitors[alias]
                break
