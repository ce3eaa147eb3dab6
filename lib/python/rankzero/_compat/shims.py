"""What the stand-ins for other trackers share: what is missing says so once, and never stops training."""
import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from types import FunctionType
from typing import Any

from .._base.messages import say_once as say_once


class Missing:
    """Stands for anything: it can be called, read, entered and gone through, and does nothing."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        # Used as a decorator, it must not replace the script's function with one that does nothing.
        is_decorator = len(args) == 1 and not kwargs and isinstance(args[0], (FunctionType, type))
        return args[0] if is_decorator else self

    def __getattr__(self, name: str) -> "Missing":
        if name.startswith("__"):
            raise AttributeError(name)
        return Missing("%s.%s" % (self._name, name))

    def __enter__(self) -> "Missing":
        return self

    def __exit__(self, *_: Any) -> None:
        pass

    def __iter__(self) -> Any:
        return iter(())

    def __bool__(self) -> bool:
        return False

    def __repr__(self) -> str:
        return "<%s: not supported by rankzero>" % self._name


def missing(tracker: str, name: str) -> Missing:
    """For `__getattr__` of a stand-in."""
    if name.startswith("__"):
        raise AttributeError(name)
    say_once(tracker, name, "it is not supported by rankzero and does nothing")
    return Missing("%s.%s" % (tracker, name))


@contextmanager
def environment(values: Mapping[str, str | None]) -> Iterator[None]:
    """For whoever is started meanwhile: what is set already stays, and children of training never see it."""
    fresh = {name: value for name, value in values.items() if value and not os.environ.get(name)}
    os.environ.update(fresh)
    try:
        yield
    finally:
        for name in fresh:
            os.environ.pop(name, None)
