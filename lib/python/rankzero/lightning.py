"""Lightning: `Trainer(logger=RankzeroLogger(project='digits'))`. Every rank logs what it has.

In: the values of `self.log()` on all ranks. Rows merge them, but callbacks and schedulers need `sync_dist`.
Out: one run per training. It begins when the trainer first asks for it, since Lightning starts the other
ranks itself, in `fit()`.
"""

import os
import signal
import sys
from argparse import Namespace
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Union
from weakref import WeakKeyDictionary, ref

try:
    from lightning.pytorch.callbacks import Callback
    from lightning.pytorch.loggers.logger import Logger
except ImportError:
    from pytorch_lightning.callbacks import Callback
    from pytorch_lightning.loggers.logger import Logger

from ._base.trainers import lightning_step
from ._diagnosis.imports import when_imported
from ._logger import start, trainings
from ._logger.checkpoints import LightningCheckpoints
from ._logger.deferred_run import DeferredRun
from ._logger.lightning_merging import check_monitors, log_merged
from ._logger.resuming import begin_training
from .types import Run

__all__ = ["RankzeroLogger"]

CALLS = {"_fit_impl": "fit", "_validate_impl": "validate", "_test_impl": "test"}

_trained: "WeakKeyDictionary[Run, Callable[[], Any]]" = WeakKeyDictionary()
"""The model of each run's last `fit()`."""


def _no_model() -> None:
    return None


def _running_call() -> tuple[str | None, Any, Any, Any]:
    """Which of `fit()`, `validate()` and `test()` is on the stack, with its trainer, model and checkpoint.

    Lightning asks for a logger's run, to name the checkpoint directory, before it tells the logger any of it.
    """
    frame: Any = sys._getframe()
    while frame is not None and frame.f_code.co_name not in CALLS:
        frame = frame.f_back
    if frame is None:
        return None, None, None, None
    given = frame.f_locals
    return CALLS[frame.f_code.co_name], given.get("self"), given.get("model"), given.get("ckpt_path")


def _calling_trainer(logger: "RankzeroLogger") -> Any:
    """A logger has no reference to its trainer, which reads `log_dir` before any other call."""
    frame: Any = sys._getframe()
    while frame is not None:
        if frame.f_code.co_name in ("log_dir", *CALLS):
            owner = frame.f_locals.get("self")
            if hasattr(owner, "default_root_dir") and logger in getattr(owner, "loggers", ()):
                return owner
        frame = frame.f_back
    return None


def _watch_sigterm(trainer: Any) -> Callable[[], bool]:
    """Lightning sets its flag after a collective, which the SIGINT from a dying parent interrupts."""
    received: list[int] = []
    handlers = getattr(signal.getsignal(signal.SIGTERM), "signal_handlers", [])
    handlers.insert(0, lambda number, _: received.append(number))
    return lambda: bool(received or trainer.received_sigterm)


class _Checkpoints(LightningCheckpoints, Callback):  # type: ignore[misc]
    def __init__(self, logger: "RankzeroLogger") -> None:
        super().__init__()
        self._logger = logger

    def run(self) -> Run:
        return self._logger.experiment

    def on_train_start(self, trainer: Any, pl_module: Any) -> None:
        self._logger._choose_run(True, self.loaded, pl_module)
        # Under ddp_spawn and ddp_fork, Lightning calls no exception hook in the ranks.
        self.run()._set_interrupted(_watch_sigterm(trainer))
        if self.loaded is not None:
            begin_training(self.run(), None, self.loaded)

    def _check_monitors(self, trainer: Any, pl_module: Any) -> None:
        """A monitored metric may never reach `log_metrics()`, as with `logger=False`."""
        if self._logger._run is not None:
            check_monitors(self._logger._run, trainer)

    on_validation_end = on_train_epoch_end = _check_monitors

    def on_train_end(self, trainer: Any, pl_module: Any) -> None:
        self._check_monitors(trainer, pl_module)
        if self._logger._run is not None:
            self._logger._run._set_interrupted(lambda: False)

    def on_exception(self, trainer: Any, pl_module: Any, exception: BaseException) -> None:
        # Under DDP, a rank that got no signal itself raises the exception too.
        is_sigterm = trainer.received_sigterm or type(exception).__name__ == "SIGTERMException"
        if trainer.state.fn == "fit" and self._logger._run is not None:
            self._logger._run._set_interrupted(lambda: is_sigterm)


