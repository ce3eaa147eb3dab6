"""What a training loop of PyTorch tells without a line of code: `torch/…`, on every rank.

In: steps of optimizers, batches of data loaders, and what `clip_grad_norm_` returns anyway. Out: a record per
step. Invariants: nothing is imported, computed or waited for that the loop does not do itself; the steps of
the script stay its own; whatever goes wrong here, it is switched off and the loop goes on. The loss and the
gradients are not touched.

A record belongs to the trainer's step, or else to the step that the script names next. So it is written when
the following step ends, or after the first step that finds its values back from the device.
"""
import os
import sys
from collections import deque
from time import perf_counter
from typing import Any, Callable, Deque, Dict, List, Optional, Tuple
from weakref import ref

from .._base import active_run
from .._base.device import Arriving, never_free, without_stop
from .._base.optimizer_steps import OptimizerSteps
from .._base.patches import replace
from .._base.trainers import TrainerStep, find_trainer
from .._base.values import replicated_tensor
from .._journal import forks
from . import diagnosis
from .recorder import Recorder

OPTIMIZERS = "torch.optim.optimizer"
MEMORY_EVERY_S = 10.0
"""The counters of a GPU are a dict of a hundred entries."""


_auto: Optional["Auto"] = None


def look(run_class: Any) -> Optional["Auto"]:
    """Begins as soon as the process has torch, unless RANKZERO_AUTO_LOG says no."""
    global _auto
    torch = sys.modules.get("torch")
    # Another thread may be in the middle of importing it.
    if _auto is None and OPTIMIZERS in sys.modules and hasattr(torch, "compile"):
        is_off = os.environ.get("RANKZERO_AUTO_LOG", "").strip().lower() in ("no", "0", "false", "off")
        _auto = Auto(torch)
        _keep_from_dynamo(torch, Auto._after_step, run_class._log)
        if not is_off:
            _auto.install()
    return _auto


def _keep_from_dynamo(torch: Any, *functions: Any) -> None:
    """Like `torch.compiler.disable`, without its import and its cost per call: one graph break, no trace."""
    from .._diagnosis.patching import Patcher  # Lazy, to keep `import rankzero` fast.

    try:
        Patcher(torch).hide(*functions)
    except AttributeError:
        return  # This PyTorch has no Dynamo.
    for function in functions:
        function._torchdynamo_disable = True


