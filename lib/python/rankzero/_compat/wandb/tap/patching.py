"""Wrappers for functions of the installed wandb. An error in rankzero's part only causes a warning."""

from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any

from ...._base.interrupts import is_foreign
from ...._base.patches import replace
from ...shims import say_once


def find(path: str) -> Any:
    """The object at `module:attribute.attribute` below `wandb`, or None if this version has none."""
    module, _, attributes = path.partition(":")
    try:
        found: Any = import_module("wandb." + module if module else "wandb")
    except ImportError:
        return None
    for name in filter(None, attributes.split(".")):
        found = getattr(found, name, None)
    return found


def first_missing(paths: Iterable[str]) -> str | None:
    return next((path for path in paths if find(path) is None), None)


def report(what: str, error: Exception) -> None:
    """Warns about an error of ours. One from the script's signal handler is raised again."""
    if is_foreign(error):
        raise error
    say_once("wandb", what, "the call was not recorded (%s: %s)" % (type(error).__name__, error))


def guarded(what: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    try:
        return function(*args, **kwargs)
    except Exception as error:
        return report(what, error)


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function with `wrapper`, which gets the original as its first argument."""
    original = getattr(owner, name)
    replace(owner, name, lambda *args, **kwargs: wrapper(original, *args, **kwargs))


def skip(owner: Any, *names: str) -> None:
    """Makes these functions do nothing, where this version has them."""
    for name in names:
        if hasattr(owner, name):
            replace(owner, name, lambda *_, **__: None)
