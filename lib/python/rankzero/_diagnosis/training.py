"""Turns the calls that hooks.py intercepts into counters, timing and the events of the probe.

Most of this runs in every step with cold CPU caches, where each Python call costs microseconds.
"""

import sys
import time
from collections.abc import Callable
from threading import get_ident
from typing import Any
from weakref import WeakKeyDictionary, WeakSet, ref

from .._base.optimizer_steps import OptimizerSteps
from .._base.trainers import find_trainer
from . import format
from .chart_steps import ChartSteps
from .ddp_buckets import BucketWaits
from .gpu import Gpu
from .limits import OPTIMIZER_SWITCH_STEPS
from .listener import FRAMES_MAX
from .loader_workers import awaited_stack
from .loop import compiled_step, unknown
from .patching import FAILED, GradientHooks, Patcher, untimed
from .probe import Probe
from .process_groups import shortest_timeout_ms
from .timing import StepTimer


class Training:
    """The state of one probe in PyTorch. An `enter_` method returns whether its `leave_` method must run."""

    def __init__(self, torch: Any, probe: Probe, patcher: Patcher, script: Callable[[], Any]) -> None:
        self.probe = probe
        self._torch = torch
        self._timer = StepTimer(probe)
        self._counters = probe.counters
        self._chart = ChartSteps(probe, script)
        self._thread = get_ident()
        """The thread that steps the optimizer. Other threads prefetch or save, and do not hold it up."""
        self._main: Callable[[], Any] = lambda: None
        """The optimizer whose steps are counted. Of several, it is the one that stepped first."""
        self._others: WeakKeyDictionary[Any, list[int]] = WeakKeyDictionary()
        """For each optimizer: the step in which it was last seen, and its own steps during that step."""
        self._models: WeakSet[Any] = WeakSet()
        self._wrapping: Callable[[], Any] = lambda: None
        """The DDP model whose constructor is running."""
        self._hooks = GradientHooks(torch, probe)
        self._calls = OptimizerSteps()
        self._batches: Any = None
        """The iterator of the DataLoader that the training thread is in."""
        self.gpu: Gpu | None = None
        self._buckets: BucketWaits | None = None
        self._before_reduction = probe.guarded("timing", self._begin_reduction)
        self._after_reduction = probe.guarded("timing", self.leave_wait)
        patcher.hide(self._after_reduction)  # All guarded functions share their code.
        if getattr(sys.modules.get("torch._dynamo.compiled_autograd"), "compiled_autograd_enabled", False):
            self.enter_autograd(True)
        probe.on("stack", self._add_worker_stack)

    def use_cuda(self) -> None:
        if self.gpu is None:
            self.gpu = Gpu(self._torch, self.probe, self._timer, self._is_training_thread, self.after_step)
            self._buckets = BucketWaits(self._torch, self.probe, self._timer)

    def _add_worker_stack(self, record: dict[str, Any], _: bool) -> None:
        if self._batches is not None:
            frames = record["frames"] + awaited_stack(self.probe.directory, self._batches)
            record["frames"] = frames[-FRAMES_MAX:]

    def enter_loader(self, batches: Any) -> bool:
        if get_ident() == self._thread:
            self._batches = batches
            self._timer.data.enter()
        return True

    def leave_loader(self, batch: Any) -> None:
        if get_ident() == self._thread:
            self._batches = None
            self._timer.data.leave()
        if batch is not FAILED:
            self._counters[format.BATCHES] += 1
            self._chart.refresh()
            self.probe.fire("batch", batch)

    def enter_wait(self, _: Any = None) -> bool:
        if get_ident() != self._thread and not self._is_training_thread():
            return False
        self._timer.wait.enter()
        return True

    def leave_wait(self, _: Any = None) -> None:
        wait = self._timer.wait
        wait.leave()
        if not wait.depth:
            self._counters[format.COLLECTIVES] += 1
            if self.probe.capture is not None:
                self.probe.capture.has_collectives = True

    def enter_ddp_init(self, model: Any) -> bool:
        self._wrapping = ref(model)
        return self.enter_wait()

    def leave_ddp_init(self, result: Any) -> None:
        self.leave_wait()
        if result is not FAILED:
            self.probe.fire("wrapped", self._wrapping())

    def enter_ddp(self, model: Any) -> bool:
        """DDP broadcasts buffers before the forward pass."""
        self._counters[format.FORWARDS] += 1
        # Here and not in the constructor, which may have run before init(), and which a copy skips.
        if model not in self._models:
            self._models.add(model)
            self._check_device(model.device_type)
            trainable = [each for each in model.parameters() if each.requires_grad]
            self._watch_gradient(trainable[0], is_first=True, is_reduced=True)
            if model.find_unused_parameters and len(trainable) > 1:
                self._watch_gradient(trainable[-1], is_first=False, is_reduced=True)
            self.probe.fire("model", model)
        return self.enter_wait()

    def leave_ddp(self, inputs: Any) -> None:
        self.leave_wait()
        self.probe.fire("inputs", inputs)

    def enter_fsdp(self, group: Any) -> None:
        self.probe.fire("sharded", group)
        self._counters[format.FORWARDS] += 1

    def enter_compile(self, _: Any) -> None:
        self._timer.compile.enter()

    def leave_compiled(self, _: Any) -> None:
        self._timer.compile.leave()

    def enter_autograd(self, compiler: Any) -> None:
        if compiler is not None and "gradients" not in self.probe.disabled:
            self.probe.fire("compiled_autograd")
            self.probe.disable("gradients", "compiled autograd would trace the hooks")

    def _check_device(self, kind: str) -> None:
        if kind not in ("cpu", "cuda"):
            self._counters[format.CUDA] = 1
            for check in ("timing", "abort"):
                self.probe.disable(check, "the model is on '%s', a device that cannot be queried" % kind)

    def _watch_gradient(self, parameter: Any, is_first: bool, is_reduced: bool) -> None:
        def on_gradient(_: Any) -> None:
            self.after_compiled_step()
            self._counters[format.BACKWARDS] += is_first
            self._calls.seen.clear()
            if is_reduced:
                self._queue(self._before_reduction)

        self._hooks.add(parameter, self.probe.guarded("timing", on_gradient), True)

    def _begin_reduction(self) -> None:
        """Runs when all local gradients are computed.

        Autograd runs its final callbacks in order. DDP queues the one that waits for the all-reduce after
        the last gradient, so it runs after this one and before the one that is queued here.
        """
        if self._buckets is not None:
            self._buckets.end_backward()
        if self.enter_wait():
            self._queue(self._after_reduction)

    def _queue(self, callback: Callable[[], None]) -> None:
        self._torch.autograd.Variable._execution_engine.queue_callback(callback)

    def after_compiled_step(self) -> None:
        if compiled_step.optimizer is not None and self._is_training_thread():
            if compiled_step.optimizer is unknown:
                self.probe.disable("timing", "optimizer.step() is compiled, and PyTorch is older than 2.7")
            optimizer, compiled_step.optimizer = compiled_step.optimizer(), None
            # By now, the script may have changed or freed the parameters.
            self.probe.disable("values", "optimizer.step() is compiled, so tensors cannot be read within it")
            if optimizer is not None:
                self.after_step(optimizer)

    def _is_training_thread(self) -> bool:
        # On a GPU, the backward pass has its own thread, which the training thread waits for.
        return get_ident() == self._thread or self._torch._C._current_graph_task_id() >= 0

    def after_step(self, optimizer: Any) -> None:
        if self.gpu is not None and self.gpu.captures_step(optimizer):
            return
        off = self.probe.disabled
        if optimizer is not self._main() and not self._becomes_main(optimizer):
            return None if "values" in off else self.probe.fire("other_step", optimizer)
        if not self._calls.begins_step(optimizer):
            return
        counters, timer = self._counters, self._timer
        if get_ident() != self._thread and not self._is_training_thread():
            self._thread = get_ident()
        self._chart.end_step()
        try:
            if timer.wait.depth:
                timer.wait.abandon()
            if "gradients" in off and self._models:
                self.probe.disable("timing", "the waits of DDP are timed by gradient hooks")
            # With a wait that is not measured, a rank that waits would look slow.
            if "timing" in off or "graphs" in off or "gpu" in off or self.probe.capture is not None:
                timer.stop()
            else:
                timer.end_step()
        finally:
            untimed.counters = counters if timer.device and timer.device.stream is None else None
            if "values" not in off:
                self.probe.fire("step", optimizer)
            counters[format.STEP_AT] = now = 1000 * time.time()
            step = int(counters[format.STEPS])
            if not step & (step - 1):
                if not step:
                    counters[format.FIRST_STEP_AT] = now
                # Again at powers of two, since trainers shorten it after their first steps.
                counters[format.TIMEOUT_MS] = shortest_timeout_ms()
            counters[format.STEPS] = step + 1

    def _becomes_main(self, optimizer: Any) -> bool:
        """The main optimizer is replaced when it is gone or idle, as after a warm-up phase."""
        step = self.probe.step
        seen = self._others.setdefault(optimizer, [step, 0])
        seen[:] = step, seen[1] + 1 if seen[0] == step else 1
        if self._main() is not None and seen[1] < OPTIMIZER_SWITCH_STEPS:
            return False
        self._counters[format.STEPS] += seen[1] - 1
        if seen[1] > 1:
            self._timer.skip_step()
        self._main = ref(optimizer)
        self._chart.trainer = find_trainer()
        self._calls.seen.clear()
        parameters = [each for group in optimizer.param_groups for each in group["params"]]
        if parameters:
            self._check_device(parameters[0].device.type)
        if self.gpu is not None:
            self.gpu.start_clock(parameters[0] if parameters else None)
        first = next((each for each in parameters if each.requires_grad), None)
        if first is not None and not self._models and self._hooks.state_of(first) is None:
            self._watch_gradient(first, is_first=True, is_reduced=False)
        return True
