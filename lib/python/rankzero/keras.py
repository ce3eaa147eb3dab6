"""Keras 3: `model.fit(…, callbacks=[RankzeroCallback(project='digits')])`.

Keras gives means since the epoch began, not those of a batch. They are logged as they come: of each batch
under their own names, of each epoch as `epoch/…`. Where Keras has reduced them over ranks, one rank logs.
"""

import sys
from typing import Any, Mapping, Optional

import keras

from ._logger import start

__all__ = ["RankzeroCallback"]


class RankzeroCallback(keras.callbacks.Callback):  # type: ignore[misc]
    """A callback for Keras 3: `model.fit(..., callbacks=[RankzeroCallback(project="digits")])`.

    It logs the running means of Keras after each batch, and the results of each epoch as `epoch/...`.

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

    def on_train_begin(self, logs: Optional[Mapping[str, Any]] = None) -> None:
        given = {name: value for name, value in self.params.items() if name != "verbose"}
        start.init(**self._init).params(given)

    def on_epoch_begin(self, epoch: int, logs: Optional[Mapping[str, Any]] = None) -> None:
        self._first = epoch * (self.params.get("steps") or 0)

    def on_train_batch_end(self, batch: int, logs: Optional[Mapping[str, Any]] = None) -> None:
        if self._batches and logs:
            # Batches may come in another order.
            self._log(logs, self._first + batch)

    def on_epoch_end(self, epoch: int, logs: Optional[Mapping[str, Any]] = None) -> None:
        self._log({"epoch/%s" % name: value for name, value in (logs or {}).items()}, epoch)

    def _log(self, values: Mapping[str, Any], step: int) -> None:
        run = start.init(**self._init)
        if run.rank == 0 or not _is_reduced(self.model):
            run.log(dict(values), step=step)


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
