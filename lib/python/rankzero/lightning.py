"""Lightning: `Trainer(logger=RankzeroLogger(project='digits'))`. Every rank logs what it has.

In: what modules say by `self.log`, on all ranks; without `sync_dist` too, since rows are merged over ranks.
Out: one run per training. It begins when the trainer first asks for it, since Lightning starts the other
ranks itself, in `fit()`.
"""

import sys
from argparse import Namespace
from typing import Any, Callable, Dict, List, Mapping, Optional, Tuple, Union
from weakref import ref

try:
    from lightning.pytorch.callbacks import Callback
    from lightning.pytorch.loggers.logger import Logger
except ImportError:
    from pytorch_lightning.callbacks import Callback
    from pytorch_lightning.loggers.logger import Logger

from ._base.trainers import lightning_step
from ._logger import run_state, start, trainings
from ._logger.resuming import begin_training
from .types import Run

__all__ = ["RankzeroLogger"]


def _no_model() -> None:
    return None


def _starting_fit() -> Tuple[Any, Any]:
    """The trainer whose `fit()` is on the stack, and its checkpoint.

    Lightning asks for a logger's run, to name the checkpoint directory, before it tells the logger either.
    """
    frame: Any = sys._getframe()
    while frame is not None and frame.f_code.co_name != "_fit_impl":
        frame = frame.f_back
    return (None, None) if frame is None else (frame.f_locals.get("self"), frame.f_locals.get("ckpt_path"))


class _Checkpoints(Callback):  # type: ignore[misc]
    """Saves and loads the state of the run. The logger adds it, because a logger has no such hooks."""

    def __init__(self, logger: "RankzeroLogger") -> None:
        self._logger = logger
        self._loaded: Optional[Mapping[str, str]] = None
        self._saved: List[Mapping[str, str]] = []
        """Since the last training batch began."""

    def join(self, trainer: Any) -> None:
        self._saved = []
        # Most strategies have restored the checkpoint by now. The others call `on_load_checkpoint` later.
        restored = getattr(getattr(trainer, "_checkpoint_connector", None), "_loaded_checkpoint", None)
        self.on_load_checkpoint(trainer, None, restored or {})
        if self not in trainer.callbacks:
            trainer.callbacks.insert(0, self)

    def on_load_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: Mapping[str, Any]) -> None:
        self._loaded = {run_state.KEY: checkpoint[run_state.KEY]} if run_state.KEY in checkpoint else None

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        self._logger._choose_run(True, self._loaded)
        if self._loaded is not None:
            begin_training(self._logger.experiment, None, self._loaded)

    def on_save_checkpoint(self, trainer: Any, pl_module: Any, checkpoint: Dict[str, Any]) -> None:
        self._saved.append(self._logger.experiment.state_dict())
        checkpoint.update(self._saved[-1])

    def extend(self) -> None:
        """Lightning logs the values of a step, a validation or an epoch only after it has saved."""
        for state in self._saved:
            self._logger.experiment._extend_state(state)

    def on_train_batch_start(self, *_: Any, **__: Any) -> None:
        if self._saved:
            self.extend()
            self._saved = []


class RankzeroLogger(Logger):  # type: ignore[misc]
    """A logger for Lightning: `Trainer(logger=RankzeroLogger(project="digits"))`.

    Every rank logs its own values, so `sync_dist` is not needed. `logger.experiment` is the `Run`.
    Checkpoints include `state_dict()`, and `fit(ckpt_path=...)` rewinds the run to it. A `fit()` that starts
    from scratch gets a new run if the open one holds a training, as in cross-validation.

    Args:
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def __init__(self, **init: Any) -> None:
        super().__init__()
        self._init = init
        self._model: Callable[[], Any] = _no_model
        """From the start of a fit, validation or test until its first metrics."""
        self._checkpoints = _Checkpoints(self)
        self._run: Optional[Run] = None
        """The run of the last `fit()`."""
        self._is_fitting = False
        """The run of the present `fit()` is chosen."""
        self._is_unused = False
        """That run holds no training yet."""
        self._params: List[Dict[str, Any]] = []
        """Logged while the open run holds the training of another logger."""

    def __getstate__(self) -> Dict[str, Any]:
        return {**vars(self), "_model": _no_model, "_run": None, "_is_fitting": False}

    @property
    def experiment(self) -> Run:
        """The run of this rank."""
        if not self._is_fitting:
            trainer, checkpoint = _starting_fit()
            if trainer is not None and (checkpoint is None or not trainings.is_held(start.current())):
                self._choose_run(trainer.global_step > 0, None)
        if self._run is not None and self._run._state() == "ended":
            # Its tests must not join the training that has taken its place.
            self._run = trainings.begin(self._init) if trainings.is_held(start.current()) else None
        return self._run or trainings.join(self._init)

    def _choose_run(self, is_restored: bool, state: Optional[Mapping[str, str]]) -> None:
        if self._is_fitting:
            return
        self._is_fitting = True
        open_run = start.current()
        self._run = trainings.begin(self._init, is_restored and trainings.may_be_of(open_run, state))
        self._is_unused = not is_restored
        self._flush_params(self._run)

    def _flush_params(self, run: Run) -> None:
        while self._params:
            run.params(self._params.pop(0))

    @property
    def name(self) -> str:
        """With `version` a part of the path of checkpoints."""
        return str(self._init.get("project") or "rankzero")

    @property
    def version(self) -> str:
        """Run id, the same on all ranks."""
        return self.experiment.id or "run"

    def log_graph(self, model: Any, input_array: Any = None) -> None:
        """The only call that tells a logger about the trainer. The graph is not logged."""
        self._model = ref(model)
        trainer = getattr(model, "_trainer", None)
        if trainer is not None:
            self._checkpoints.join(trainer)
        if trainer is not None and trainer.state.fn == "fit" and self._checkpoints._loaded is not None:
            self._choose_run(True, self._checkpoints._loaded)

    def _rewind(self, step: int) -> None:
        model, self._model = self._model(), _no_model
        trainer = getattr(model, "_trainer", None)
        if trainer is None or trainer.state.fn != "fit":
            return
        # `step` may be an epoch, a validation batch or a constant 0, and would then hide valid steps.
        restored = max(step, lightning_step(trainer)) if trainer.ckpt_path else None
        begin_training(self.experiment, restored, None)

    def log_metrics(self, metrics: Mapping[str, Any], step: Optional[int] = None) -> None:
        if step is not None and self._model is not _no_model:
            self._rewind(step)
        run, self._is_unused = self.experiment, False
        self._flush_params(run)
        run.log(dict(metrics), step=step)
        self._checkpoints.extend()

    def log_hyperparams(self, params: Union[Mapping[str, Any], Namespace], *_: Any, **__: Any) -> None:
        given: Dict[str, Any] = vars(params) if isinstance(params, Namespace) else dict(params)
        self._params.append(given)
        is_mine = self._run is start.current() and _starting_fit()[0] is None
        if self._is_fitting or is_mine or not trainings.is_held(start.current()):
            self._flush_params(self.experiment)

    def after_save_checkpoint(self, checkpoint_callback: Any) -> None:
        """Where checkpoints are; their bytes stay there."""
        if checkpoint_callback.best_model_path:
            self.experiment.other("best checkpoint", checkpoint_callback.best_model_path)

    def finalize(self, status: str) -> None:
        """Comes after each of fit, validate and test: the run ends with its process, and knows itself how."""
        if self._is_fitting and self._is_unused and self._run is not None:
            trainings.release(self._run)
        self._is_fitting = False
        if self._params:
            self._flush_params(self.experiment)
