"""Saves a run's state in the checkpoints of Transformers and Lightning, and rewinds the run on a resume.

Our own integrations use it, and so do the frameworks' integrations of a tracker under `--take`.
"""

from collections.abc import Callable, Mapping
from typing import Any

from ..types import Run
from .resuming import begin_training
from .run_state import KEY

State = Mapping[str, str]


class _StateOnSave(str):
    """Becomes the run's state when `TrainerState` is copied to be saved.

    No event comes before a save, and any callback can ask for one. Anywhere else, this is an empty string.
    """

    take: Callable[[], str]

    def __deepcopy__(self, _: Any) -> str:
        return self.take()

    def __reduce_ex__(self, _: Any) -> Any:
        return str, ()


def restored_by_trainer(state: Any) -> State | None:
    """The run's state in a `TrainerState` that was loaded from a checkpoint."""
    stored = getattr(state, "stateful_callbacks", {}).get(KEY) if state.global_step > 0 else None
    # Another callback may have begun before the caller.
    text = getattr(stored, "restored", stored)
    return {KEY: text} if text else None


class TrainerCheckpoints:
    """For one training of a Transformers `Trainer`, from `on_train_begin` on."""

    def __init__(self, run: Run, state: Any, counts_steps: bool) -> None:
        """`counts_steps`: the run's steps are the trainer's, so a checkpoint without a state rewinds too."""
        self._run = run
        self._saved: State | None = None
        """The state that was saved since the last step began."""
        restored = restored_by_trainer(state)
        # A checkpoint of a finished training abandons nothing: later steps belong to the next stage.
        if state.global_step < state.max_steps:
            begin_training(run, state.global_step if counts_steps else None, restored)
        getattr(state, "stateful_callbacks", {})[KEY] = on_save = _StateOnSave()
        vars(on_save).update(take=self._take, restored=restored and restored[KEY])

    def begin_step(self) -> None:
        self.extend()
        self._saved = None

    def extend(self) -> None:
        """The trainer logs the end of an epoch after it has saved the epoch's last step."""
        if self._saved is not None:
            self._run._extend_state(self._saved)

    def _take(self) -> str:
        self._saved = self._saved or self._run.state_dict()
        self.extend()
        return self._saved[KEY]


class LightningCheckpoints:
    """The hooks of a Lightning `Callback`. A logger adds it, because a logger has no such hooks."""

    def __init__(self) -> None:
        self.loaded: State | None = None
        self._saved: list[State] = []
        """Since the last training batch began."""

    def run(self) -> Run | None:
        """None on a rank that does not log."""
        raise NotImplementedError

    def join(self, trainer: Any) -> None:
        self._saved = []
        # Most strategies have restored the checkpoint by now. The others call `on_load_checkpoint` later.
        restored = getattr(getattr(trainer, "_checkpoint_connector", None), "_loaded_checkpoint", None)
        self.on_load_checkpoint(trainer, None, restored or {})
        if self not in trainer.callbacks:
            trainer.callbacks.insert(0, self)

    def on_load_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: Mapping[str, Any]) -> None:
        self.loaded = {KEY: checkpoint[KEY]} if KEY in checkpoint else None

    def on_save_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: dict[str, Any]) -> None:
        run = self.run()
        if run is not None:
            self._saved.append(run.state_dict())
            checkpoint.update(self._saved[-1])

    def extend(self) -> None:
        """Lightning logs the values of a step, a validation or an epoch only after it has saved."""
        run = self.run() if self._saved else None
        if run is not None:
            for state in self._saved:
                run._extend_state(state)

    def on_train_batch_start(self, *_: Any, **__: Any) -> None:
        if self._saved:
            self.extend()
            self._saved = []
