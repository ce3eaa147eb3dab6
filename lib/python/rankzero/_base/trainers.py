"""Finds the step that a trainer shows to its user, whichever tracker the trainer reports to."""

import sys
from collections.abc import Callable
from typing import Any
from weakref import ref

from .interrupts import raise_if_foreign

LIGHTNING = ("lightning.pytorch.trainer.trainer", "pytorch_lightning.trainer.trainer")
TRANSFORMERS = "transformers.trainer"


def lightning_step(trainer: Any) -> int:
    """Lightning logs by this count. `global_step` counts each optimizer of a batch."""
    return int(getattr(trainer.fit_loop.epoch_loop, "_batches_that_stepped", trainer.global_step))


class TrainerStep:
    def __init__(self, trainer: Any, read: Callable[[Any], int], first: int) -> None:
        """`first`: the step at which the trainer logs the values of its first optimizer step."""
        self._trainer, self._read = ref(trainer), read
        self.first = first

    def completed(self) -> int | None:
        """The steps before the one in progress, also of earlier jobs. None if the trainer is gone."""
        try:
            return self._read(self._trainer())
        except (AttributeError, TypeError) as error:
            raise_if_foreign(error)
            return None

    def logged_at(self) -> int | None:
        """The step at which the trainer logs the values of the step in progress."""
        completed = self.completed()
        return None if completed is None else completed + self.first


def find_trainer() -> TrainerStep | None:
    """The trainer that is running in this thread, if any. Call it once per optimizer."""
    frame: Any = sys._getframe()
    while frame is not None:
        # Reading `f_locals` keeps a frame's tensors alive, so only the outermost methods are looked at.
        where = (frame.f_globals.get("__name__"), frame.f_code.co_name)
        if where == (TRANSFORMERS, "train"):
            return TrainerStep(frame.f_locals["self"], lambda trainer: int(trainer.state.global_step), 1)
        if where[0] in LIGHTNING and where[1] == "_fit_impl":
            return TrainerStep(frame.f_locals["self"], lightning_step, 0)
        frame = frame.f_back
    return None
