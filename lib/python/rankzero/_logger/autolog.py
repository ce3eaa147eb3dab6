"""What a training loop of PyTorch tells without a line of code: `torch/…`, on every rank.

In: steps of optimizers, batches of data loaders, and what `clip_grad_norm_` returns anyway. Out: a record per
step. Invariants: nothing is imported, computed or waited for that the loop does not do itself; the steps of
the script stay its own; whatever goes wrong here, it is switched off and the loop goes on. The gradients are
not touched, and only the Comet drop-in adds the loss.

A record belongs to the trainer's step, or else to the step at which the script logs that update. So it is
written when the following step ends, or after the first step that finds its values back from the device.
"""
import os
from collections import deque
from collections.abc import Callable
from time import perf_counter
from typing import Any, Optional
from weakref import ref

from .._base import active_run
from .._base.device import Arriving, never_free, without_stop
from .._base.interrupts import raise_if_foreign
from .._base.optimizer_steps import OptimizerSteps
from .._base.patches import replace
from .._base.trainers import TrainerStep, find_trainer
from .._base.values import replicated_tensor
from .._journal import forks
from . import diagnosis
from .recorder import Recorder
from .update_steps import UpdateSteps

MEMORY_EVERY_S = 10.0
"""The counters of a GPU are a dict of a hundred entries."""


_auto: Optional["Auto"] = None


def start(torch: Any, run_class: Any) -> "Auto":
    """Installs the hooks once, unless RANKZERO_AUTO_LOG says no."""
    global _auto
    if _auto is None:
        loop = diagnosis.shared_loop()
        patcher = loop.Patcher(torch)
        # Like `torch.compiler.disable`, without its import and its cost per call: one graph break, no trace.
        patcher.hide(run_class._log)
        run_class._log._torchdynamo_disable = True
        _auto = Auto(torch, loop.compiled_step)
        if diagnosis.logs_automatically(os.environ):
            _auto.install(loop, patcher)
    _auto.compiled_step.was_seen = False
    return _auto


