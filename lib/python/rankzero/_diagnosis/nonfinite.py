"""Records whether this rank's own gradient was non-finite before averaging.

For each optimizer, it watches one small parameter near the input, whose gradient depends on almost the whole
forward and backward pass. Nothing is reported until the parameter itself is damaged: GradScaler and other
loss scalers overflow by design, and skip the update.

A damaged parameter stays damaged and makes its next gradient non-finite. So on a CPU, where the gradient's
sum is known at once, most steps do not read the parameter.
"""

from contextlib import suppress
from functools import partial
from math import isfinite, isnan
from typing import Any, Callable, List, Optional
from weakref import WeakKeyDictionary, WeakSet, ref

from . import format
from .limits import PARAMETER_SKIPS_MAX, WATCHED_OPTIMIZERS_MAX, WATCHED_VALUES_MAX
from .patching import GradientHooks, Patcher
from .probe import Probe
from .tensors import Numbers, Readings, begin_reading, is_capturing, is_plain, trainable


class _Gradient:
    """The sum of a parameter's local gradients in one step. It belongs to the parameter's hook."""

    total: Any = None


class _Verdict:
    """What the readings of one parameter have shown. They may arrive after the parameter is gone."""

    finite_step: Optional[int] = None
    since: Optional[int] = None
    """The first of the latest consecutive steps with a non-finite local gradient."""
    was_finite = False
    skips_left = 0


class _Watch:
    """It lives only as long as its optimizer, so that it keeps no tensor alive."""

    def __init__(
        self, parameter: Any, gradient: Optional[_Gradient], read_last: Callable[[Any], None]
    ) -> None:
        self._read_last = read_last
        # A weak reference would make `torch.utils.swap_tensors` refuse the parameter.
        self.parameter = parameter
        self.gradient = gradient or _Gradient()
        self.verdict = _Verdict()
        self.skipped: Optional[int] = None
        """The step that has just ended, if the parameter was not read after it."""

    def __del__(self) -> None:
        if self.skipped is not None:
            self._read_last(self)


