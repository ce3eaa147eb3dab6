"""Wraps Lightning's trainer and its logger connector, which run on every rank."""

import itertools
import sys
from collections.abc import Collection, Mapping
from functools import partial
from typing import Any

from ..._base.interrupts import raise_if_foreign
from ..._base.messages import say_once
from ..._base.patches import replace
from ..._logger.lightning_results import reductions_of
from .channel import Channel
from .current import current
from .follower import Follower, Values
from .leader import Leader

LOGGERS = {"wandb": "WandbLogger", "comet": "CometLogger", "tensorboard": "TensorBoardLogger"}
FAILED = (
    "cannot record it from every rank (%s: %s), so rows may have only rank 0's values. "
    "Pass sync_dist=True, or use RankzeroLogger"
)

_numbers = itertools.count()
_sides: dict[int, Leader | Follower] = {}
"""By the identity of a running trainer."""


def install(trackers: Collection[str], module: Any) -> None:
    """take/sitecustomize.py calls it with the module of `Trainer`, and the trackers of `--take`."""
    trainer_class, connector = module.Trainer, module._LoggerConnector
    run_stage, log_metrics = trainer_class._run_stage, connector.log_metrics
    loggers = {LOGGERS[name] for name in trackers if name in LOGGERS}

    def run_with_ranks(trainer: Any, /, *args: Any, **kwargs: Any) -> Any:
        _guarded(_begin, trainer, loggers)
        has_failed = True
        try:
            result = run_stage(trainer, *args, **kwargs)
            has_failed = False
            return result
        finally:
            side = _sides.pop(id(trainer), None)
            if side is not None:
                _guarded(side.finish, has_failed)

    def log_with_ranks(self: Any, metrics: Any, step: Any = None, *args: Any, **kwargs: Any) -> Any:
        side = _sides.get(id(self.trainer))
        # A callback may call the connector with values of its own.
        if side is None or not metrics or sys._getframe(1).f_globals is not log_metrics.__globals__:
            return log_metrics(self, metrics, step, *args, **kwargs)
        side.begin_call()
        try:
            result = log_metrics(self, metrics, step, *args, **kwargs)
        finally:
            current.log = None
        _guarded(_end_call, side, self.trainer, metrics, step)
        return result

    replace(trainer_class, "_run_stage", run_with_ranks)
    replace(connector, "log_metrics", log_with_ranks)


def _begin(trainer: Any, loggers: set[str]) -> None:
    distributed: Any = sys.modules.get("torch.distributed")
    if trainer.world_size == 1 or not (distributed.is_available() and distributed.is_initialized()):
        return
    number = next(_numbers)
    if not any(kind.__name__ in loggers for one in trainer.loggers for kind in type(one).__mro__):
        return
    channel = Channel(distributed.distributed_c10d._get_default_store(), number, trainer.world_size)
    place = (trainer.global_rank, trainer.world_size, trainer.local_rank)
    _sides[id(trainer)] = Leader(channel) if trainer.is_global_zero else Follower(channel, place, _report)


def _end_call(side: Leader | Follower, trainer: Any, metrics: Mapping[str, Any], step: Any) -> None:
    # Ranks may have unequal numbers of evaluation batches, so counting the calls would not do.
    is_step = trainer._logger_connector._first_loop_iter is not None
    key = "%s %s %s %s %s" % (trainer.state.stage, trainer.current_epoch, trainer.global_step, is_step, step)
    side.end_call(key, partial(_values_of, trainer, metrics, step))


def _values_of(trainer: Any, metrics: Mapping[str, Any], step: Any) -> Values:
    """Lightning has just read these tensors, so nothing waits for a device."""
    reductions = reductions_of(trainer, {}, metrics, trainer.global_rank)
    if step is None:
        reductions.pop("step", None)  # Lightning takes it for the step.
    return {name: (float(metrics[name]), reduction) for name, reduction in reductions.items()}


def _guarded(call: Any, *args: Any) -> None:
    try:
        call(*args)
    except Exception as error:
        raise_if_foreign(error)
        _report(error)


def _report(error: Exception) -> None:
    say_once("lightning", "self.log()", FAILED % (type(error).__name__, error))