class Auto:
    """One per process, since the hooks are."""

    def __init__(self, torch: Any, compiled_step: Any) -> None:
        self._torch = torch
        self.compiled_step = compiled_step
        self._is_installed = self._has_steps = self._has_loader = False
        self._skipped: dict[str, Exception] = {}
        """By check, why a patch is missing."""
        self._off: Any = None
        """The run for which an error or a compiled step has turned the metrics off."""
        self._optimizer: Callable[[], Any] = lambda: None
        """Of several, as GANs have them, the one that was seen first."""
        self._run: Any = None
        self._ended = 0.0
        self._waited = 0.0
        self._norm: Any = None
        self._loss: tuple[Any, Any] | None = None
        """A run, and the copy of a loss for its next record."""
        self._look_at = 0.0
        self._waiting: dict[str, Any] = {}
        self._arriving: deque[tuple[int, dict[str, Any]]] = deque()
        """Records with their steps, from the first one that has a value still on the device."""
        self._calls = OptimizerSteps()
        self._updates = 0
        """Optimizer steps of this process. Unlike `_last`, it is the same on all ranks of a launch."""
        self._last = -1
        self._assumed = 0
        """The step at which a resumed run goes on, until the script names one."""
        self._script_step = -1
        self._follows_script = True
        """Whether the script's step kept up with the count when it last changed."""
        self._steps = UpdateSteps(lambda: self._run)
        self._trainer: TrainerStep | None = None
        self._trainer_step: int | None = None
        """Of the waiting record."""

    def install(self, loop: Any, patcher: Any) -> None:
        def loaded(begun: float, _: Any) -> None:
            self._waited += perf_counter() - begun

        def watch_norm(owner: Any, name: str) -> None:
            clip, is_traced = getattr(owner, name), patcher.is_traced

            def clip_grad_norm_(*args: Any, **kwargs: Any) -> Any:
                norm = clip(*args, **kwargs)
                if not is_traced():  # The norm would become an output of the compiled graph.
                    self._norm = norm
                return norm

            patcher.hide(clip_grad_norm_, callees=False)
            replace(owner, name, clip_grad_norm_)

        self._is_installed = True
        loop.watch_steps(patcher, self._after_step, self._skipped.__setitem__)
        loop.watch_batches(patcher, lambda _: perf_counter(), loaded, self._skipped.__setitem__)
        self._has_steps = "torch" not in self._skipped
        self._has_loader = "data" not in self._skipped
        loop.apply("clip", watch_norm, self._skipped.__setitem__)

    def report(self, run: Any) -> None:
        """Says what is not recorded. No hook runs in a compiled step, so another thread calls this."""
        while self._skipped:
            diagnosis.report_off(run, *self._skipped.popitem())
        if self._is_installed and self.compiled_step.was_seen:
            if run._step_facts.awaited == "update":  # The step was compiled after the state was loaded.
                run._step_facts.note_training()
            self._turn_off(run, "optimizer.step() is compiled, and a hook would change its graph")

    def has_optimizer(self, run: Any) -> bool:
        """Whether the process has created an optimizer, whose next step the hook would report to this run."""
        is_on = self._has_steps and run is not self._off and not self.compiled_step.was_seen
        return is_on and run is active_run.opened and _was_instantiated(self._torch.optim.Optimizer)

    def takes_loss(self, run: Any) -> bool:
        is_on = self._is_installed and run is not self._off and not self.compiled_step.was_seen
        return is_on and run is active_run.opened and (self._loss is None or self._loss[0] is not run)

    def set_loss(self, run: Any, value: Any) -> None:
        """With None, the next record has no loss."""
        self._loss = run, value

    def _turn_off(self, run: Any, reason: object) -> None:
        if self._off is not run:
            self._off = run
            diagnosis.report_off(run, "automatic_metrics", reason)

    def _after_step(self, optimizer: Any) -> None:
        """Some microseconds, between two steps of a script: hence no call that can be saved."""
        if not forks.unforked[0]:
            forks.check()
        if active_run.thread.run is not None and active_run.of_thread() is not None:
            return
        run = active_run.opened
        lifecycle = getattr(run, "_lifecycle", None)
        is_off = run is self._off or self.compiled_step.was_seen
        if lifecycle is None or lifecycle.autolog is not self or is_off:
            self._norm = None
            return
        if run._step_facts.awaited is not None:
            run._note_update()
        if run is not self._run:
            self._run, self._waiting, self._ended = run, {}, 0.0
            self._steps = UpdateSteps(lambda: self._run)
            self._assumed, self._last = run._first_step, run._first_step - 1
            self._script_step, self._follows_script = run._step, run._optimizer_steps is None
            self._count_from(run._optimizer_steps)
            # The traceback of a failed trial keeps its optimizer alive.
            self._optimizer = lambda: None
            self._arriving.clear()
        seen = self._optimizer()
        if seen is not optimizer:
            if seen is not None:
                return
            # The one before is gone, as in a script that trains one model after another.
            self._optimizer = ref(optimizer)
            self._ended = 0.0
            self._calls.seen.clear()
            self._trainer = find_trainer()
        now = perf_counter()
        try:
            if not self._calls.begins_step(optimizer):
                return
            self._updates += 1
            named = self._steps.advance()
            if self._waiting or self._arriving:
                self.flush(run._recorder, False, named)
            self._trainer_step = None if self._trainer is None else self._trainer.logged_at()
            rate = optimizer.param_groups[0]["lr"]
            self._waiting = values = {}
            if self._ended:  # The start of an optimizer's first step is unknown.
                values["torch/step_ms"] = 1000 * (now - self._ended)
                if self._has_loader:
                    values["torch/data_ms"] = 1000 * self._waited
            if rate.__class__ is not float:  # A tensor, which may be on a GPU.
                rate = without_stop(rate)
            if rate is not None:
                values["torch/lr"] = rate
            if self._loss is not None:
                (owner, loss), self._loss = self._loss, None
                if owner is run and loss is not None:
                    values["torch/loss"] = loss
            if self._norm is not None or now > self._look_at:
                self._add_seldom(values, optimizer, now)
        except Exception as error:
            raise_if_foreign(error)
            self._turn_off(run, error)
        self._ended, self._waited = now, 0.0

    def _add_seldom(self, values: dict[str, Any], optimizer: Any, now: float) -> None:
        norm, self._norm = self._norm, None
        if hasattr(norm, "placements") and replicated_tensor(norm) is None:
            self._run._recorder.refusals.note("torch/grad_norm", norm)
            norm = None
        number = None if norm is None else without_stop(norm)
        if number is not None:
            values["torch/grad_norm"] = number
        if now > self._look_at:
            self._look_at = now + MEMORY_EVERY_S
            if self._torch.cuda.is_initialized():
                parameters = (each for group in optimizer.param_groups for each in group["params"])
                # Those of an offloaded optimizer are on the CPU. None stands for the current device.
                devices = {each.device for each in parameters if each.is_cuda} or {None}
                peak = max(map(self._torch.cuda.max_memory_allocated, devices))
                if peak:
                    values["torch/gpu_memory_gb"] = peak / 1e9

    def leave(self) -> None:
        """In a forked child."""
        if self._waiting or self._arriving:
            never_free((self._waiting, self._arriving))
            self._waiting, self._arriving = {}, deque()

    def rewind(self, recorder: Recorder) -> None:
        """Training goes back, and the count of steps with it, unless the script counts something else."""
        self.flush(recorder)
        run: Any = recorder.state
        if run is self._run and (self._follows_script or self._last <= run._step + 1):
            self._last, self._assumed = -1, 0

    def continue_at(self, recorder: Recorder, count: int | None) -> None:
        """A state was loaded that had this `count`. Only values that it discards must precede its record."""
        self.flush(recorder, is_last=False)
        if self._arriving and self._arriving[-1][0] >= (count or 0):
            self.flush(recorder)
        self._count_from(count or 0)

    def _count_from(self, count: int | None) -> None:
        if count is not None:
            self._last, self._assumed = count - 1, 0

    def count(self, run: Any) -> int | None:
        """The step of the next optimizer step."""
        if run is not self._run:
            return run._optimizer_steps  # type: ignore[no-any-return]
        return (self._next(run) if self._waiting else self._last) + 1

    def updates_of(self, run: Any) -> int:
        """0 if they are not counted."""
        return 0 if run is self._off or self.compiled_step.was_seen else self._updates

    def unwritten(self, run: Any) -> list[list[Any]]:
        """The steps and names of the records that are not logged yet."""
        if run is not self._run:
            return []
        waiting = [(self._next(run), self._waiting)] if self._waiting else []
        return [[step, list(values)] for step, values in [*self._arriving, *waiting]]

    def _next(self, run: Any, named: int | None = None) -> int:
        """The step of the waiting record: the script's for that update, or else the one after the last."""
        if self._trainer_step is not None:
            return self._trainer_step
        if run._counts_rows and run.world_size > 1:  # The ranks' counts of rows may differ.
            return self._last + 1
        named, last = self._steps.latest() if named is None else named, self._last
        if self._assumed and named < self._assumed:
            last = -1  # The script goes on from a checkpoint before the last step.
        return named if named > last else last + 1

    def flush(self, recorder: Recorder, is_last: bool = True, logged_at: int | None = None) -> None:
        if recorder.state is not self._run:
            return
        values, self._waiting = self._waiting, {}
        if not values and not self._arriving:
            return
        run: Any = recorder.state
        with recorder.lock:
            try:
                run._exclusive = True
                before, named = run._step, run._named_step
                if values:
                    if before != self._script_step:
                        self._script_step, self._follows_script = before, self._last <= before + 1
                    self._last = self._next(run, logged_at)
                    if before != self._assumed:
                        self._assumed = 0
                    if run._has_axis_pattern and (self._trainer_step is not None or run._counts_rows):
                        # That axis is logged by row, and these values are not.
                        run.define("torch/*", step_metric="_step")
                        run._has_axis_pattern = False
                    self._arriving.append((self._last, values))
                while self._arriving and (is_last or _has_arrived(self._arriving[0][1])):
                    step, values = self._arriving.popleft()
                    run._log(values, step=step)
                run._step, run._named_step = before, named
            finally:
                run._exclusive = False


def _was_instantiated(optimizer_class: Any) -> bool:
    """PyTorch marks the `step` of a class when it creates the first instance, which may precede our hooks."""
    is_marked = getattr(optimizer_class.step, "hooked", False)
    return bool(is_marked) or any(map(_was_instantiated, optimizer_class.__subclasses__()))


def _has_arrived(values: dict[str, Any]) -> bool:
    for value in values.values():
        if value.__class__ is not float and isinstance(value, Arriving) and not value.is_there():
            return False
    return True