class RankzeroLogger(Logger):  # type: ignore[misc]
    """A logger for Lightning: `Trainer(logger=RankzeroLogger(project="digits"))`.

    Every rank logs its own values, and rankzero merges them by their `reduce_fx` and `batch_size`, as
    `sync_dist=True` would. A metric that a callback or a scheduler monitors still needs `sync_dist=True`, or
    each rank decides by its own value. `logger.experiment` is the `Run`.
    Checkpoints include `state_dict()`, and `fit(ckpt_path=...)` rewinds the run to it. A `fit()` that starts
    from scratch gets a new run if the open one holds a training, as in cross-validation.

    Args:
        project: The project of the run, and the first part of `log_dir` below the root.
        name: The display name of the run.
        config: The hyperparameters, in addition to those of `save_hyperparameters()`.
        key: The key by which a later job finds and resumes the run.
        tags: The tags of the run.
        group: The group that the run belongs to.
        notes: A description of the run.
        resume: `"allow"`, `"must"` or `"never"`: whether to continue the newest run with this key.
        mode: `"disabled"` turns logging off.
        dir: The parent of the run directories. It does not affect `log_dir`.
        **init: Other arguments for `rankzero.init()`. In a LightningCLI config, put them under `dict_kwargs`.
    """

    def __init__(
        self,
        project: str | None = None,
        name: str | None = None,
        config: Any = None,
        key: str | None = None,
        tags: Sequence[str] | None = None,
        group: str | None = None,
        notes: str | None = None,
        resume: str | None = None,
        mode: str | None = None,
        dir: Union[str, "os.PathLike[str]", None] = None,
        **init: Any,
    ) -> None:
        super().__init__()
        named = {
            "project": project, "name": name, "config": config, "key": key, "tags": tags, "group": group,
            "notes": notes, "resume": resume, "mode": mode, "dir": dir,
        }
        self._init = {**{option: value for option, value in named.items() if value is not None}, **init}
        self._root: str | None = None
        """The `default_root_dir` of the last trainer."""
        self._model: Callable[[], Any] = _no_model
        """From the start of a fit, validation or test until its first metrics."""
        self._checkpoints = _Checkpoints(self)
        self._run: Run | None = None
        """The run of the last `fit()`."""
        self._is_fitting = False
        """The run of the present `fit()` is chosen."""
        self._is_unused = False
        """That run holds no training yet."""
        self._early: DeferredRun | None = None
        """Takes the records that may precede a `fit()`, while the open run holds another training."""
        self._early_model: Callable[[], Any] = _no_model

    def __getstate__(self) -> dict[str, Any]:
        forgotten = {"_model": _no_model, "_early_model": _no_model, "_run": None, "_early": None}
        return {**vars(self), **forgotten, "_is_fitting": False}

    @property
    def experiment(self) -> Run:
        """The run of this rank."""
        if not self._is_fitting:
            call, trainer, model, checkpoint = _running_call()
            if call == "fit" and (
                checkpoint is None or not trainings.is_held(trainings.join(self._init, "continuation"))
            ):
                self._choose_run(trainer.global_step > 0, None, model)
            elif self._may_precede_fit(call, model):
                return self._early_run(model)
        if self._run is not None and self._run._state() == "ended":
            # Its tests must not join the training that has taken its place.
            self._run = trainings.begin(self._init) if trainings.is_held(start.current()) else None
        return self._run or trainings.join(self._init)

    def _may_precede_fit(self, call: str | None, model: Any) -> bool:
        run = self._run or start.current()
        is_trained = run is not None and model is _trained.get(run, _no_model)()
        if self._run is None:
            return not (call == "test" and is_trained)
        return call == "fit" or (call == "validate" and not is_trained and run is start.current())

    def _early_run(self, model: Any) -> Run:
        early = self._early_for(model) or trainings.defer(self._init)
        if isinstance(early, DeferredRun):
            self._early = early
            self._early_model = self._early_model if model is None else ref(model)
        return early

    def _early_for(self, model: Any) -> DeferredRun | None:
        """A reused logger may have evaluated another model, which then was the trained one."""
        if self._early is not None and self._run is not None and self._early_model() is not model:
            self._early.settle()
        return self._early if self._early is not None and self._early.is_open else None

    def _choose_run(self, is_restored: bool, state: Mapping[str, str] | None, model: Any) -> None:
        if self._is_fitting:
            return
        self._is_fitting = True
        early, begin = self._early_for(model), partial(trainings.begin, self._init, is_restored, state)
        self._run = begin() if early is None else early.settle(begin)
        self._is_unused = not is_restored
        _trained[self._run] = _no_model if model is None else ref(model)

    @property
    def name(self) -> str:
        """With `version` a part of the path of checkpoints."""
        return str(self._init.get("project") or "rankzero")

    @property
    def version(self) -> str:
        """Run id, the same on all ranks."""
        return self.experiment.id or "run"

    @property
    def log_dir(self) -> str:
        """`default_root_dir/name/version`, which also holds the default checkpoints.

        Until a trainer has used this logger, the root is the working directory; `trainer.log_dir` is exact.
        """
        trainer = _calling_trainer(self)
        if trainer is not None:
            self._root = trainer.default_root_dir
        return os.path.join(self._root or os.getcwd(), self.name, self.version)

    @property
    def save_dir(self) -> str | None:
        """`None`, so that default checkpoints go below the trainer's `default_root_dir`."""
        # `Trainer.log_dir` reads `log_dir` only from CSV and TensorBoard loggers, and this from the others.
        # `ModelCheckpoint` reads it too, but appends the name and version.
        is_for_trainer = sys._getframe(1).f_code.co_name == "log_dir" and _calling_trainer(self) is not None
        return self.log_dir if is_for_trainer else None

    def log_graph(self, model: Any, input_array: Any = None) -> None:
        """The only call that tells a logger about the trainer. The graph is not logged."""
        self._model = ref(model)
        trainer = getattr(model, "_trainer", None)
        if trainer is not None:
            self._root = trainer.default_root_dir
            self._checkpoints.join(trainer)
        if trainer is not None and trainer.state.fn == "fit" and self._checkpoints.loaded is not None:
            self._choose_run(True, self._checkpoints.loaded, model)

    def _rewind(self, step: int) -> None:
        model, self._model = self._model(), _no_model
        trainer = getattr(model, "_trainer", None)
        if trainer is None or trainer.state.fn != "fit":
            return
        # `step` may be an epoch, a validation batch or a constant 0, and would then hide valid steps.
        restored = max(step, lightning_step(trainer)) if trainer.ckpt_path else None
        begin_training(self.experiment, restored, None)

    def log_metrics(self, metrics: Mapping[str, Any], step: int | None = None) -> None:
        if step is not None and self._model is not _no_model:
            self._rewind(step)
        run, self._is_unused = self.experiment, False
        log_merged(run, metrics, step)
        self._checkpoints.extend()

    def log_hyperparams(self, params: Mapping[str, Any] | Namespace, *_: Any, **__: Any) -> None:
        self.experiment.params(vars(params) if isinstance(params, Namespace) else dict(params))

    def after_save_checkpoint(self, checkpoint_callback: Any) -> None:
        """Where checkpoints are; their bytes stay there."""
        if checkpoint_callback.best_model_path:
            self.experiment.other("best checkpoint", checkpoint_callback.best_model_path)

    def finalize(self, status: str) -> None:
        """Comes after each of fit, validate and test: the run ends with its process, and knows itself how."""
        if self._is_fitting and self._is_unused and self._run is not None:
            trainings.release(self._run)
        self._is_fitting = False


# If both packages are installed, a script may use either, and LightningCLI accepts only its own `Logger`.
when_imported("pytorch_lightning.loggers.logger", lambda module: module.Logger.register(RankzeroLogger))
