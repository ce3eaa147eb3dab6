"""Advances the tick of `_base/ticks.py` at the optimizer steps that all ranks take together.

A tick that differs between ranks would separate calls that belong together. So a step counts only for the
backward passes in which every rank has reduced the gradients of its parameters. A step without such a pass
counts nothing, and a rank that has skipped a step catches up with its next one.
"""

import os
import sys
from collections.abc import Callable, Iterable
from functools import partial
from importlib import import_module
from typing import Any
from weakref import WeakKeyDictionary, ref

from .._base import ticks
from .._base.dtensor import is_dtensor
from .._base.interrupts import raise_if_foreign
from .imports import when_imported
from .loop import watch_steps
from .patching import Patcher, apply

JUMP = 2**26
"""Ranks that may have taken unequal numbers of steps continue at the next multiple of this."""
EQUAL_HOOKS = ("default_hooks", "powerSGD_hook")
"""Modules of the DDP communication hooks that give all ranks the same gradient."""


class Passes:
    """The synchronized backward passes of some parameters since their last optimizer step."""

    def __init__(self, ranks: int, parameters: Iterable[Any]) -> None:
        self.ranks = ranks
        """How many ranks take part in each."""
        self.members = set(map(id, parameters))
        self.count = 0
        self.is_expected = False
        """The next backward pass is a synchronized one. Without a gradient hook, it stands for that pass."""


