"""Records whether this rank's own gradient was non-finite before averaging.

For each optimizer, it watches one small parameter near the input, whose gradient depends on almost the whole
forward and backward pass. Nothing is reported until the parameter itself is damaged: GradScaler and other
loss scalers overflow by design, and skip the update.

A `nonfinite` record reports the first damage. A script may restore its weights, so a `diverged` record
reports that the parameter has stayed NaN. Another one, without a step, withdraws it if the script discards
that model. Only the aggregator knows if a divergence ends the job.
"""

from functools import partial
from math import isfinite, isnan
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet, finalize

from . import format
from .limits import DIVERGED_STEPS, WATCHED_OPTIMIZERS_MAX, WATCHED_VALUES_MAX
from .patching import GradientHooks
from .probe import Probe
from .tensors import (
    Numbers,
    Readings,
    begin_reading,
    has_memory,
    is_capturing,
    is_plain,
    load_kernels,
    nan_test,
    trainable,
)


class _Damage:
    """The latest consecutive steps that have left a parameter non-finite."""

    onset: dict[str, Any] | None = None
    """What was known in the first of them. None while the parameter is intact."""
    nan_steps = 0
    """Those at the end that have left a NaN. A model can keep training with an infinite bias."""
    last_step: int | None = None
    last_reading = 0
    """The number of readings of all parameters, up to its latest one."""
    longest_gap = 0
    """The most readings of other parameters between two of its own, as when a GAN's models take turns."""
    is_freed = False


class _Gradient:
    """The sum of a parameter's local gradients in one step. It belongs to the parameter's hook."""

    total: Any = None

    def __init__(self) -> None:
        self.damage = _Damage()
        """Kept here, because a script may create a new optimizer for the parameter in every epoch."""


class _Verdict:
    """What the readings of one parameter have shown. They may arrive after the parameter is gone."""

    finite_step: int | None = None
    since: int | None = None
    """The first of the latest consecutive steps with a non-finite local gradient."""
    was_finite = False


class _Watch(NamedTuple):
    """It lives only as long as its optimizer. `swap_tensors` refuses a weakly referenced tensor."""

    parameter: Any
    gradient: _Gradient
    verdict: _Verdict


