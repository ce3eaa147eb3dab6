"""Lightning: `Trainer(logger=RankzeroLogger(project='digits'))`. Every rank logs what it has.

In: what modules say by `self.log`, on all ranks; without `sync_dist` too, since rows are merged over ranks.
Out: one run. It begins when the trainer first asks for it, since Lightning starts the other ranks itself, in
`fit()`.
"""

from argparse import Namespace
from typing import Any, Callable, Dict, Mapping, Optional, Union
from weakref import ref

try:
    from lightning.pytorch.loggers.logger import Logger
except ImportError:
    from pytorch_lightning.loggers.logger import Logger

from ._logger import start
from ._logger.resuming import begin_training
from .types import Run

__all__ = ["RankzeroLogger"]


def _no_model() -> None:
    return None


class RankzeroLogger(Logger):  # type: ignore[misc]
    """A logger for Lightning: `Trainer(logger=RankzeroLogger(project="digits"))`.

    Every rank logs its own values, so `sync_dist` is not needed. `logger.experiment` is the `Run`. A
    resumed run is rewound to the checkpoint that `fit()` restores.

    Args:
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def __init__(self, **init: Any) -> None:
        super().__init__()
        self._init = init
        self._model: Callable[[], Any] = _no_model
        """From the start of a fit, validation or test until its first metrics."""

    def __getstate__(self) -> Dict[str, Any]:
        return {**vars(self), "_model": _no_model}

    @property
    def experiment(self) -> Run:
        """The run of this rank."""
        return start.init(**self._init)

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

    def _rewind(self, step: int) -> None:
        model, self._model = self._model(), _no_model
        trainer = getattr(model, "_trainer", None)
        if trainer is None or trainer.state.fn != "fit":
            return
        # `step` may be an epoch, a validation batch or a constant 0, and would then hide valid steps.
        batches = getattr(trainer.fit_loop.epoch_loop, "_batches_that_stepped", trainer.global_step)
        begin_training(self.experiment, max(step, batches) if trainer.ckpt_path else None)

    def log_metrics(self, metrics: Mapping[str, Any], step: Optional[int] = None) -> None:
        if step is not None and self._model is not _no_model:
            self._rewind(step)
        # `epoch` is of the trainer, and would only be another curve.
        self.experiment.log({name: value for name, value in metrics.items() if name != "epoch"}, step=step)

    def log_hyperparams(self, params: Union[Mapping[str, Any], Namespace], *_: Any, **__: Any) -> None:
        given: Dict[str, Any] = vars(params) if isinstance(params, Namespace) else dict(params)
        self.experiment.params(given)

    def after_save_checkpoint(self, checkpoint_callback: Any) -> None:
        """Where checkpoints are; their bytes stay there."""
        if checkpoint_callback.best_model_path:
            self.experiment.other("best checkpoint", checkpoint_callback.best_model_path)

    def finalize(self, status: str) -> None:
        """Comes after each of fit, validate and test: the run ends with its process, and knows itself how."""
