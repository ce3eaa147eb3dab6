"""Wraps PyTorch functions so that Dynamo, pybind11 and tracebacks behave as they do without the wrapper."""

from types import CodeType
from typing import Any, Callable

from .._base.patches import replace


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

    def surround(
        self, owner: Any, name: str, before: Callable[[Any], Any], after: Callable[[Any, Any], None]
    ) -> None:
        """Calls `before(self)` and `after(token, result)` around a method. Neither may raise.

        `token` is what `before` returned. `result` is FAILED if the method raised.
        """
        original, is_traced = getattr(owner, name), self.is_traced

        def wrapper(self: Any, *args: Any, **kwargs: Any) -> Any:
            if is_traced():
                return original(self, *args, **kwargs)
            token, result = before(self), FAILED
            try:
                result = original(self, *args, **kwargs)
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
        self.hide(before, after, drop_frame)
        replace(owner, name, wrapper)


FAILED: Any = object()


def drop_frame(error: BaseException) -> None:
    """Removes the wrapper that caught an exception from its traceback. Python 3.11 and later honor this."""
    if error.__traceback__ is not None:
        error.__traceback__ = error.__traceback__.tb_next
