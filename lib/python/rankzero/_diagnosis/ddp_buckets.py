"""Times the waits of DDP's reducer, which has no Python code.

With PyTorch's `nccl2` backend, the training stream waits for a bucket as soon as the reducer launches it,
inside a hook of the bucket's last gradient. The process group announces the launch, and a second hook of
that gradient ends the wait. If DDP was built on another stream, as Lightning does it, that stream waits
instead, and the training stream waits for it from the last launch to the end of the backward pass.
"""

from contextlib import suppress
from typing import Any
from weakref import WeakSet

from .patching import Patcher
from .probe import Probe
from .timing import COMPUTE, WAIT, StepTimer

HOOK_ID = 0x727A
"""Identifies our hook among those of a process group."""


class BucketWaits:
    def __init__(self, torch: Any, probe: Probe, patcher: Patcher, timer: StepTimer) -> None:
        self._torch, self._probe, self._timer = torch, probe, timer
        self._is_traced = patcher.is_traced
        self._groups: WeakSet[Any] = WeakSet()
        self._key = "rankzero " + probe.directory
        """In the metadata of the autograd nodes that have the second hook."""
        self._is_waiting = self._is_deferred = False
        patcher.hide(self._on_launch, self._after_gradient)
        probe.on("model", self._on_model)
        probe.on("destroy", self._unhook)
        probe.on("exit", self._unhook)

    def _on_model(self, model: Any) -> None:
        group = model.process_group
        if model.device_type == "cuda" and hasattr(group, "register_pre_hook") and group not in self._groups:
            self._groups.add(group)
            group.register_pre_hook(HOOK_ID, self._on_launch)

    def _unhook(self) -> None:
        """A group that outlives the interpreter must hold no Python object."""
        for group in list(self._groups):
            with suppress(Exception):
                group.unregister_pre_hook(HOOK_ID)
        self._groups.clear()

    def _on_launch(self, _: Any) -> None:
        try:
            node, timer = self._torch._C._current_autograd_node(), self._timer
            # A collective that Python code calls is timed already.
            if node is None or timer.wait.depth or self._is_waiting or not hasattr(node, "variable"):
                return
            stream = None if timer.marks is None else timer.marks.stream
            if stream is not None and stream != self._torch.cuda.current_stream():
                self._is_deferred = True
                timer.marks.end_phase(COMPUTE)
                return
            if node.metadata.get(self._key):
                self._is_waiting = True
                if timer.marks is not None:
                    timer.marks.enter(WAIT)
                return
            if timer.marks is not None:
                timer.marks.skip_step()
            if self._key not in node.metadata:
                node.metadata[self._key] = False
                # Autograd is iterating over the hooks of this node now.
                self._torch.autograd.Variable._execution_engine.queue_callback(lambda: self._hook(node))
        except Exception as error:
            self._probe.disable("timing", error)

    def end_backward(self) -> None:
        """Call from the first of autograd's final callbacks."""
        if self._is_deferred and self._timer.marks is not None:
            self._timer.marks.end_phase(WAIT)
        self._is_deferred = False

    def _hook(self, node: Any) -> None:
        try:
            node.register_hook(self._after_gradient)
            node.metadata[self._key] = True
        except Exception as error:
            self._probe.disable("timing", error)

    def _after_gradient(self, _inputs: Any, _outputs: Any) -> None:
        if self._is_traced() or not self._is_waiting:
            return
        self._is_waiting = False
        try:
            if self._timer.marks is not None:
                self._timer.marks.leave(WAIT)
        except Exception as error:
            self._probe.disable("timing", error)
