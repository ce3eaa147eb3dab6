"""Times the waits of DDP's reducer, which has no Python code.

With PyTorch's `nccl2` backend, the training stream waits for a bucket as soon as the reducer launches it,
inside a hook of the bucket's last gradient. The process group announces the launch, and a second hook of
that gradient ends the wait, also if a communication hook has launched the bucket. If DDP was built on another
stream, as Lightning does it, that stream waits instead, and the training stream waits for it from the last
launch to the end of the backward pass.
"""

from typing import Any
from weakref import WeakSet

from .._base.interrupts import suppress_own
from .patching import GradientHooks
from .probe import Probe
from .timing import COMPUTE, WAIT, StepTimer

HOOK_ID = 0x727A
"""Identifies our hook among those of a process group."""


class BucketWaits:
    def __init__(self, torch: Any, probe: Probe, timer: StepTimer) -> None:
        self._torch, self._probe, self._timer = torch, probe, timer
        self._hooks = GradientHooks(torch, probe)
        self._groups: WeakSet[Any] = WeakSet()
        self._key = "rankzero " + probe.directory
        """In the metadata of the autograd nodes that have the second hook."""
        self._is_waiting = self._is_deferred = False
        probe.on("model", self._on_model)
        probe.on("destroy", self._unhook)
        probe.on("exit", self._unhook)

    def _on_model(self, model: Any) -> None:
        group = model.process_group
        is_timed = model.device_type == "cuda" and "timing" not in self._probe.disabled
        if is_timed and hasattr(group, "register_pre_hook") and group not in self._groups:
            self._groups.add(group)
            group.register_pre_hook(HOOK_ID, self._probe.guarded("timing", self._on_launch))

    def _unhook(self) -> None:
        """A group that outlives the interpreter must hold no Python object."""
        for group in list(self._groups):
            with suppress_own(Exception):
                group.unregister_pre_hook(HOOK_ID)
        self._groups.clear()

    def _on_launch(self, _: Any) -> None:
        node, clock = self._torch._C._current_autograd_node(), self._timer.device
        if node is None or self._is_waiting or not hasattr(node, "variable"):
            return
        stream = None if clock is None else clock.stream
        if stream is not None and stream != self._torch.cuda.current_stream():
            self._is_deferred = True
            clock.end_phase(COMPUTE)
        elif self._key not in node.metadata:
            node.metadata[self._key] = False
            # Autograd is iterating over the hooks of this node now.
            later = self._probe.guarded("timing", lambda: self._hook(node))
            self._torch.autograd.Variable._execution_engine.queue_callback(later)
            if clock is not None:
                clock.skip_step()
        elif clock is not None and node.metadata[self._key]:
            self._is_waiting = True
            clock.enter(WAIT)

    def end_backward(self) -> None:
        """Call from the first of autograd's final callbacks."""
        if self._is_deferred:
            self._is_deferred = False
            self._timer.device.end_phase(WAIT)

    def _hook(self, node: Any) -> None:
        self._hooks.add(node, self._probe.guarded("timing", self._after_gradient))
        node.metadata[self._key] = True

    def _after_gradient(self, _inputs: Any, _outputs: Any) -> None:
        if self._is_waiting:
            self._is_waiting = False
            self._timer.device.leave(WAIT)
