"""Wraps PyTorch functions so that Dynamo, pybind11 and tracebacks behave as they do without the wrapper."""

import os
import sys
from collections.abc import Callable
from functools import partial, reduce
from inspect import isfunction, signature, unwrap
from types import CodeType, SimpleNamespace
from typing import Any

from .._base.interrupts import raise_if_foreign
from .._base.patches import replace
from .format import COLLECTIVES
from .imports import when_imported
from .patch_table import CHECKS, NEWEST, OLDEST, TARGETS
from .probe import Probe

NOTHING: Any = object()
FAILED: Any = object()
untimed = SimpleNamespace(counters=None)
"""Has the probe's counters during a step that the GPU's clock leaves out."""
Before = Callable[[Any], Any]
After = Callable[[Any, Any], None]
Disable = Callable[[str, Exception], None]


def apply(name: str, install: Callable[[Any, str], Any], disable: Disable) -> None:
    """Calls `install(owner, attribute)` for each target of a patch, once its module is imported."""
    version = ".".join(sys.modules["torch"].__version__.split(".")[:2])
    is_newer = _numbers(version) > _numbers(NEWEST)

    def apply_to(since: str, target: str, module: Any) -> None:
        path, _, parameters = target.rstrip(")").partition("(")
        *owners, attribute = path.split(".")
        try:
            owner = reduce(getattr, owners, module)
            function = getattr(owner, attribute)
            if is_newer and _has_changed(function, parameters):
                raise TypeError("%s has changed in PyTorch %s; upgrade rankzero" % (path, version))
            install(owner, attribute)
        except Exception as error:
            raise_if_foreign(error)
            if since == OLDEST or _numbers(version) >= _numbers(since) or type(error) is not AttributeError:
                disable(CHECKS[name], error)

    for since, module, target in TARGETS[name]:
        when_imported(module, partial(apply_to, since, target))


def _numbers(version: str) -> list[int]:
    return [int(each) for each in version.split(".")]


def _has_changed(function: Any, parameters: str) -> bool:
    """Native functions have no signature to compare."""
    is_python = isfunction(unwrap(function))
    if not parameters or not is_python:
        return bool(parameters) != is_python
    names, found = parameters.split(","), list(signature(function).parameters.values())
    rest = [each for each in found[len(names) :] if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]
    return [each.name for each in found[: len(names)]] != names or any(
        each.default is each.empty for each in rest
    )


class Patcher:
    """Raises AttributeError if this version of PyTorch offers no way to hide code from Dynamo."""

    def __init__(self, torch: Any) -> None:
        self._frames = torch._C._dynamo.eval_frame
        self.is_recent = hasattr(self._frames, "set_code_exec_strategy")
        """PyTorch 2.7 or later."""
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
        if self.is_recent:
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

    def surround(self, before: Before, after: After, owner: Any, name: str, is_wait: bool = False) -> None:
        """Calls `before(self)` and `after(token, result)` around a method or function. Neither may raise.

        `token` is what `before` returned, unless that is None. `result` is FAILED if the method raised.
        A step may have thousands of waits, so in an untimed one they are only counted.
        """
        original, is_traced = getattr(owner, name), self.is_traced
        before, after = self.shield(before), self.shield(after)

        def wrapper(self: Any = NOTHING, *args: Any, **kwargs: Any) -> Any:
            if is_traced():
                return original(**kwargs) if self is NOTHING else original(self, *args, **kwargs)
            token, result = None, FAILED
            counters = untimed.counters if is_wait else None
            if counters is None:
                token = before(self)
            else:
                counters[COLLECTIVES] += 1
            try:
                result = original(**kwargs) if self is NOTHING else original(self, *args, **kwargs)
                return result
            except BaseException as error:
                drop_frame(error)
                raise
            finally:
                if token is not None:
                    after(token, result)

        # pybind11 recognizes the call of a base method from an override by the name and first argument of
        # the calling frame. With another name, a Python subclass of ProcessGroup would recurse forever.
        wrapper.__code__ = wrapper.__code__.replace(co_name=name)
        self.hide(wrapper, callees=False)
        self.hide(drop_frame)
        replace(owner, name, wrapper)

    def surround_operator(self, before: Before, after: After, owner: Any, name: str) -> None:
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
        self.surround(before, after, Operator, "__call__", is_wait=True)
        packet = getattr(owner, name)
        for each in (packet.default, packet):
            each._op = Operator(each._op)


class GradientHooks:
    """The autograd hooks of one check. They are removed with the probe, and keep no tensor alive."""

    def __init__(self, torch: Any, probe: Probe) -> None:
        self._torch, self._probe, self._pid = torch, probe, os.getpid()
        self._handles: list[Any] = []
        probe.on("close", self._remove)
        probe.on("compiled_autograd", self._remove)

    def add(self, owner: Any, hook: Any, state: object = None) -> None:
        """`owner` is a parameter or a node of autograd."""
        if "gradients" in self._probe.disabled:
            return
        hook.owner, hook.state = self, state
        self._handles = [each for each in self._handles if each.hooks_dict_ref() is not None]
        # Otherwise, pickling the parameter would warn that the hook is left out.
        self._handles.append(owner.register_hook(self._torch.utils.hooks.unserializable_hook(hook)))

    def state_of(self, parameter: Any) -> Any:
        """None without a hook. Scripts may create a new optimizer for the same parameters in every epoch."""
        hooks = (parameter._backward_hooks or {}).values()
        return next((hook.state for hook in hooks if getattr(hook, "owner", None) is self), None)

    def _remove(self) -> None:
        # A forked child must not free the device memory that a hook holds.
        while self._handles and os.getpid() == self._pid:
            self._handles.pop().remove()


def drop_frame(error: BaseException) -> None:
    """Removes the wrapper that caught an exception from its traceback. Python 3.11 and later honor this."""
    if error.__traceback__ is not None:
        error.__traceback__ = error.__traceback__.tb_next
