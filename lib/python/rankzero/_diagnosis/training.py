"""Turns the calls that hooks.py intercepts into counters, timing and the events of the probe.

Most of this runs in every step with cold CPU caches, where each Python call costs microseconds.
"""

import time
from threading import get_ident
from typing import Any, Callable, Dict, List, Optional
from weakref import WeakKeyDictionary, WeakSet, ref

from .._base.optimizer_steps import OptimizerSteps
from .._base.trainers import find_trainer
from . import format
from .ddp_buckets import BucketWaits
from .gpu import Gpu
from .limits import OPTIMIZER_SWITCH_STEPS
from .listener import FRAMES_MAX
from .loader_workers import awaited_stack
from .patching import FAILED, GradientHooks, Patcher
from .probe import Probe
from .process_groups import shortest_timeout_ms
from .timing import StepAnchor, StepTimer


class CompiledStep:
    """Where a compiled `optimizer.step()` leaves its optimizer, so that the next eager hook ends the step.

    Dynamo replays an assignment after its graph, without a graph break or a guard on the value.
    """

    optimizer: Any = None


compiled_step = CompiledStep()


class Training:
    """The state of one probe in PyTorch. An `enter_` method returns whether its `leave_` method must run."""

    def __init__(self, torch: Any, probe: Probe, patcher: Patcher, logged_step: Callable[[], int]) -> None:
        self.probe = probe
        self._torch, self._patcher = torch, patcher
        self._timer = StepTimer(probe)
        self._counters = probe.counters
        self._anchor = StepAnchor(probe.counters, logged_step)
        self._thread = get_ident()
        """The thread that steps the optimizer. Other threads prefetch or save, and do not hold it up."""
        self._main: Callable[[], Any] = lambda: None
        """The optimizer whose steps are counted. Of several, it is the one that stepped first."""
        self._others: WeakKeyDictionary[Any, List[int]] = WeakKeyDictionary()
        """For each optimizer: the step in which it was last seen, and its own steps during that step."""
        self._fsdp_groups: WeakSet[Any] = WeakSet()
        self._models: WeakSet[Any] = WeakSet()
        self._last_model: Callable[[], Any] = lambda: None
        self._wrapping: Callable[[], Any] = lambda: None
        """The DDP model whose constructor is running."""
        self._hooks = GradientHooks(torch, probe)
        self._calls = OptimizerSteps()
        self._batches: Any = None
        """The iterator of the DataLoader that the training thread is in."""
        self._gpu: Optional[Gpu] = None
        self._buckets: Optional[BucketWaits] = None
        self._replayed: Any = None
        patcher.hide(self._begin_reduction, self._end_reduction)
        probe.on("stack", self._add_worker_stack)

    def use_cuda(self) -> None:
        if self._gpu is None:
            self._gpu = Gpu(self._torch, self.probe, self._timer)
            self._buckets = BucketWaits(self._torch, self.probe, self._patcher, self._timer)

    def _add_worker_stack(self, record: Dict[str, Any], _: bool) -> None:
        if self._batches is not None:
            frames = record["frames"] + awaited_stack(self.probe.directory, self._batches)
            record["frames"] = frames[-FRAMES_MAX:]

    def enter_data(self, batches: Any) -> bool:
        if get_ident() == self._thread:
            self._batches = batches
            self._timer.data.enter()
        return True

    def leave_data(self, batch: Any) -> None:
        if get_ident() == self._thread:
            self._batches = None
            self._timer.data.leave()
        if batch is not FAILED:
            self._counters[format.BATCHES] += 1
            if self._anchor.seen_at != self._counters[format.STEPS]:
                self._anchor.observe(is_step_end=False)
            self.probe.fire("batch", batch)

    def enter_wait(self, _: Any = None) -> bool:
        if get_ident() != self._thread and not self._is_training_thread():
            return False
        self._timer.wait.enter()
        return True

    def leave_wait(self, _: Any = None) -> None:
        timer = self._timer
        timer.wait.leave()
        if timer.wait.depth == 0:
            self._counters[format.COLLECTIVES] += 1

    def enter_stream_wait(self, _: Any) -> bool:
        return self._gpu is not None and self._is_training_thread() and self._gpu.enter_stream_wait()

    def leave_stream_wait(self, _: Any) -> None:
        if self._gpu is not None:
            self._gpu.leave_stream_wait()

    def enter_capture_begin(self, graph: Any) -> bool:
        if self._gpu is not None:
            self._gpu.begin_capture(graph)
        return True

    def leave_capture_begin(self, result: Any) -> None:
        if result is FAILED:
            self.leave_capture_end(result)

    def enter_capture_end(self, _: Any) -> bool:
        return True

    def leave_capture_end(self, _: Any) -> None:
        if self._gpu is not None:
            self._gpu.end_capture()

    def enter_replay(self, graph: Any) -> bool:
        self._replayed = None if self._gpu is None else self._gpu.replay(graph)
        return self._replayed is not None

    def leave_replay(self, result: Any) -> None:
        """A replay is a step of each optimizer that stepped during the capture."""
        for optimizer in [] if result is FAILED else [each() for each in self._replayed.optimizers]:
            if optimizer is not None:
                self.after_step(optimizer)

    def enter_ddp_init(self, model: Any) -> bool:
        if not self.enter_wait():
            return False
        self._wrapping = ref(model)
        return True

    def leave_ddp_init(self, result: Any) -> None:
        self.leave_wait()
        if result is not FAILED:
            self.probe.fire("wrapped", self._wrapping())

    def enter_ddp(self, model: Any) -> bool:
        """DDP broadcasts buffers before the forward pass."""
        self._counters[format.FORWARDS] += 1
        # Here and not in the constructor, which may have run before init(), and which a copy skips.
        if model is not self._last_model():
            self._watch_model(model)
        return self.enter_wait()

    def _watch_model(self, model: Any) -> None:
        self._last_model = ref(model)
        if model not in self._models:
            self._models.add(model)
            trainable = [each for each in model.parameters() if each.requires_grad]
            self._watch_gradient(trainable[0], is_first=True, is_reduced=True)
            if model.find_unused_parameters and len(trainable) > 1:
                self._watch_gradient(trainable[-1], is_first=False, is_reduced=True)
            self.probe.fire("model", model)

    def leave_ddp(self, inputs: Any) -> None:
        self.leave_wait()
        self.probe.fire("inputs", inputs)

    def enter_fsdp(self, group: Any) -> None:
        if group not in self._fsdp_groups:
            self._fsdp_groups.add(group)
            self.probe.fire("sharded", group)
        self._counters[format.FORWARDS] += 1

    def enter_compile(self, _: Any) -> None:
        self._timer.compile.enter()

    def leave_compile(self, _: Any) -> None:
        self._timer.compile.leave()

    def _watch_gradient(self, parameter: Any, is_first: bool, is_reduced: bool) -> None:
        probe, is_traced = self.probe, self._patcher.is_traced
        queue = self._torch.autograd.Variable._execution_engine.queue_callback

        def on_gradient(_: Any) -> None:
            if is_traced() or probe.is_closed:
                return
            try:
                if compiled_step.optimizer is not None:
                    self.after_compiled_step()
                self._counters[format.BACKWARDS] += is_first
                self._calls.seen.clear()
                if is_reduced:
                    queue(self._begin_reduction)
            except Exception as error:
                probe.disable("timing", error)

        self._patcher.hide(on_gradient)
        self._hooks.add(parameter, on_gradient, True)

    def _begin_reduction(self) -> None:
        """Runs when all local gradients are computed.

        Autograd runs its final callbacks in order. DDP queues the one that waits for the all-reduce after
        the last gradient, so it runs after this one and before the one that is queued here.
        """
        try:
            if self._buckets is not None:
                self._buckets.end_backward()
            if self.enter_wait():
                self._torch.autograd.Variable._execution_engine.queue_callback(self._end_reduction)
        except Exception as error:
            self.probe.disable("timing", error)

    def _end_reduction(self) -> None:
        try:
            self.leave_wait()
        except Exception as error:
            self.probe.disable("timing", error)

    def after_compiled_step(self) -> None:
        if self._is_training_thread():
            optimizer, compiled_step.optimizer = compiled_step.optimizer, None
            self.after_step(optimizer)

    def _is_training_thread(self) -> bool:
        # On a GPU, the backward pass has its own thread, which the training thread waits for.
        return get_ident() == self._thread or self._torch._C._current_graph_task_id() >= 0

    def after_step(self, optimizer: Any) -> None:
        if self._gpu is not None and self._timer.marks is not None and self._gpu.captures_step(optimizer):
            return
        if optimizer is not self._main() and not self._becomes_main(optimizer):
            return self.probe.fire("other_step", optimizer)
        if not self._calls.begins_step(optimizer):
            return
        counters, timer = self._counters, self._timer
        if get_ident() != self._thread and not self._is_training_thread():
            self._thread = get_ident()
        self._anchor.end_step()
        try:
            if timer.wait.depth:
                timer.wait.abandon()
            # With a wait that is not measured, a rank that waits would look slow.
            if "timing" not in self.probe.disabled:
                timer.end_step()
            else:
                timer.stop()
        finally:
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
        if optimizer not in self._others:
            self.probe.fire("optimizer", optimizer)
        step = self.probe.step
        seen = self._others.setdefault(optimizer, [step, 0])
        seen[:] = step, seen[1] + 1 if seen[0] == step else 1
        if self._main() is not None and seen[1] < OPTIMIZER_SWITCH_STEPS:
            return False
        self._counters[format.STEPS] += seen[1] - 1
        if seen[1] > 1:
            self._timer.skip_step()
        self._main = ref(optimizer)
        self._anchor.trainer = find_trainer()
        self._calls.seen.clear()
        parameters = [each for group in optimizer.param_groups for each in group["params"]]
        if self._gpu is not None:
            self._gpu.start_clock(parameters[0] if parameters else None)
        first = next((each for each in parameters if each.requires_grad), None)
        if first is not None and not self._models and self._hooks.state_of(first) is None:
            self._watch_gradient(first, is_first=True, is_reduced=False)
        return True
