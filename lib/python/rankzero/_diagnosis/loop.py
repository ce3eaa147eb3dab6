"""The one optimizer hook and the one DataLoader hook of a process. Their listeners must not raise."""

import sys
from collections.abc import Callable
from typing import Any
from weakref import ref

from .patching import After, Before, Disable, Patcher, apply


class CompiledStep:
    """What a compiled `optimizer.step()` leaves, since it can call no listener.

    Dynamo replays an assignment after its graph, without a graph break or a guard on the value.
    """

    optimizer: Callable[[], Any] | None = None
    """A weak reference, until the probe's next eager hook ends the step."""
    was_seen = False


def unknown() -> None:
    """Stands for the weak reference where Dynamo cannot trace one. A strong one would keep its memory."""


compiled_step = CompiledStep()
_on_step: list[Callable[[Any], None]] = []
_on_batch: list[tuple[Before, After]] = []


def watch_steps(patcher: Patcher, listener: Callable[[Any], None], disable: Disable) -> None:
    """Calls `listener(optimizer)` at the end of each eager `optimizer.step()`."""
    is_traced, traces_ref = patcher.is_traced, patcher.is_recent

    def after_step(optimizer: Any, args: Any, kwargs: Any) -> None:
        if is_traced():
            compiled_step.optimizer, compiled_step.was_seen = ref(optimizer) if traces_ref else unknown, True
        elif not _is_inner_call(optimizer):
            for each in _on_step:
                each(optimizer)

    def install(owner: Any, name: str) -> None:
        if not _on_step:
            getattr(owner, name)(patcher.shield(after_step))
        _on_step.append(listener)

    apply("optimizer", install, disable)


def _is_inner_call(optimizer: Any) -> bool:
    """PyTorch wraps `step` of every class, so a call of `super().step()` runs the hook twice."""
    module, calls = vars(sys.modules["torch.optim.optimizer"]), []
    frame: Any = sys._getframe()
    while frame is not None:
        if frame.f_globals is module and frame.f_code.co_name == "wrapper":
            calls.append(frame)
        frame = frame.f_back
    return len(calls) > 1 and any(each.f_locals.get("self") is optimizer for each in calls[1:])


def watch_batches(patcher: Patcher, before: Before, after: After, disable: Disable) -> None:
    """Calls the listeners around `__next__` of a DataLoader, as `Patcher.surround` does."""

    def after_all(tokens: list[Any], batch: Any) -> None:
        for (_, each), token in zip(_on_batch, tokens):
            each(token, batch)

    def install(owner: Any, name: str) -> None:
        if not _on_batch:
            patcher.surround(lambda batches: [each(batches) for each, _ in _on_batch], after_all, owner, name)
        _on_batch.append((before, after))

    apply("loader", install, disable)
