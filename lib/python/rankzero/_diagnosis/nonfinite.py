"""Records whether this rank's own gradient was non-finite before averaging.

It watches one small parameter near the input, whose gradient depends on almost the whole forward and backward
pass. Nothing is reported until the parameter itself is damaged: GradScaler and other loss scalers overflow by
design, and skip the update.

A damaged parameter stays damaged and makes its next gradient non-finite. So on a CPU, where the gradient's
sum is known at once, most steps do not read the parameter.
"""

from functools import partial
from math import isfinite, isnan
from typing import Any, Callable, Optional
from weakref import WeakSet, ref

from . import format
from .limits import PARAMETER_SKIPS_MAX, WATCHED_VALUES_MAX
from .patching import Patcher
from .probe import Probe
from .tensors import Numbers, Readings, is_capturing, is_plain, trainable


class NonfiniteCheck:
    def __init__(self, probe: Probe, torch: Any) -> None:
        self._probe, self._torch, self._patcher = probe, torch, Patcher(torch)
        self._readings = Readings()
        self._optimizer: Callable[[], Any] = lambda: None
        self._fsdp_groups: WeakSet[Any] = WeakSet()
        # A weak reference would make `torch.utils.swap_tensors` refuse the parameter.
        self._parameter: Any = None
        self._hook: Any = None
        self._sum: Any = None
        self.local_sum: Any = None
        """The sum of the local gradients of the step that has just ended, or None."""
        self._since: Optional[int] = None
        """The first of the latest consecutive steps with a non-finite local gradient."""
        self._was_finite = self._is_done = False
        self._skips_left = 0
        self._skipped: Optional[float] = None
        """The step that has just ended, if the parameter was not read after it."""
        probe.on("model", self._on_model)
        probe.on("sharded", self._on_sharded)
        probe.on("step", self._on_step)
        probe.on("destroy", self._catch_up)
        probe.on("exit", self._on_exit)

    def _on_model(self, model: Any) -> None:
        """Under DDP, the first step is covered too. Otherwise, the parameters are unknown until it ends."""
        if self._parameter is None:
            self._watch([each for each in model.parameters() if each.requires_grad])

    def _on_sharded(self, group: Any) -> None:
        self._fsdp_groups.add(group)

    def _on_exit(self) -> None:
        self._catch_up()
        self._readings.poll()

    def _catch_up(self) -> None:
        """Reads the parameter as the last step left it, so that damage is attributed to that step."""
        if self._skipped is not None:
            self._read(int(self._skipped), None)

    def _watch(self, parameters: Any) -> None:
        torch = self._torch
        self._unhook()
        usable = [each for each in parameters if is_plain(torch, _local(each)) and each.is_floating_point()]
        self._parameter = next((each for each in usable if 0 < each.numel() <= WATCHED_VALUES_MAX), None)
        self._since, self._was_finite = None, False
        source = self._parameter
        if source is None and usable:
            self._parameter = min(usable, key=lambda each: each.numel())
        # FSDP2 computes with an unsharded copy, and gives the shard only the averaged gradient.
        for each in (each for group in self._fsdp_groups for each in group.fsdp_params):
            if each.sharded_param is source:
                source = getattr(each, "_unsharded_param", None)
        if source is not None and is_plain(torch, source) and source.requires_grad:
            self._hook = source.register_hook(self._gradient_hook())

    def _unhook(self) -> None:
        if self._hook is not None:
            self._hook.remove()
        self._hook = self._sum = None

    def _gradient_hook(self) -> Any:
        torch, is_traced = self._torch, self._patcher.is_traced
        tensor, strided, float32 = torch.Tensor, torch.strided, torch.float32

        def on_gradient(gradient: Any) -> None:
            if is_traced():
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
                self._sum = total if self._sum is None else self._sum + total
            except Exception as error:
                self._probe.disable("nonfinite", error)

        self._patcher.hide(on_gradient)
        return torch.utils.hooks.unserializable_hook(on_gradient)

    def _on_step(self, optimizer: Any) -> None:
        total = self.local_sum = self._sum
        self._sum = None
        if self._skips_left and type(total) is float and isfinite(total) and optimizer is self._optimizer():
            counters = self._probe.counters
            counters[format.FINITE_STEP] = self._skipped = counters[format.STEPS]
            self._skips_left -= 1
            self._since = None
            return
        if self._is_done:
            self._unhook()
            return
        if optimizer is not self._optimizer():
            self._optimizer = ref(optimizer)
            parameters = trainable(optimizer)
            if not any(each is self._parameter for each in parameters):
                self.local_sum = None
                self._watch(parameters)
        self._read(self._probe.step, self.local_sum)

    def _read(self, step: int, gradient_sum: Any) -> None:
        self._skips_left, self._skipped = 0, None
        if self._parameter is None:
            return
        values = _local(self._parameter).detach()
        if is_capturing(self._torch, values):
            return
        if values.numel() > WATCHED_VALUES_MAX:
            values = values[(0,) * (values.dim() - 1)][:WATCHED_VALUES_MAX]
        scalars = (gradient_sum, values.sum(dtype=self._torch.float32))
        self._readings.read(scalars, partial(self._judge, step))

    def _judge(self, step: int, numbers: Numbers) -> None:
        gradient, parameter = numbers
        if self._is_done:
            return
        if gradient is not None and isfinite(gradient):
            self._since = None
            self._probe.counters[format.FINITE_STEP] = step
        elif gradient is not None and self._since is None:
            self._since = step
        if parameter is None:
            return
        if isfinite(parameter):
            self._was_finite, self._skips_left = True, PARAMETER_SKIPS_MAX
        # A parameter may hold infinities from the start, as a mask.
        elif self._was_finite or isnan(parameter):
            self._is_done = True
            dist = self._torch.distributed
            has_subgroups = dist.is_available() and dist.is_initialized() and dist.get_pg_count() > 1
            self._probe.emit("nonfinite", step=step, localStep=self._since, subgroups=has_subgroups)


def _local(parameter: Any) -> Any:
    """This rank's shard of a DTensor, or the tensor itself."""
    return getattr(parameter, "_local_tensor", parameter)
