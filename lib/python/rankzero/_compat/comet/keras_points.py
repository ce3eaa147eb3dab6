"""The series that comet_ml makes of a Keras fit. The rows of `rankzero.keras` have other names and steps."""

import threading
from collections.abc import Mapping
from time import monotonic
from typing import Any

import keras

from .records import Label

Logs = Mapping[str, Any] | None


class Points(keras.callbacks.Callback):  # type: ignore[misc]
    """Runs after the script's callbacks, as Comet's does.

    Keras may report the end of a batch from another thread, and late, so that training need not wait for the
    device. The step must advance in order with the script's calls, so `BatchCounter` then does that.
    """

    async_safe = True

    def __init__(self, experiment: Any) -> None:
        super().__init__()
        self._experiment, self._labels = experiment, experiment._sdk
        self._thread = threading.current_thread()
        self._began = monotonic()
        self._test_step = 0
        self._batch: int | None = None
        """The training batch that has begun, and is not counted yet."""
        self._lock = threading.RLock()
        self._halves: dict[Any, dict[str, Any]] = {}
        """The label or the values of a sampled batch, whichever came first."""

    def on_train_begin(self, logs: Logs = None) -> None:
        experiment, labels, optimizer = self._experiment, self._labels, self.model.optimizer
        labels.step = labels.step or 0
        if experiment.auto_param_logging and optimizer is not None:
            config = optimizer.get_config()
            given = {name: one for name, one in self.params.items() if name != "verbose"}
            given.update(_prefixed(type(optimizer).__name__, config))
            labels.add_params(experiment._automatic_params("keras", given), experiment.context)
            # comet_ml logs them a second time, under the optimizer's own name.
            name = config.pop("name", type(optimizer).__name__)
            again = {"Optimizer": name, **_prefixed(name, config)}
            labels.add_params(experiment._automatic_params("keras", again))
        if experiment._wants_graph():
            try:
                labels.set_graph(self.model.to_json(sort_keys=True))
            except (NotImplementedError, TypeError, ValueError):
                labels.set_graph(str(self.model))  # A subclass need not have a configuration.

    def on_epoch_begin(self, epoch: int, logs: Logs = None) -> None:
        self._labels.move(epoch=epoch)
        self._began = monotonic()

    def on_train_batch_begin(self, batch: int, logs: Logs = None) -> None:
        self._batch = batch

    def on_train_batch_end(self, batch: int, logs: Logs = None) -> None:
        if threading.current_thread() is self._thread:
            self.count_batch()
        self._join("train", batch, "values", logs)

    def count_batch(self) -> None:
        first, self._batch = self._batch, None
        if first is not None:
            self._labels.move(self._labels.step + 1)
            self._join("train", self._last_of(first), "label", self._labels.label(self._experiment.context))

    def on_test_batch_begin(self, batch: int, logs: Logs = None) -> None:
        self._test_step += 1
        label = {**self._labels.label(self._experiment._in_context("validate")), "step": self._test_step}
        self._join("test", self._last_of(batch), "label", label)

    def on_test_batch_end(self, batch: int, logs: Logs = None) -> None:
        self._join("test", batch, "values", logs)

    def on_epoch_end(self, epoch: int, logs: Logs = None) -> None:
        labels = self._labels
        labels.move(epoch=epoch)
        values = {"epoch_duration": monotonic() - self._began, **(logs or {})}
        self._send(values, labels.label(self._experiment.context))
        labels.epoch = epoch + 1

    def _last_of(self, first: int) -> int:
        """Keras reports the end of several batches that run as one by the last of them."""
        return first + int(getattr(self.model, "steps_per_execution", 1) or 1) - 1

    def _join(self, phase: str, batch: int, half: str, content: Any) -> None:
        rate = self._experiment.auto_metric_step_rate
        if not rate or batch % rate:
            return
        with self._lock:
            halves = self._halves.setdefault((phase, batch), {})
            halves[half] = dict(content or {})
            if len(halves) == 2:
                del self._halves[phase, batch]
                self._send(_prefixed("batch", halves["values"]), halves["label"])

    def _send(self, values: Mapping[str, Any], label: Label) -> None:
        self._labels.add_points(self._experiment._automatic("keras", values), label)


class BatchCounter(keras.callbacks.Callback):  # type: ignore[misc]
    """Runs before the script's callbacks, in the training thread."""

    def __init__(self, points: Points) -> None:
        super().__init__()
        self._points = points

    def on_train_batch_begin(self, batch: int, logs: Logs = None) -> None:
        self._points.count_batch()

    def on_test_begin(self, logs: Logs = None) -> None:
        self._points.count_batch()

    def on_epoch_end(self, epoch: int, logs: Logs = None) -> None:
        self._points.count_batch()


def _prefixed(prefix: str, values: Mapping[str, Any]) -> dict[str, Any]:
    return {"%s_%s" % (prefix, name): one for name, one in values.items()}
