"""Hugging Face transformers and TRL: `Trainer(callbacks=[RankzeroCallback()])`.

In: events of a Trainer, on all ranks. Out: one run per training. What the trainer has reduced over ranks,
such as the loss, is logged once; the time of a step, by every rank.
"""

from time import perf_counter
from typing import Any, Callable, Dict, Mapping, Optional, cast

from transformers import TrainerCallback

from ._logger import run_state, start, trainings
from ._logger.resuming import begin_training
from .types import Run

__all__ = ["RankzeroCallback"]

LAST = ("train_runtime", "train_samples_per_second", "train_steps_per_second", "total_flos", "train_loss")
"""Of the whole training: facts, and no curves."""


class _StateOnSave(str):
    """Becomes the run's state when `TrainerState` is copied to be saved.

    No event comes before a save, and any callback can ask for one. Anywhere else, this is an empty string.
    """

    take: Callable[[], str]

    def __deepcopy__(self, _: Any) -> str:
        return self.take()

    def __reduce_ex__(self, _: Any) -> Any:
        return str, ()


class RankzeroCallback(TrainerCallback):  # type: ignore[misc]
    """A callback for Transformers and TRL: `Trainer(callbacks=[RankzeroCallback()])`.

    Values that the trainer has already reduced, such as the loss, are logged once; every rank logs its step
    time. The run's name defaults to `run_name` of the training arguments. Checkpoints include
    `state_dict()`, and `train(resume_from_checkpoint=...)` rewinds the run to it. Each further
    training from scratch, such as a trial of `hyperparameter_search()`, gets a new run.

    Args:
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def __init__(self, **init: Any) -> None:
        self._init = init
        self._run: Optional[Run] = None
        self._begun = 0.0
        self._saved: Optional[Mapping[str, str]] = None
        """The state that was saved since the last step began."""

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        stored = getattr(state, "stateful_callbacks", {})
        text = stored.get(run_state.KEY) if state.global_step > 0 else None
        restored = {run_state.KEY: text} if text else None
        continues = state.global_step > 0 and trainings.may_be_of(start.current(), restored)
        run = self._run = trainings.begin(self._options(args, state), continues)
        # A checkpoint of a finished training abandons nothing: later steps belong to the next stage.
        if state.global_step < state.max_steps:
            begin_training(run, state.global_step, restored)
        self._saved = None
        stored[run_state.KEY] = on_save = _StateOnSave()
        on_save.take = self._take_state
        if state.is_world_process_zero:
            run.params({**args.to_sanitized_dict(), **(getattr(state, "trial_params", None) or {})})

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._extend_state()
        self._saved = None
        self._begun = perf_counter()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._open(args).log({"time/step": perf_counter() - self._begun}, step=state.global_step)

    def on_log(
        self, args: Any, state: Any, control: Any, logs: Optional[Mapping[str, Any]] = None, **_: Any
    ) -> None:
        if not state.is_world_process_zero or not logs:
            return
        run = self._open(args)
        for name in LAST:
            if name in logs:
                run.other(name, logs[name])
        values = {_as_others(name): value for name, value in logs.items() if _is_curve(name, value)}
        run.log(values, step=state.global_step)
        self._extend_state()

    def _take_state(self) -> str:
        self._saved = self._saved or cast(Run, self._run).state_dict()
        self._extend_state()
        return self._saved[run_state.KEY]

    def _extend_state(self) -> None:
        """The trainer logs the end of an epoch after it has saved the epoch's last step."""
        if self._saved is not None:
            cast(Run, self._run)._extend_state(self._saved)

    def _open(self, args: Any) -> Run:
        """By now the rank is known."""
        if self._run is None:
            self._run = trainings.join(self._options(args, None))
        return self._run

    def _options(self, args: Any, state: Any) -> Dict[str, Any]:
        name = getattr(state, "trial_name", None) or getattr(args, "run_name", None)
        return {"name": name, **self._init}


def _is_curve(name: str, value: Any) -> bool:
    return isinstance(value, (int, float)) and name not in LAST and name != "epoch"


def _as_others(name: str) -> str:
    """`eval_loss` is `eval/loss` with every other tracker of transformers, and `loss` is `train/loss`."""
    for part in ("eval", "test"):
        if name.startswith(part + "_"):
            return "%s/%s" % (part, name[len(part) + 1 :])
    return "train/%s" % name
