"""Hugging Face transformers and TRL: `Trainer(callbacks=[RankzeroCallback()])`.

In: events of a Trainer, on all ranks. Out: one run per training. What the trainer has reduced over ranks,
such as the loss, is logged once; the time of a step, by every rank.
"""

import sys
from collections.abc import Callable, Mapping
from functools import partial
from itertools import chain, count
from time import perf_counter
from typing import Any
from weakref import WeakKeyDictionary, ref

from transformers import TrainerCallback

from ._base.messages import say_once
from ._logger import start, trainings
from ._logger.checkpoints import TrainerCheckpoints, restored_by_trainer
from ._logger.deferred_run import DeferredRun
from ._logger.standby import StandbyRun
from .types import Run

__all__ = ["RankzeroCallback"]

LAST = ("train_runtime", "train_samples_per_second", "train_steps_per_second", "total_flos", "train_loss")
"""Of the whole training: facts, and no curves."""

_evaluated: "WeakKeyDictionary[Run, set[tuple[str, int]]]" = WeakKeyDictionary()
"""The names and steps of each run's evaluations."""


class RankzeroCallback(TrainerCallback):  # type: ignore[misc]
    """A callback for Transformers and TRL: `Trainer(callbacks=[RankzeroCallback()])`.

    Values that the trainer has already reduced, such as the loss, are logged once; every rank logs its step
    time. The run's name defaults to `run_name` of the training arguments. Checkpoints include
    `state_dict()`, and `train(resume_from_checkpoint=...)` rewinds the run to it. Each further
    training from scratch, such as a trial of `hyperparameter_search()`, gets a new run.

    Args:
        save_and_stop: Call `should_stop()` between steps. If it is true, save a checkpoint and return
            from `train()`. Every rank needs the callback.
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    _save_and_stop = False
    _is_stopping = False
    _is_saved = False
    """The step of the stop has its checkpoint."""
    _has_raised_limit = False
    _epoch_step: int | None = None
    """The last step with a `train/epoch`. The trainer repeats the epoch in every log of a step."""

    def __init__(self, *, save_and_stop: bool = False, **init: Any) -> None:
        self._save_and_stop = save_and_stop
        self._init = init
        self._run: Run | None = None
        self._begun = 0.0
        self._checkpoints: TrainerCheckpoints | None = None
        self._is_training = False
        self._model: Callable[[], Any] = _nothing
        self._early: DeferredRun | None = None
        """Takes the evaluations that may precede a training, while the open run holds another."""
        self._early_model: Callable[[], Any] = _nothing
        self._search: Callable[[], Any] = _nothing
        self._search_start: Mapping[str, str] | None = None
        """The state before the first step of the search for a batch size."""

    def __getstate__(self) -> dict[str, Any]:
        weak = dict.fromkeys(("_model", "_early_model", "_search"), _nothing)
        return {**vars(self), **weak, "_early": None}

    def on_train_begin(self, args: Any, state: Any, control: Any, model: Any = None, **_: Any) -> None:
        self._end_stop(args)  # The last training may have ended with an exception.
        search = _batch_size_search() if getattr(args, "auto_find_batch_size", False) else None
        run = self._run
        if run is None or search is None or search is not self._search():
            restored = restored_by_trainer(state)
            begin = partial(trainings.begin, self._options(args, state), state.global_step > 0, restored)
            early = self._early_for(model)
            run = self._run = begin() if early is None else early.settle(begin)
            self._search, self._search_start = _weak(search), None
        elif self._search_start is not None:
            run.load_state_dict(self._search_start)
        self._checkpoints = TrainerCheckpoints(run, state, counts_steps=True)
        self._is_training, self._model, self._epoch_step = True, _weak(model), None
        if state.is_world_process_zero:
            run.params({**_settings(args, model), **(getattr(state, "trial_params", None) or {})})

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._is_training = False
        self._end_stop(args)

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if self._checkpoints is not None:
            self._checkpoints.begin_step()
        self._begun = perf_counter()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        run = self._run or trainings.join(self._options(args, None))
        if self._search_start is None and self._search() is not None:
            self._search_start = run.state_dict()
        run.log({"time/step": perf_counter() - self._begun}, step=state.global_step)
        # After its last step, the training is complete and must not count as stopped.
        if self._save_and_stop and state.global_step < state.max_steps and run.should_stop():
            control.should_save = control.should_training_stop = True
            self._is_stopping, self._is_saved = True, False

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._is_saved = True

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        # Under save_strategy="best", an evaluation without a better score cancels the save of its step.
        # The trainer also ends an interrupted epoch, which is the last opportunity to save.
        if self._is_stopping and not self._is_saved:
            control.should_save, control.should_evaluate = True, False

    def _keep_last_checkpoint(self, args: Any) -> None:
        """With a limit of 1, the trainer deletes all checkpoints but the best after its final log.

        Raising the limit any earlier would change the rotation, and the arguments in the checkpoint.
        """
        if args.save_total_limit == 1:
            args.save_total_limit, self._has_raised_limit = 2, True

    def _end_stop(self, args: Any) -> None:
        if self._has_raised_limit and args.save_total_limit == 2:
            args.save_total_limit = 1
        self._is_stopping = self._has_raised_limit = False

    def on_log(
        self, args: Any, state: Any, control: Any, logs: Mapping[str, Any] | None = None, **more: Any
    ) -> None:
        if self._is_stopping and logs and "train_runtime" in logs:
            self._keep_last_checkpoint(args)
        if not state.is_world_process_zero or not logs:
            return
        run = self._run_for(args, more.get("model"))
        for name in LAST:
            if name in logs:
                run.other(name, logs[name])
        values = {_as_others(name): value for name, value in logs.items() if _is_curve(name, value)}
        if values and self._is_training and "epoch" in logs and self._epoch_step != state.global_step:
            values["train/epoch"], self._epoch_step = logs["epoch"], state.global_step
        strategy = getattr(args, "eval_strategy", None) or getattr(args, "evaluation_strategy", "no")
        log = partial(_log, values, state.global_step, not self._is_training, strategy != "no")
        if isinstance(run, DeferredRun):
            return run.later(log)
        log(run)
        if self._checkpoints is not None:
            self._checkpoints.extend()

    def _run_for(self, args: Any, model: Any) -> Run:
        run = self._run
        if run is not None and (self._is_training or model is self._model() or run is not start.current()):
            return run
        run = self._early_for(model) or trainings.defer(self._options(args, None))
        if isinstance(run, DeferredRun):
            self._early, self._early_model = run, _weak(model)
        return run

    def _early_for(self, model: Any) -> DeferredRun | None:
        """A reused callback may have evaluated another model, which then was the trained one."""
        if self._early is not None and self._run is not None and self._early_model() is not model:
            self._early.settle()
        return self._early if self._early is not None and self._early.is_open else None

    def _options(self, args: Any, state: Any) -> dict[str, Any]:
        name = getattr(state, "trial_name", None) or getattr(args, "run_name", None)
        return {"name": name, **self._init}


def _nothing() -> None:
    return None


def _weak(value: Any) -> Callable[[], Any]:
    return _nothing if value is None else ref(value)


def _settings(args: Any, model: Any) -> dict[str, Any]:
    """`to_sanitized_dict()` adds the batch sizes, but turns `None`, lists and dicts into text."""
    settings = {**args.to_sanitized_dict(), **args.to_dict()}
    try:
        config = getattr(model, "config", None)
        if config is not None:
            settings["model_config"] = config.to_dict() if hasattr(config, "to_dict") else config
    except Exception as error:
        say_once("transformers", "model_config", "it cannot be read (%r), so it is not recorded" % error)
    return settings


def _batch_size_search() -> Any:
    """What calls `on_train_begin` again after each out-of-memory error. Each `train()` has its own."""
    frame: Any = sys._getframe()
    while frame is not None and "inner_training_loop" not in frame.f_code.co_varnames:
        frame = frame.f_back
    return None if frame is None else frame.f_locals.get("inner_training_loop")


def _log(values: dict[str, Any], step: int, is_outside_training: bool, validates: bool, run: Run) -> None:
    """An evaluation outside the training loop gets other names where it would replace a value."""
    known = _evaluated.setdefault(run, set())
    if isinstance(run, StandbyRun):
        known.update(_evaluated.get(run.parent, ()))
    names = [name for name in values if is_outside_training or not name.startswith("train/")]
    prefixes = chain(("", "final/"), ("final-%d/" % nth for nth in count(2)))
    # An earlier job may have validated this step.
    if validates and 0 < step <= (run.last_step or 0):
        known.update((name, step) for name in names if name.startswith("eval/"))
    free = (one for one in prefixes if all((one + name, step) not in known for name in names))
    prefix = next(free) if is_outside_training else ""
    if prefix and not isinstance(run, StandbyRun):
        why = "step %d has a value already, so this evaluation is logged as %s" % (step, prefix + names[0])
        say_once("transformers", names[0], why)
    known.update((prefix + name, step) for name in names)
    run.log({prefix + name: value for name, value in values.items()}, step=step)


def _is_curve(name: str, value: Any) -> bool:
    return isinstance(value, (int, float)) and name not in LAST and name != "epoch"


def _as_others(name: str) -> str:
    """`eval_loss` is `eval/loss` with every other tracker of transformers, and `loss` is `train/loss`."""
    for part in ("eval", "test"):
        if name.startswith(part + "_"):
            return "%s/%s" % (part, name[len(part) + 1 :])
    return "train/%s" % name
