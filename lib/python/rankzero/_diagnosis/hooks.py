"""Installs the patches of patch_table.py, once per process. They do nothing while it has no probe."""

import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from .._base.interrupts import raise_if_foreign, suppress_own
from .._base.patches import replace
from . import flight_recorder, format
from .gpu import Gpu, watch_streams
from .loader_workers import watch_workers
from .loop import compiled_step, watch_batches, watch_steps
from .patch_table import CHECKS
from .patching import FAILED, After, Before, Patcher, apply, drop_frame, untimed
from .probe import Probe
from .training import Training

CUDA_OBSERVERS = ("stream_wait", "capture", "captured", "replay")
"""These patches call `enter_<name>` and `leave_<name>` of Gpu. The other observers call those of Training."""
GROUP_MODULES = ("torch.distributed.distributed_c10d", "torch.distributed.device_mesh")


class TorchHooks:
    def __init__(
        self,
        torch: Any,
        on_group: Callable[[tuple[int, int] | None], None],
        on_step: Callable[[], None],
        script: Callable[[], Any],
    ) -> None:
        """`on_group` and `on_step` may start a probe and attach it. `on_step` is for the first step only."""
        self._torch, self._on_group, self._on_step = torch, on_group, on_step
        self._script = script
        self._training: Training | None = None
        self._has_stepped = self._has_methods = self._has_cuda = False
        self._skipped: dict[str, object] = {}
        """The checks that lack a patch. Every probe of the process lists them."""
        try:
            self._patcher = Patcher(torch)
            watch_steps(self._patcher, self._after_step, self._skip)
            if torch.distributed.is_available():
                apply("group", self._watch_group, self._skip)
            apply("worker", watch_workers, self._skip)
        except Exception as error:
            raise_if_foreign(error)
            self._skip("torch", error)

    def attach(self, probe: Probe) -> None:
        if self._training is not None:
            return
        for check, error in self._skipped.items():
            probe.disable(check, error)
        if "torch" in self._skipped:
            return
        self._training = Training(self._torch, probe, self._patcher, self._script)
        if not self._has_methods:
            self._has_methods = True
            self._wrap_methods()
        if self._has_cuda:
            self._training.use_cuda()
        probe.fire("torch", self._torch)
        if self._torch.distributed.is_available() and self._torch.distributed.is_initialized():
            probe.counters[format.GROUP] = format.GROUP_READY
            self._announce_group(probe)

    def _announce_group(self, probe: Probe) -> None:
        probe.fire("group")
        with suppress_own(Exception):
            reason = flight_recorder.why_off(self._torch)
            if reason is not None and self._torch.distributed.get_world_size() > 1:
                probe.disable("flight_recorder", reason)

    def detach(self) -> None:
        self._training = compiled_step.optimizer = untimed.counters = None
        self._has_stepped = False

    def _wrap_methods(self) -> None:
        watch_batches(self._patcher, *self._observers("loader"), self._skip)
        self._observe("compile", "compiled", "autograd")
        # The checks register these hooks themselves, unless they are off.
        apply("gradient", lambda *_: None, self._skip)
        if self._torch.distributed.is_available():
            apply("reducer", lambda *_: None, self._skip)
            self._observe("wait", "ddp_init", "ddp", "fsdp")
            apply("operator", partial(self._patcher.surround_operator, *self._observers("wait")), self._skip)
        try:
            self._torch.cuda._lazy_call(self._wrap_cuda)
        except Exception as error:
            raise_if_foreign(error)
            self._skip("gpu", error)

    def _wrap_cuda(self) -> None:
        """An exception would make the initialization of CUDA fail."""
        try:
            self._has_cuda = True
            if self._training is not None:
                self._training.use_cuda()
            self._observe(*CUDA_OBSERVERS)
            apply("stream", partial(watch_streams, self._patcher, partial(self._skip, "abort")), self._skip)
        except Exception as error:
            raise_if_foreign(error)
            self._skip("gpu", error)

    def _observe(self, *names: str) -> None:
        for name in names:
            apply(
                name,
                partial(self._patcher.surround, *self._observers(name), is_wait=name == "wait"),
                self._skip,
            )

    def _observers(self, name: str) -> tuple[Before, After]:
        check, is_cuda = CHECKS[name], name in CUDA_OBSERVERS
        on_enter: Any = getattr(Gpu if is_cuda else Training, "enter_" + name, lambda *_: True)
        on_leave: Any = getattr(Gpu if is_cuda else Training, "leave_" + name, None)

        def before(target: Any) -> Training | None:
            training = self._training
            try:
                if training is not None and compiled_step.optimizer is not None:
                    training.after_compiled_step()
                return (
                    training if training and on_enter(training.gpu if is_cuda else training, target) else None
                )
            except Exception as error:
                raise_if_foreign(error)
                self._disable(check, error)
                return None

        def after(training: Training, result: Any) -> None:
            try:
                if on_leave and training is self._training:
                    on_leave(training.gpu if is_cuda else training, result)
            except Exception as error:
                raise_if_foreign(error)
                self._disable(check, error)

        return before, after

    def _disable(self, check: str, reason: object) -> None:
        if self._training is not None:
            self._training.probe.disable(check, reason)

    def _skip(self, check: str, reason: object) -> None:
        self._disable(check, self._skipped.setdefault(check, reason))

    def _after_step(self, optimizer: Any) -> None:
        try:
            if not self._has_stepped:
                self._on_step()
            if self._training is not None:
                self._training.after_step(optimizer)
        except Exception as error:
            raise_if_foreign(error)
            self._disable("timing", error)
        self._has_stepped = True

    def _watch_group(self, dist: Any, name: str) -> None:
        original = getattr(dist, name)

        def init_process_group(*args: Any, **kwargs: Any) -> Any:
            given = {**dict(zip(("backend", "init_method", "timeout", "world_size", "rank"), args)), **kwargs}
            self._set_group(format.GROUP_JOINING, lambda: (int(given["rank"]), int(given["world_size"])))
            with suppress_own(Exception):
                flight_recorder.turn_on(self._torch)
            result = FAILED
            try:
                result = original(*args, **kwargs)
                return result
            except BaseException as error:
                drop_frame(error)
                raise
            finally:
                if dist.is_initialized():
                    self._set_group(format.GROUP_READY, lambda: (dist.get_rank(), dist.get_world_size()))
                if result is not FAILED and self._training is not None:
                    self._announce_group(self._training.probe)

        def destroy_process_group(*args: Any, **kwargs: Any) -> Any:
            group = args[0] if args else kwargs.get("group")
            if self._training is not None and (group is None or group is dist.group.WORLD):
                self._training.probe.fire("destroy")
                self._training.probe.counters[format.GROUP] = format.GROUP_DESTROYED
            return original(*args, **kwargs)

        wrapper = init_process_group if name == "init_process_group" else destroy_process_group
        replace(dist, name, wrapper)
        for module in map(sys.modules.get, GROUP_MODULES):
            if getattr(module, name, None) is original:
                setattr(module, name, wrapper)

    def _set_group(self, state: int, place: Callable[[], tuple[int, int]]) -> None:
        group = None
        with suppress_own(Exception):  # The arguments are optional.
            group = place()
        with suppress_own(Exception):
            self._on_group(group)
        if self._training is not None:
            self._training.probe.counters[format.GROUP] = state
