"""Replaces a function of another library so that programs can still pickle and inspect it."""
import copyreg
import functools
import types
from collections.abc import Callable
from typing import Any

_replaced_builtins: dict[int, tuple[Any, Any, str]] = {}
"""By id of the original: the original, which keeps the id valid, and where it was replaced."""


def replace(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Installs `wrapper` as attribute `name` of `owner`, a module or a class.

    pickle stores a function by module and name, and checks that this name leads to the same object. So the
    wrapper takes the name of the place where it is installed, which also loads without rankzero.
    """
    original = getattr(owner, name)
    functools.update_wrapper(wrapper, original)
    wrapper.__name__ = name
    if isinstance(owner, type):
        wrapper.__module__, wrapper.__qualname__ = owner.__module__, "%s.%s" % (owner.__qualname__, name)
    else:
        wrapper.__module__, wrapper.__qualname__ = owner.__name__, name
    if isinstance(original, types.BuiltinFunctionType):
        _replaced_builtins[id(original)] = (original, owner, name)
        copyreg.dispatch_table.setdefault(types.BuiltinFunctionType, _reduce_builtin)
    setattr(owner, name, wrapper)


def _reduce_builtin(function: Any) -> Any:
    """A reference from before the patch (`from sys import exit`) is pickled as its replacement."""
    from copy import copy  # Trainers start without it.

    replaced = _replaced_builtins.get(id(function))
    # copy() returns a function unchanged. The replacement is looked up, since it may have been wrapped again.
    return function.__reduce__() if replaced is None else (copy, (getattr(*replaced[1:]),))