class Clock:
    def __init__(self) -> None:
        self.current = ticks.current
        self._world_size = 0
        self._is_from_run = self._is_installed = self._is_off = False
        self._has_compiled_autograd = False
        self._default_group: Callable[[], Any] | None = None
        self._models: WeakKeyDictionary[Any, Passes] = WeakKeyDictionary()
        self._optimizers: WeakKeyDictionary[Any, list[Passes]] = WeakKeyDictionary()
        self._handles: list[Any] = []

    def publish_to(self, current: Any) -> None:
        """Under `rankzero run`, the logger has another copy of the package, with a counter of its own."""
        current[0] = self.current[0]
        self.current = current

    def start(self, world_size: int, is_from_run: bool) -> None:
        """Starts counting, unless the process is the only rank. All ranks must call it at the same step.

        Args:
            world_size: The number of ranks that must step together.
            is_from_run: Whether `init()` has resolved that number. It then overrides the launcher's.
        """
        if world_size <= 1 or (self._is_from_run and not is_from_run):
            return
        self._is_from_run = is_from_run
        if world_size != self._world_size:
            self._world_size, self.current[0] = world_size, 0
        if not self._is_installed:
            self._is_installed = True
            os.register_at_fork(after_in_child=self._in_child)
            when_imported("torch", self._install)

    def _in_child(self) -> None:
        self._world_size = self.current[0] = 0
        self._is_from_run, self._default_group = False, None

    def _install(self, _: Any) -> None:
        self._torch = torch = import_module("torch")  # Another thread may still be importing it.
        if not torch.distributed.is_available():
            return
        self._patcher = patcher = Patcher(torch)
        autograd = sys.modules.get("torch._dynamo.compiled_autograd")
        self._has_compiled_autograd = getattr(autograd, "compiled_autograd_enabled", False)
        for name, listener in (
            ("join", self._leave_join),
            ("autograd", self._enter_autograd),
            ("ddp", self._before_ddp),
            ("fsdp_backward", self._after_fsdp),
        ):
            surround = partial(patcher.surround, self._guarded(listener), lambda *_: None)
            apply(name, surround, self._stop)
        apply("accumulated", lambda *_: None, self._stop)
        watch_steps(patcher, self._guarded(self._after_step), self._stop)

    def _guarded(self, listener: Callable[[Any], None]) -> Callable[[Any], None]:
        def guarded(target: Any) -> None:
            try:
                listener(target)
            except Exception as error:
                raise_if_foreign(error)
                self._stop()

        return guarded

    def _stop(self, *_: object) -> None:
        """For a PyTorch that is not as expected, which all ranks find at the same point."""
        self._is_off = True

    def _after_step(self, optimizer: Any) -> None:
        sources = self._optimizers.get(optimizer)
        if sources is None:
            sources = self._optimizers[optimizer] = self._sources_of(optimizer)
        most = 0
        for passes in sources:
            count = passes.count or passes.is_expected
            passes.count, passes.is_expected = 0, False
            if count > most and passes.ranks == self._world_size:
                most = count
        if most and not self._is_off:
            self.current[0] += most

    def _sources_of(self, optimizer: Any) -> list[Passes]:
        parameters = [each for group in optimizer.param_groups for each in group["params"]]
        sources = [each for each in self._models.values() if not each.members.isdisjoint(map(id, parameters))]
        sharded = next(filter(self._is_sharded_over_all, parameters), None)
        return sources if sharded is None else [*sources, self._passes_of_sharded(sharded)]

    def _is_sharded_over_all(self, parameter: Any) -> bool:
        if not is_dtensor(parameter) or not parameter.requires_grad or not parameter.is_leaf:
            return False
        mesh = parameter.device_mesh
        return mesh.size() == self._world_size and any(
            not each.is_replicate() and mesh.size(at) > 1 for at, each in enumerate(parameter.placements)
        )

    def _passes_of_sharded(self, parameter: Any) -> Passes:
        """FSDP2 calls the hooks of a sharded parameter only when it has reduced the gradient."""
        for hook in (parameter._post_accumulate_grad_hooks or {}).values():
            if isinstance(getattr(hook, "passes", None), Passes):  # An earlier optimizer has added it.
                return hook.passes  # type: ignore[no-any-return]
        passes = self._new_passes(self._world_size, ())
        passes.is_expected = parameter.grad is not None

        def on_gradient(_: Any) -> None:
            passes.count += 1

        self._add_hook(parameter, on_gradient, passes)
        return passes

    def _before_ddp(self, model: Any) -> None:
        if model.require_backward_grad_sync and self._torch.is_grad_enabled():
            (self._models.get(model) or self._add_ddp(model)).is_expected = True

    def _add_ddp(self, model: Any) -> Passes:
        """At its first forward pass, since the constructor may have run before `init()`."""
        trainable = [each for each in model._module_parameters if each.requires_grad]
        ranks = model.process_group.size() if has_equal_gradients(model) else -1
        passes = self._add_model(model, ranks, trainable)

        def on_gradient(_: Any) -> None:
            passes.count += passes.is_expected
            passes.is_expected = False

        # With these options, a parameter may get a gradient on some ranks only.
        if (
            trainable
            and ranks == self._world_size
            and not (model.find_unused_parameters or model.static_graph)
        ):
            self._add_hook(trainable[0], on_gradient, passes)
        return passes

    def _after_fsdp(self, root: Any) -> None:
        """At the end of a backward pass of FSDP1."""
        if root._sync_gradients:
            (self._models.get(root) or self._add_fsdp(root)).count += 1

    def _add_fsdp(self, root: Any) -> Passes:
        flat = [handle.flat_param for handle in root._all_handles]
        originals = [each for parameter in flat for each in parameter._params or ()]
        replicas = getattr(root, "_inter_node_pg", None)
        ranks = root.process_group.size() * (1 if replicas is None else replicas.size())
        return self._add_model(root, ranks if root._comm_hook is None else -1, [*flat, *originals])

    def _add_model(self, model: Any, ranks: int, parameters: list[Any]) -> Passes:
        passes = self._models[model] = self._new_passes(ranks, parameters)
        self._optimizers.clear()
        return passes

    def _new_passes(self, ranks: int, parameters: Iterable[Any]) -> Passes:
        if ranks == self._world_size:
            group = self._torch.distributed.group.WORLD
            # The failure of the previous group may have reached the ranks at different steps.
            if self._default_group is not None and self._default_group() is not group:
                self._jump()
            self._default_group = ref(group)
        return Passes(ranks, parameters)

    def _add_hook(self, parameter: Any, hook: Any, passes: Passes) -> None:
        if not self._has_compiled_autograd:
            hook.passes = passes
            self._patcher.hide(hook)
            self._handles = [each for each in self._handles if each.hooks_dict_ref() is not None]
            self._handles.append(parameter.register_post_accumulate_grad_hook(hook))

    def _enter_autograd(self, compiler: Any) -> None:
        """Compiled autograd would trace the gradient hooks."""
        if compiler is not None:
            self._has_compiled_autograd = True
            while self._handles:
                self._handles.pop().remove()

    def _leave_join(self, join: Any) -> None:
        if join._enable and join._process_group.size() == self._world_size:
            self._jump()

    def _jump(self) -> None:
        for sources in (self._models.values(), *self._optimizers.values()):
            for passes in sources:
                passes.count, passes.is_expected = 0, False
        if not self._is_off:
            self.current[0] = (self.current[0] // JUMP + 1) * JUMP


def has_equal_gradients(model: Any) -> bool:
    """False for a DDP model with a communication hook that may leave out ranks, as that of local SGD does."""
    modules = [getattr(hook, "__module__", "").rpartition(".")[2] for hook, _ in model._comm_hooks]
    return all(module in EQUAL_HOOKS for module in modules)


clock = Clock()
"""One per process, since the hooks are."""