class NonfiniteCheck:
    def __init__(self, probe: Probe, torch: Any) -> None:
        self._probe, self._torch = probe, torch
        self._readings = Readings()
        self._hooks = GradientHooks(torch, probe)
        self._watches: WeakKeyDictionary[Any, _Watch | None] = WeakKeyDictionary()
        self._main: _Verdict | None = None
        self._fsdp_groups: WeakSet[Any] = WeakSet()
        self.local_sum: Any = None
        """The sum of the local gradients of the step that has just ended, as `Readings` takes it, or None."""
        self._was_damaged = self._was_freed = False
        self._reading_count = 0
        self._diverged: dict[_Damage, dict[str, Any]] = {}
        """The onset for each parameter that has stayed NaN and is still in use, oldest first."""
        self._lag = 0
        """With several optimizers, a step is known to be finite only when the next one ends."""
        probe.on("model", self._on_model)
        probe.on("sharded", self._on_sharded)
        probe.on("step", self._on_step)
        probe.on("other_step", self._on_other_step)
        probe.on("exit", self._on_exit)

    def _on_model(self, model: Any) -> None:
        """Under DDP, the first step is covered too. Otherwise, the parameters are unknown until it ends."""
        self._gradient_of(self._choose([each for each in model.parameters() if each.requires_grad]))

    def _on_sharded(self, group: Any) -> None:
        self._fsdp_groups.add(group)

    def _on_exit(self) -> None:
        self._readings.poll()

    def _choose(self, parameters: list[Any]) -> Any:
        usable = [
            each for each in parameters if is_plain(self._torch, _local(each)) and each.is_floating_point()
        ]
        hooked = (each for each in usable if self._hooks.state_of(each) is not None)
        small = (each for each in usable if 0 < each.numel() <= WATCHED_VALUES_MAX)
        for candidates in (hooked, small):
            for each in candidates:
                return each
        return min(usable, key=lambda each: each.numel(), default=None)

    def _watch_of(self, optimizer: Any, is_main: bool) -> _Watch | None:
        if optimizer not in self._watches:
            # Megatron's optimizers hold copies in fp32, which need no gradient of their own.
            everything = [each for group in optimizer.param_groups for each in group["params"]]
            parameter = self._choose(trainable(optimizer) or everything)
            others = [each for each in self._watches.values() if each is not None]
            # An optimizer may wrap another one.
            watch = next((each for each in others if each.parameter is parameter), None)
            if watch is None and parameter is not None and (is_main or len(others) < WATCHED_OPTIMIZERS_MAX):
                watch = _Watch(parameter, self._gradient_of(parameter) or _Gradient(), _Verdict())
                self._probe.counters[format.WATCHED] = 1
            self._watches[optimizer] = watch
        return self._watches[optimizer]

    def _gradient_of(self, parameter: Any) -> _Gradient | None:
        if parameter is None:
            return None
        load_kernels(self._torch, _local(parameter).device)
        if parameter.numel() > WATCHED_VALUES_MAX:
            return None
        source = parameter
        # FSDP2 computes with an unsharded copy, and gives the shard only the averaged gradient.
        for each in (each for group in self._fsdp_groups for each in group.fsdp_params):
            if each.sharded_param is parameter:
                source = getattr(each, "_unsharded_param", None)
        if source is None or not is_plain(self._torch, source) or not source.requires_grad:
            return None
        gradient: _Gradient | None = self._hooks.state_of(source)
        if gradient is None:
            gradient = _Gradient()
            self._hooks.add(
                source, self._probe.guarded("nonfinite", partial(self._add_gradient, gradient)), gradient
            )
            if self._hooks.state_of(source) is gradient:
                on_freed = self._probe.guarded("nonfinite", partial(self._on_freed, gradient.damage))
                finalize(gradient, on_freed).atexit = False
        return gradient

    def _add_gradient(self, state: _Gradient, gradient: Any) -> None:
        torch, off = self._torch, self._probe.disabled
        if "values" in off or "nonfinite" in off:
            return
        if is_plain(torch, gradient) and not is_capturing(torch, gradient):
            total = gradient.detach().sum(dtype=torch.float32)
            state.total = total if state.total is None else state.total + total

    def _on_step(self, optimizer: Any) -> None:
        watch = self._watch_of(optimizer, is_main=True)
        self._main = None if watch is None else watch.verdict
        self.local_sum = None if watch is None else self._check(watch, self._probe.step)

    def _on_other_step(self, optimizer: Any) -> None:
        """The optimizer that steps first in an iteration has counted it already."""
        watch = self._watch_of(optimizer, is_main=False)
        if watch is not None and watch.verdict is not self._main:
            self._lag = 1
            self._check(watch, self._probe.step - 1)

    def _check(self, watch: _Watch, step: int) -> Any:
        total, watch.gradient.total = watch.gradient.total, None
        values = _local(watch.parameter).detach()
        if is_capturing(self._torch, values):
            return None
        if values.numel() > WATCHED_VALUES_MAX:
            values = values[(0,) * (values.dim() - 1)][:WATCHED_VALUES_MAX]
        total = begin_reading(total)
        scalars = (total, nan_test(self._torch, values) if has_memory(values) else None)
        if scalars[1] is None and not self._was_freed:
            self._was_freed = True
            self._probe.emit("freed")
        self._readings.read(scalars, partial(self._judge, watch.verdict, watch.gradient.damage, step))
        return None if self._was_damaged else total

    def _judge(self, verdict: _Verdict, damage: _Damage, step: int, numbers: Numbers) -> None:
        gradient, parameter = numbers
        self._reading_count += 1
        if damage.last_reading:
            damage.longest_gap = max(damage.longest_gap, self._reading_count - damage.last_reading - 1)
        damage.last_reading = self._reading_count
        if gradient is not None and isfinite(gradient):
            verdict.finite_step, verdict.since = step, None
            if not self._was_damaged:
                self._probe.counters[format.FINITE_STEP] = step - self._lag
        elif gradient is not None and verdict.since is None:
            verdict.since = step
        if parameter is None:
            return
        if self._diverged and not isnan(parameter):
            self._withdraw_idle()
        if isfinite(parameter):
            verdict.was_finite, damage.onset = True, None
        # A parameter may hold infinities from the start, as a mask.
        elif verdict.was_finite or isnan(parameter):
            self._on_damage(verdict, damage, step, isnan(parameter))
        else:
            damage.onset = None

    def _on_damage(self, verdict: _Verdict, damage: _Damage, step: int, is_nan: bool) -> None:
        finite_step = verdict.finite_step
        if damage.onset is None:
            dist = self._torch.distributed
            has_subgroups = dist.is_available() and dist.is_initialized() and dist.get_pg_count() > 1
            origin = {"localStep": verdict.since, "finiteStep": finite_step, "subgroups": has_subgroups}
            damage.onset, damage.nan_steps = {"step": step, **origin}, 0
        if not self._was_damaged:
            self._was_damaged = True
            self._probe.counters[format.FINITE_STEP] = float("nan") if finite_step is None else finite_step
            self._probe.emit("nonfinite", **damage.onset)
        # A wrapped or a second optimizer reads its parameter several times in one step.
        damage.nan_steps = damage.nan_steps + (step != damage.last_step) if is_nan else 0
        damage.last_step = step
        # The first of these steps began with an intact parameter.
        if damage.nan_steps > DIVERGED_STEPS and not damage.is_freed and damage not in self._diverged:
            self._diverged[damage] = damage.onset
            if len(self._diverged) == 1:
                self._probe.emit("diverged", **damage.onset)

    def _withdraw_idle(self) -> None:
        """A model is discarded once an intact one has taken its turns. Its next step reports it again."""
        for damage in list(self._diverged):
            if self._reading_count - damage.last_reading > 2 * damage.longest_gap:
                self._withdraw(damage)

    def _on_freed(self, damage: _Damage) -> None:
        """Runs in any thread, when the parameter's hook and its optimizers are gone."""
        damage.is_freed = True
        self._withdraw(damage)

    def _withdraw(self, damage: _Damage) -> None:
        if self._diverged.pop(damage, None) is not None:
            remaining = list(self._diverged.values())
            self._probe.emit("diverged", **(remaining[0] if remaining else {"step": None}))


def _local(parameter: Any) -> Any:
    """This rank's shard of a DTensor, or the tensor itself."""
    return getattr(parameter, "_local_tensor", parameter)