class NonfiniteCheck:
    def __init__(self, probe: Probe, torch: Any) -> None:
        self._probe, self._torch, self._patcher = probe, torch, Patcher(torch)
        self._readings = Readings()
        self._hooks = GradientHooks(torch, probe)
        self._watches: WeakKeyDictionary[Any, Optional[_Watch]] = WeakKeyDictionary()
        self._main: Callable[[], Any] = lambda: None
        self._main_watch: Callable[[], Optional[_Watch]] = lambda: None
        self._fsdp_groups: WeakSet[Any] = WeakSet()
        self.local_sum: Any = None
        """The sum of the local gradients of the step that has just ended, as `Readings` takes it, or None."""
        self._is_done = False
        self._lag = 0
        """With several optimizers, a step is known to be finite only when the next one ends."""
        self._patcher.hide(_Watch.__del__)
        probe.on("model", self._on_model)
        probe.on("sharded", self._on_sharded)
        probe.on("step", self._on_step)
        probe.on("other_step", self._on_other_step)
        probe.on("destroy", self._catch_up)
        probe.on("exit", self._on_exit)

    def _on_model(self, model: Any) -> None:
        """Under DDP, the first step is covered too. Otherwise, the parameters are unknown until it ends."""
        self._gradient_of(self._choose([each for each in model.parameters() if each.requires_grad]))

    def _on_sharded(self, group: Any) -> None:
        self._fsdp_groups.add(group)

    def _on_exit(self) -> None:
        self._catch_up()
        self._readings.poll()

    def _catch_up(self) -> None:
        """Reads the parameters as the last step left them, so that damage is attributed to that step."""
        for watch in list(self._watches.values()):
            if watch is not None and watch.skipped is not None:
                self._read(watch, watch.skipped, None)

    def _read_last(self, watch: _Watch) -> None:
        """The garbage collector may call this anywhere, also while a compiler traces."""
        native = self._torch._C
        with suppress(Exception), native._DisableTorchDispatch(), native.DisableTorchFunction():
            if watch.skipped is not None and not self._probe.is_closed:
                self._read(watch, watch.skipped, None)

    def _choose(self, parameters: List[Any]) -> Any:
        usable = [
            each for each in parameters if is_plain(self._torch, _local(each)) and each.is_floating_point()
        ]
        hooked = (each for each in usable if self._hooks.state_of(each) is not None)
        small = (each for each in usable if 0 < each.numel() <= WATCHED_VALUES_MAX)
        for candidates in (hooked, small):
            for each in candidates:
                return each
        return min(usable, key=lambda each: each.numel(), default=None)

    def _watch_of(self, optimizer: Any) -> Optional[_Watch]:
        if optimizer not in self._watches:
            # Megatron's optimizers hold copies in fp32, which need no gradient of their own.
            everything = [each for group in optimizer.param_groups for each in group["params"]]
            parameter = self._choose(trainable(optimizer) or everything)
            others = [each for each in self._watches.values() if each is not None]
            # An optimizer may wrap another one.
            watch = next((each for each in others if each.parameter is parameter), None)
            is_main = optimizer is self._main()
            if watch is None and parameter is not None and (is_main or len(others) < WATCHED_OPTIMIZERS_MAX):
                watch = _Watch(parameter, self._gradient_of(parameter), self._read_last)
                self._probe.counters[format.WATCHED] = 1
            self._watches[optimizer] = watch
        return self._watches[optimizer]

    def _gradient_of(self, parameter: Any) -> Optional[_Gradient]:
        if parameter is None or parameter.numel() > WATCHED_VALUES_MAX:
            return None
        source = parameter
        # FSDP2 computes with an unsharded copy, and gives the shard only the averaged gradient.
        for each in (each for group in self._fsdp_groups for each in group.fsdp_params):
            if each.sharded_param is parameter:
                source = getattr(each, "_unsharded_param", None)
        if source is None or not is_plain(self._torch, source) or not source.requires_grad:
            return None
        gradient: Optional[_Gradient] = self._hooks.state_of(source)
        if gradient is None:
            gradient = _Gradient()
            self._hooks.add(source, self._gradient_hook(gradient), gradient)
        return gradient

    def _gradient_hook(self, state: _Gradient) -> Callable[[Any], None]:
        torch, is_traced = self._torch, self._patcher.is_traced
        tensor, strided, float32 = torch.Tensor, torch.strided, torch.float32

        def on_gradient(gradient: Any) -> None:
            if is_traced() or self._is_done:
                return
            try:
                if type(gradient) is tensor and gradient.is_cpu and gradient.layout is strided:
                    values = gradient.detach() if gradient.requires_grad else gradient
                    total = values.sum(dtype=float32).item()
                    if not isfinite(total):
                        self._catch_up()
                elif is_plain(torch, gradient) and not is_capturing(torch, gradient):
                    total = gradient.detach().sum(dtype=float32)
                else:
                    return
                state.total = total if state.total is None else state.total + total
            except Exception as error:
                self._is_done = True
                self._probe.disable("nonfinite", error)

        self._patcher.hide(on_gradient)
        return on_gradient

    def _on_step(self, optimizer: Any) -> None:
        if optimizer is self._main():
            watch = self._main_watch()
        else:
            self._main = ref(optimizer)
            watch = self._watch_of(optimizer)
            self._main_watch = (lambda: None) if watch is None else ref(watch)
        self.local_sum = None if watch is None else self._check(watch, self._probe.step)

    def _on_other_step(self, optimizer: Any) -> None:
        """The optimizer that steps first in an iteration has counted it already."""
        watch = self._watch_of(optimizer)
        if watch is not None and watch is not self._main_watch():
            self._lag = 1
            self._check(watch, self._probe.step - 1)

    def _check(self, watch: _Watch, step: int) -> Any:
        verdict, total, watch.gradient.total = watch.verdict, watch.gradient.total, None
        if self._is_done:
            return None
        if verdict.skips_left and type(total) is float and isfinite(total):
            verdict.skips_left -= 1
            watch.skipped = step
            self._clear(verdict, step)
            return total
        total = begin_reading(total)
        self._read(watch, step, total)
        return total

    def _read(self, watch: _Watch, step: int, gradient_sum: Any) -> None:
        watch.verdict.skips_left, watch.skipped = 0, None
        values = _local(watch.parameter).detach()
        if is_capturing(self._torch, values):
            return
        if values.numel() > WATCHED_VALUES_MAX:
            values = values[(0,) * (values.dim() - 1)][:WATCHED_VALUES_MAX]
        scalars = (gradient_sum, values.sum(dtype=self._torch.float32))
        self._readings.read(scalars, partial(self._judge, watch.verdict, step))

    def _clear(self, verdict: _Verdict, step: int) -> None:
        verdict.finite_step, verdict.since = step, None
        self._probe.counters[format.FINITE_STEP] = step - self._lag

    def _judge(self, verdict: _Verdict, step: int, numbers: Numbers) -> None:
        gradient, parameter = numbers
        if self._is_done:
            return
        if gradient is not None and isfinite(gradient):
            self._clear(verdict, step)
        elif gradient is not None and verdict.since is None:
            verdict.since = step
        if parameter is None:
            return
        if isfinite(parameter):
            verdict.was_finite, verdict.skips_left = True, PARAMETER_SKIPS_MAX
        # A parameter may hold infinities from the start, as a mask.
        elif verdict.was_finite or isnan(parameter):
            self._is_done = True
            finite_step = verdict.finite_step
            self._probe.counters[format.FINITE_STEP] = float("nan") if finite_step is None else finite_step
            dist = self._torch.distributed
            has_subgroups = dist.is_available() and dist.is_initialized() and dist.get_pg_count() > 1
            self._probe.emit("nonfinite", step=step, localStep=verdict.since, subgroups=has_subgroups)


def _local(parameter: Any) -> Any:
    """This rank's shard of a DTensor, or the tensor itself."""
    return getattr(parameter, "_local_tensor", parameter)