class Auto:
    """One per process, since the hooks are."""

    def __init__(self, torch: Any) -> None:
        self._torch = torch
        self._optimizer: Callable[[], Any] = lambda: None
        """Of several, as GANs have them, the one that was seen first."""
        self._run: Any = None
        self._ended = 0.0
        self._waited = 0.0
        self._norm: Any = None
        self._look_at = 0.0
        self._waiting: Dict[str, Any] = {}
        self._arriving: Deque[Tuple[int, Dict[str, Any]]] = deque()
        """Records with their steps, from the first one that has a value still on the device."""
        self._calls = OptimizerSteps()
        self._is_off = False
        self._last = -1
        self._assumed = 0
        """The step at which a resumed run goes on, until the script names one."""
        self._is_numbered = False
        self._script_step = -1
        self._follows_script = True
        """Whether the script's step kept up with the count when it last changed."""
        self._trainer: Optional[TrainerStep] = None
        self._trainer_step: Optional[int] = None
        """Of the waiting record."""

    def install(self) -> None:
        torch = self._torch
        sys.modules[OPTIMIZERS].register_optimizer_step_post_hook(self._after_step)
        clip = torch.nn.utils.clip_grad_norm_

        def clip_grad_norm_(*args: Any, **kwargs: Any) -> Any:
            self._norm = norm = clip(*args, **kwargs)
            return norm

        replace(torch.nn.utils, "clip_grad_norm_", clip_grad_norm_)
        loader = sys.modules.get("torch.utils.data.dataloader")
        batches = getattr(loader, "_BaseDataLoaderIter", None)
        if batches is not None:
            self._time(batches)

    def _time(self, batches: Any) -> None:
        following = batches.__next__

        def __next__(each: Any) -> Any:
            begun = perf_counter()
            try:
                return following(each)
            finally:
                self._waited += perf_counter() - begun

        replace(batches, "__next__", __next__)

    def _after_step(self, optimizer: Any, *_: Any) -> None:
        """Some microseconds, between two steps of a script: hence no call that can be saved."""
        if not forks.unforked[0]:
            forks.check()
        run = active_run.opened
        lifecycle = getattr(run, "_lifecycle", None)
        if lifecycle is None or lifecycle.autolog is not self or (self._is_off and run is self._run):
            self._norm = None
            return
        if run is not self._run:
            self._run, self._waiting, self._ended, self._last = run, {}, 0.0, -1
            self._assumed = run._first_step
            self._is_numbered = self._is_off = False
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
            if self._waiting or self._arriving:
                self.flush(run._recorder, is_last=False)
            if not self._ended and self._is_numbered:
                self._last += 1  # The first step of an optimizer has no record, but it counts.
            elif self._ended and not self._is_numbered:
                self._is_numbered = True
                self._last = self._assumed if run._step == self._assumed or run._counts_rows else 0
            if self._ended:
                self._trainer_step = None if self._trainer is None else self._trainer.logged_at()
                rate = optimizer.param_groups[0]["lr"]
                self._waiting = values = {
                    "torch/step_ms": 1000 * (now - self._ended), "torch/data_ms": 1000 * self._waited,
                }
                if rate.__class__ is not float:  # A tensor, which may be on a GPU.
                    rate = without_stop(rate)
                if rate is not None:
                    values["torch/lr"] = rate
                if self._norm is not None or now > self._look_at:
                    self._add_seldom(values, now)
        except Exception as error:
            self._is_off = True
            if not diagnosis.report_off("automatic_metrics", error):
                run._recorder.refusals.warn("the automatic torch/* metrics are off after %r" % error)
        self._ended, self._waited = now, 0.0

    def _add_seldom(self, values: Dict[str, Any], now: float) -> None:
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
                values["torch/gpu_memory_gb"] = self._torch.cuda.max_memory_allocated() / 1e9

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
            self._last, self._assumed, self._is_numbered = -1, 0, True

    def continue_at(self, recorder: Recorder, count: Optional[int]) -> None:
        """A state was loaded that had this `count`. Only values that it discards must precede its record."""
        self.flush(recorder, is_last=False)
        if self._arriving and self._arriving[-1][0] >= (count or 0):
            self.flush(recorder)
        self._count_from(count or 0)

    def _count_from(self, count: Optional[int]) -> None:
        if count is not None:
            self._last, self._assumed, self._is_numbered = count - 1, 0, True

    def count(self, run: Any) -> Optional[int]:
        """The step of the next optimizer step."""
        if run is not self._run:
            return run._optimizer_steps  # type: ignore[no-any-return]
        if self._waiting:
            return self._next(run) + 1
        return (self._last if self._is_numbered else self._assumed) + 1

    def unwritten(self, run: Any) -> List[List[Any]]:
        """The steps and names of the records that are not logged yet."""
        if run is not self._run:
            return []
        waiting = [(self._next(run), self._waiting)] if self._waiting else []
        return [[step, list(values)] for step, values in [*self._arriving, *waiting]]

    def _next(self, run: Any) -> int:
        """The step of the waiting record: that of the script's last call, or else the one after the last."""
        if self._trainer_step is not None:
            return self._trainer_step
        if run._counts_rows:
            return self._last + 1
        named, last = run._step, self._last
        if self._assumed and named < self._assumed:
            last = -1  # The script goes on from a checkpoint before the last step.
        return named if named > last else last + 1

    def flush(self, recorder: Recorder, is_last: bool = True) -> None:
        if recorder.state is not self._run:
            return
        values, self._waiting = self._waiting, {}
        if not values and not self._arriving:
            return
        run: Any = recorder.state
        with recorder.lock:
            try:
                run._exclusive = True
                before = run._step
                if values:
                    if before != self._script_step:
                        self._script_step, self._follows_script = before, self._last <= before + 1
                    self._last = self._next(run)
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
                run._step = before
            finally:
                run._exclusive = False


def _has_arrived(values: Dict[str, Any]) -> bool:
    for value in values.values():
        if value.__class__ is not float and isinstance(value, Arriving) and not value.is_there():
            return False
    return True
