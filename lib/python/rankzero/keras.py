"""Keras 3: `model.fit(…, callbacks=[RankzeroCallback(project='digits')])`.

Keras gives means since the epoch began, not those of a batch. They are logged as they come: of each batch
under their own names, of each epoch as `epoch/…`. Where Keras has reduced them over ranks, one rank logs.
"""

import sys
import threading
from collections.abc import Mapping
from typing import Any
from weakref import WeakKeyDictionary, ref

import keras

from ._logger import trainings
from .types import Run

__all__ = ["RankzeroCallback"]


class _Progress:
    """How far one model has been trained in a run, over all calls of `fit()`."""

    def __init__(self, model: Any) -> None:
        self.model = ref(model)
        self.epochs = 0
        self.steps = 0
        self.lock = threading.Lock()


_progress: "WeakKeyDictionary[Run, _Progress]" = WeakKeyDictionary()


class RankzeroCallback(keras.callbacks.Callback):  # type: ignore[misc]
    """A callback for Keras 3: `model.fit(..., callbacks=[RankzeroCallback(project="digits")])`.

    It logs the running means of Keras after each batch, and the results of each epoch as `epoch/...`. Another
    `fit()` of the same model continues its steps, unless `initial_epoch` is set. Another model gets a new
    run.

    Args:
        batches: Whether to log after each batch as well as after each epoch.
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    async_safe = True
    """Else each batch would wait for the device."""

    def __init__(self, batches: bool = True, **init: Any) -> None:
        super().__init__()
        self._batches = batches
        self._init = init
        self._first = 0
        self._offset: int | None = None
        """Epochs of earlier calls of `fit()`. None until the first epoch shows `initial_epoch`."""
        self._run: Any = None
        """Keras calls back from other threads, which may have another active run."""

    def on_train_begin(self, logs: Mapping[str, Any] | None = None) -> None:
        run = trainings.current(self._init)
        earlier = None if run is None else _progress.get(run)
        continues = earlier is not None and earlier.model() is self.model
        run = self._run = trainings.begin(self._init, continues)
        if not continues:
            _progress[run] = _Progress(self.model)
        self._offset = None
        run.params({name: value for name, value in self.params.items() if name != "verbose"})

    def on_epoch_begin(self, epoch: int, logs: Mapping[str, Any] | None = None) -> None:
        progress = self._progress()
        if self._offset is None:
            self._offset = progress.epochs if epoch == 0 else 0
        epoch += self._offset
        steps = self.params.get("steps") or 0
        self._first = progress.steps if epoch == progress.epochs else epoch * steps
        progress.epochs, progress.steps = epoch + 1, self._first + steps

    def on_train_batch_end(self, batch: int, logs: Mapping[str, Any] | None = None) -> None:
        # Batches may come in another order, and their number may be unknown.
        progress = self._progress()
        with progress.lock:
            progress.steps = max(progress.steps, self._first + batch + 1)
        if self._batches and logs:
            self._log(logs, self._first + batch)

    def on_epoch_end(self, epoch: int, logs: Mapping[str, Any] | None = None) -> None:
        values = {"epoch/%s" % name: value for name, value in (logs or {}).items()}
        self._log(values, epoch + (self._offset or 0))

    def _progress(self) -> _Progress:
        if self._run is None:  # A custom loop has not called `on_train_begin`.
            self._run = trainings.join(self._init)
        return _progress.get(self._run) or _progress.setdefault(self._run, _Progress(self))

    def _log(self, values: Mapping[str, Any], step: int) -> None:
        self._progress()
        if self._run.rank == 0 or not _is_reduced(self.model):
            self._run.log(dict(values), step=step)


def _is_reduced(model: Any) -> bool:
    """Whether all ranks have the same values: in a process group of PyTorch since Keras 3.16, or with a
    distribution of Keras.
    """
    if keras.distribution.distribution() is not None:
        return True
    distributed = getattr(sys.modules.get("torch"), "distributed", None)
    if keras.backend.backend() != "torch" or not (distributed and distributed.is_initialized()):
        return False
    return any(
        kind.__module__.endswith("backend.torch.trainer") and "get_metrics_result" in vars(kind)
        for kind in type(model).__mro__
    )
