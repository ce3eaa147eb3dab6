"""Makes a tracker's integrations in training frameworks rewind after a resume, under `--take`."""

import json
import os
from collections.abc import Callable
from contextlib import suppress
from functools import partial, wraps
from importlib import import_module
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, ref

from .._base.interrupts import is_foreign
from .._logger.checkpoints import LightningCheckpoints, TrainerCheckpoints
from .._logger.resuming import begin_training
from ..types import Run
from .shims import say_once

STATE_FILE = "rankzero_state.json"


class Tracker(NamedTuple):
    name: str
    """In the names of the frameworks' modules and classes: `wandb` has `WandbLogger` and `WandbCallback`."""
    run: Callable[[], Run | None]
    """The run that it logs to in this process."""
    counts_steps: bool
    """The integrations pass the trainer's step as the step."""
    resumed: Callable[[], None] = lambda: None
    """Called when a training begins at a checkpoint."""


def hook(tracker: Tracker, module: Any) -> None:
    """take/sitecustomize.py calls it with each module of a framework that integrates the tracker."""
    hooks = {"transformers": _hook_trainer, "accelerate": _hook_accelerate}
    hooks.get(module.__name__.partition(".")[0], _hook_lightning)(tracker, module)


def _hook_accelerate(tracker: Tracker, module: Any) -> None:
    """The state gets a file of its own: a registered object would make checkpoints unloadable without it."""
    waiting: list[Any] = []

    def save(folder: Any, *_: Any, **__: Any) -> None:
        run = tracker.run()
        if run is not None and run.rank == 0:
            with open(os.path.join(folder, STATE_FILE), "w", encoding="utf-8") as file:
                json.dump(run.state_dict(), file)

    def load(folder: Any, *_: Any, **__: Any) -> None:
        with suppress(FileNotFoundError), open(os.path.join(folder, STATE_FILE), "rb") as file:
            waiting[:] = [json.load(file)]

    def rewind(*_: Any, **__: Any) -> None:
        """Only training rewinds. A script may also load its best checkpoint, to test it."""
        run = tracker.run()
        if run is not None:
            state = waiting.pop() if waiting else None
            begin_training(run, None, state)
            if state is not None:
                tracker.resumed()
                facts = getattr(run, "_step_facts", None)
                # Where no hook sees the optimizer, this backward pass is the evidence of training.
                if facts is not None and facts.awaited == "value":
                    facts.note_training()

    _after(tracker, module, "save_accelerator_state", save)
    _after(tracker, module, "load_accelerator_state", load)
    _after(tracker, module.Accelerator, "backward", rewind)


def _hook_trainer(tracker: Tracker, module: Any) -> None:
    """`module` is `transformers.integrations.integration_utils`."""
    trainings: WeakKeyDictionary[Any, TrainerCheckpoints] = WeakKeyDictionary()

    def begin(callback: Any, args: Any, state: Any, *_: Any, **__: Any) -> None:
        run = tracker.run()
        if run is not None:
            trainings[callback] = TrainerCheckpoints(run, state, tracker.counts_steps)
            if state.global_step > 0:
                tracker.resumed()

    def forward(method: Callable[[TrainerCheckpoints], None], callback: Any, *_: Any, **__: Any) -> None:
        if callback in trainings:
            method(trainings[callback])

    after = partial(_after, tracker, getattr(module, tracker.name.title() + "Callback"))
    after("on_train_begin", begin)
    after("on_step_begin", partial(forward, TrainerCheckpoints.begin_step))
    after("on_log", partial(forward, TrainerCheckpoints.extend))


def _hook_lightning(tracker: Tracker, module: Any) -> None:
    """`module` has the tracker's logger, in `lightning.pytorch` or `pytorch_lightning`."""
    base: Any = import_module(module.__name__.split(".loggers.")[0] + ".callbacks.callback").Callback
    callbacks: WeakKeyDictionary[Any, LightningCheckpoints] = WeakKeyDictionary()

    class RankzeroCheckpoints(LightningCheckpoints, base):  # type: ignore[misc]
        def __init__(self, logger: Any) -> None:
            super().__init__()
            self._logger = ref(logger)

        def run(self) -> Run | None:
            return tracker.run()

        def on_train_start(self, trainer: Any, pl_module: Any) -> None:
            # Older versions start the tracker's run only on this access.
            getattr(self._logger(), "experiment", None)
            run = self.run()
            if run is not None:
                begin_training(run, None, self.loaded)
                if self.loaded is not None:
                    tracker.resumed()

        def __reduce__(self) -> Any:
            return base, ()  # The logger adds a new one in the process that unpickles the trainer.

    def join(logger: Any, model: Any = None, *_: Any, **__: Any) -> None:
        trainer = getattr(model, "_trainer", None)
        if trainer is not None:
            callbacks.setdefault(logger, RankzeroCheckpoints(logger)).join(trainer)

    def extend(logger: Any, *_: Any, **__: Any) -> None:
        if logger in callbacks:
            callbacks[logger].extend()

    after = partial(_after, tracker, getattr(module, tracker.name.title() + "Logger"))
    after("log_graph", join)
    after("log_metrics", extend)


def _after(tracker: Tracker, owner: Any, name: str, then: Callable[..., None]) -> None:
    original = getattr(owner, name)

    @wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        try:
            then(*args, **kwargs)
        except Exception as error:
            if is_foreign(error):
                raise
            why = "a resume may keep abandoned steps (%s: %s)" % (type(error).__name__, error)
            say_once(tracker.name, owner.__name__, why)
        return result

    setattr(owner, name, method)
