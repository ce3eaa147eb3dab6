"""Records the loss of every tenth `backward()`, by the rules in docs/contributing/probe.md.

As `torch/loss`, the value joins the automatic metrics of the next optimizer step, which leave the script's
step alone. Comet's own `loss` is sampled by the step of comet_ml, which the script moves too.
"""

import threading
from collections.abc import Callable
from typing import Any

from ..._base.device import is_tensor_type, without_stop
from ..._base.interrupts import is_foreign
from ..._base.patches import replace
from ..._base.values import replicated_tensor
from ..._diagnosis.patching import Patcher, apply, drop_frame
from ..._logger.diagnosis import report_off
from ..shims import say_once
from .experiment import Experiment, autologged_experiment

EVERY = 10
"""Comet's rate for PyTorch, which `auto_metric_step_rate` does not change."""
NAME = "torch/loss"


class _Thread(threading.local):
    is_in_backward = False
    """Accelerate, `__torch_function__` and reentrant checkpoints call `backward()` within `backward()`."""
    unscaled: Any = None
    """The copy of a loss that a GradScaler has got."""


class LossHooks:
    """Creating it patches PyTorch. `counts_steps` is whether comet_ml would have patched it too."""

    def __init__(self, torch: Any, counts_steps: bool = True) -> None:
        self._torch = torch
        self._counts_steps = counts_steps
        self._patcher = Patcher(torch)
        self.describe_model: Callable[[], str | None] = lambda: None
        self._thread = _Thread()
        self._errors: dict[str, Exception] = {}
        apply("loss", self._wrap, self._errors.__setitem__)
        if NAME in self._errors:
            raise self._errors[NAME]

    def _wrap(self, owner: Any, name: str) -> None:
        original, is_traced, thread = getattr(owner, name), self._patcher.is_traced, self._thread
        position, is_backward = (0 if owner is self._torch.Tensor else 1), name == "backward"
        observe = self._patcher.shield(self._observe)

        def wrapper(*args: Any, **kwargs: Any) -> Any:
            if is_traced() or thread.is_in_backward:
                return original(*args, **kwargs)
            loss = args[position] if len(args) > position else kwargs.get("loss", kwargs.get("outputs"))
            observe(loss, is_backward)
            try:
                thread.is_in_backward = is_backward
                return original(*args, **kwargs)
            except BaseException as error:
                drop_frame(error)
                raise
            finally:
                thread.is_in_backward = False

        self._patcher.hide(wrapper, callees=False)
        self._patcher.hide(drop_frame)
        replace(owner, name, wrapper)

    def _observe(self, loss: Any, is_backward: bool) -> None:
        experiment = autologged_experiment()
        if experiment is None:
            return
        try:
            self._follow(experiment, loss, is_backward)
            if experiment.auto_metric_logging:
                self._record(experiment, loss, is_backward)
        except Exception as error:
            if is_foreign(error):
                raise
            self._errors[NAME] = error
        if self._errors and "pytorch:loss" not in experiment.autolog_metrics_ignore:
            experiment.autolog_metrics_ignore.add("pytorch:loss")
            report_off(experiment._run, NAME, self._errors[NAME])

    def _follow(self, experiment: Experiment, loss: Any, is_backward: bool) -> None:
        labels, thread = experiment._sdk, self._thread
        if is_backward and experiment._wants_graph():
            labels.has_graph = True
            graph = self.describe_model()
            if graph is not None:
                labels.set_graph(graph)
        if not self._counts_steps:
            return
        records = labels.own_records()
        is_due = records is not None and labels.next_backward_step() % EVERY == 0
        if is_due and thread.unscaled is None and experiment._automatic("pytorch", {"loss": None}):
            thread.unscaled = self._copy(loss)
        if not is_backward:
            return
        value, thread.unscaled = thread.unscaled, None
        labels.count_backward()
        if is_due and value is not None:
            labels.add_points({"loss": value}, labels.label(experiment.context))
        elif records is not None:
            records.flush()

    def _record(self, experiment: Experiment, loss: Any, is_backward: bool) -> None:
        is_due = experiment._backward_calls % EVERY == 0
        experiment._backward_calls += is_backward
        if not is_due or "pytorch:loss" in experiment.autolog_metrics_ignore:
            return
        run = experiment._run
        automatic = getattr(getattr(run, "_lifecycle", None), "autolog", None)
        # The first value of a step is kept, so a scaled loss does not replace the script's.
        if automatic is not None and automatic.takes_loss(run):
            automatic.set_loss(run, self._copy(loss))

    def _copy(self, loss: Any) -> Any:
        """None during a trace or a graph capture, which would record the copy."""
        torch = self._torch
        if self._errors or torch._C._len_torch_dispatch_stack() or torch._C._is_tracing():
            return None
        local: Any = replicated_tensor(loss) if hasattr(loss, "placements") else loss
        if is_tensor_type(type(local)) and local.numel() == 1 and local.untyped_storage().nbytes():
            if local.is_cuda and torch.cuda.is_current_stream_capturing():
                return None
            value = without_stop(local.detach())
            if value is not None:
                return value
        why = "a loss is skipped, because it is not a plain scalar tensor or its device would have to wait"
        say_once("comet", NAME, why + ": log it with log_metric()")
        return None
