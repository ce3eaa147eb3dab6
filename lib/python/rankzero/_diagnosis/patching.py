"""Wraps PyTorch functions so that Dynamo, pybind11 and tracebacks behave as they do without the wrapper."""

import os
from types import CodeType
from typing import Any, Callable, List

from .._base.patches import replace
from .probe import Probe

NOTHING: Any = object()


class Patcher:
    """Raises AttributeError if this version of PyTorch offers no way to hide code from Dynamo."""

    def __init__(self, torch: Any) -> None:
        self._frames = torch._C._dynamo.eval_frame
        compiler = getattr(torch, "compiler", None)
        self.is_traced: Callable[[], bool] = (
            getattr(compiler, "is_dynamo_compiling", None) or torch._utils.is_compiling
        )
        """A constant for Dynamo, which then leaves the rest of a hook out of its graph."""

    def hide(self, *functions: Any, callees: bool = True) -> None:
        """Keeps Dynamo from compiling these functions when eager code calls them inside `torch.compile`.

        Unlike `torch.compiler.disable`, this causes no graph break and does not import Dynamo.
        """
        frames = self._frames
        for function in functions:
            code: CodeType = function.__code__
            if hasattr(frames, "set_code_exec_strategy"):
                action = frames._FrameAction
                strategy = frames._FrameExecStrategy(action.SKIP, action.SKIP if callees else action.DEFAULT)
                frames.set_code_exec_strategy(code, strategy)
            else:
                frames.skip_code(code)

    def shield(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Hides a function with all that it calls, also in versions of PyTorch that cannot skip callees."""
        self.hide(function)
        if hasattr(self._frames, "set_code_exec_strategy"):
            return function
        set_eval_frame, is_traced = self._frames.set_eval_frame, self.is_traced

        def shielded(*args: Any) -> Any:
            if is_traced():
                return function(*args)
            previous = set_eval_frame(None)
            try:
                return function(*args)
            finally:
                set_eval_frame(previous)

        self.hide(shielded)
        return shielded

    def surround(
        self, owner: Any, name: str, before: Callable[[Any], Any], after: Callable[[Any, Any], None]
    ) -> None:
        """Calls `before(self)` and `after(token, result)` around a method or function. Neither may raise.

        `token` is what `before` returned. `result` is FAILED if the method raised.
        """
        original, is_traced = getattr(owner, name), self.is_traced
        before, after = self.shield(before), self.shield(after)

        def wrapper(self: Any = NOTHING, *args: Any, **kwargs: Any) -> Any:
            if is_traced():
                return original(**kwargs) if self is NOTHING else original(self, *args, **kwargs)
            token, result = before(self), FAILED
            try:
                result = original(**kwargs) if self is NOTHING else original(self, *args, **kwargs)
                return result
            except BaseException as error:
                drop_frame(error)
                raise
            finally:
                after(token, result)

        # pybind11 recognizes the call of a base method from an override by the name and first argument of
        # the calling frame. With another name, a Python subclass of ProcessGroup would recurse forever.
        wrapper.__code__ = wrapper.__code__.replace(co_name=name)
        self.hide(wrapper, callees=False)
        self.hide(drop_frame)
        replace(owner, name, wrapper)

    def surround_operator(
        self, packet: Any, before: Callable[[Any], Any], after: Callable[[Any, Any], None]
    ) -> None:
        """Like `surround`, for an operator of `torch.ops`, which compiled graphs call too."""

        class Operator:
            def __init__(self, native: Any) -> None:
                self.native = native

            def __call__(self, *args: Any, **kwargs: Any) -> Any:
                return self.native(*args, **kwargs)

            # PyTorch's tables are keyed by this hash.
            def __hash__(self) -> int:
                return hash(self.native)

            def __getattr__(self, name: str) -> Any:
                return getattr(object.__getattribute__(self, "native"), name)

        self.hide(Operator.__call__, callees=False)
        self.surround(Operator, "__call__", before, after)
        for each in (packet.default, packet):
            each._op = Operator(each._op)


class GradientHooks:
    """The hooks of one check on parameters. They are removed with the probe, and keep no tensor alive."""

    def __init__(self, torch: Any, probe: Probe) -> None:
        self._torch, self._pid = torch, os.getpid()
        self._handles: List[Any] = []
        probe.on("close", self._remove)

    def add(self, parameter: Any, hook: Any, state: object) -> None:
        hook.owner, hook.state = self, state
        self._handles = [each for each in self._handles if each.hooks_dict_ref() is not None]
        # Otherwise, pickling the parameter would warn that the hook is left out.
        self._handles.append(parameter.register_hook(self._torch.utils.hooks.unserializable_hook(hook)))

    def state_of(self, parameter: Any) -> Any:
        """None without a hook. Scripts may create a new optimizer for the same parameters in every epoch."""
        hooks = (parameter._backward_hooks or {}).values()
        return next((hook.state for hook in hooks if getattr(hook, "owner", None) is self), None)

    def _remove(self) -> None:
        # A forked child must not free the device memory that a hook holds.
        while self._handles and os.getpid() == self._pid:
            self._handles.pop().remove()


FAILED: Any = object()


def drop_frame(error: BaseException) -> None:
    """Removes the wrapper that caught an exception from its traceback. Python 3.11 and later honor this."""
    if error.__traceback__ is not None:
        error.__traceback__ = error.__traceback__.tb_next
