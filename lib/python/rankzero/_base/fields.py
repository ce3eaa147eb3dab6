"""Reads the fields of config objects, and describes other objects in a way that is equal on all ranks.

Libraries are recognized by their attributes, so none of them is imported.
"""
import functools
import re
import sys
import types
from collections import abc
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from .interrupts import is_foreign

ADDRESS = r" at 0x[0-9a-fA-F]+"
REASON_LENGTH_MAX = 200


class Unreadable(str):
    """The text that is recorded in place of a value that could not be read."""

    reason = ""

    def __reduce__(self) -> Any:
        # A config in a checkpoint must load without rankzero.
        return str, (str(self),)


def unreadable(error: Exception, text: str = "[threw]") -> Unreadable:
    """The placeholder for a failed read. Exceptions from signal handlers are raised again."""
    if is_foreign(error):
        raise error
    placeholder = Unreadable(text)
    placeholder.reason = type(error).__name__
    with suppress(Exception):  # It may have no message.
        placeholder.reason += ": " + str(error).splitlines()[0][:REASON_LENGTH_MAX]
    return placeholder


def read_item(container: Any, key: Any) -> Any:
    """`container[key]`, or a placeholder. For OmegaConf that is the source: `???` or `${...}`."""
    try:
        return container[key]
    except Exception as error:
        try:
            source = sys.modules["omegaconf"].OmegaConf.to_container(container, resolve=False)[key]
        except Exception:
            source = None
        return unreadable(error, source) if isinstance(source, str) else unreadable(error)


def _read_attribute(owner: Any, name: str) -> Any:
    try:
        return getattr(owner, name)
    except Exception as error:
        return unreadable(error)


def fields_of(value: Any) -> dict[Any, Any] | None:
    """The fields of a mapping, dataclass, pydantic or attrs object, named tuple or namespace, else None."""
    kind: Any = type(value)
    if kind is dict:
        return dict(value)
    if isinstance(value, type):
        return None
    if isinstance(value, abc.Sequence):
        return dict(kind._asdict(value)) if isinstance(value, tuple) and hasattr(kind, "_asdict") else None
    read: Callable[[Any, Any], Any] = read_item
    if hasattr(kind, "__getitem__") and hasattr(value, "keys"):
        names = value.keys()
    else:
        names, read = _attribute_names(value), _read_attribute
    return None if names is None else {name: read(value, name) for name in list(names)}


def _attribute_names(value: Any) -> Iterable[str] | None:
    kind: Any = type(value)
    if hasattr(kind, "__dataclass_fields__"):
        return [field.name for field in sys.modules["dataclasses"].fields(value)]
    if hasattr(kind, "__attrs_attrs__"):
        return [field.name for field in kind.__attrs_attrs__]
    if hasattr(kind, "model_dump") and hasattr(kind, "model_fields"):
        # The fields of model_dump(), which itself fails as a whole when one value fails.
        declared = [name for name, field in kind.model_fields.items() if not field.exclude]
        return [*declared, *(value.model_extra or ()), *getattr(kind, "model_computed_fields", ())]
    if hasattr(kind, "__fields__") and hasattr(kind, "__config__"):  # pydantic 1
        excluded = getattr(kind, "__exclude_fields__", None) or {}
        return [name for name in vars(value) if excluded.get(name) is not True]
    if any(base.__name__ in ("Namespace", "SimpleNamespace") for base in kind.__mro__):
        return list(vars(value))
    return None


def with_text_keys(fields: dict[Any, Any]) -> dict[str, Any]:
    """Different keys with the same text, such as two modules or `1` and `"1"`, are numbered."""
    named: dict[str, Any] = {}
    for key, value in fields.items():
        name = stable_text(key)
        while name in named:
            name = "%s (%d)" % (name, len(named) + 1)
        named[name] = value
    return named


def stable_text(value: Any, to_text: Callable[[Any], str] = str) -> str:
    """`to_text(value)` without what differs between processes: addresses, set order, the main module."""
    if isinstance(value, (str, bytes)):
        return to_text(value)
    if isinstance(value, (types.FunctionType, types.MethodType, types.BuiltinFunctionType)):
        name = str(getattr(value, "__qualname__", type(value).__name__))
        text = ".".join(filter(None, (getattr(value, "__module__", None), name)))
    elif isinstance(value, functools.partial):
        arguments = [stable_text(each, repr) for each in (value.func, *value.args)]
        arguments += sorted("%s=%s" % (key, stable_text(each, repr)) for key, each in value.keywords.items())
        text = "functools.partial(%s)" % ", ".join(arguments)
    elif isinstance(value, (set, frozenset)) and value:
        text = "{%s}" % ", ".join(sorted(stable_text(each, repr) for each in value))
    else:
        text = to_text(value)
        # A path or URL may look like an address; only a repr in angle brackets has one.
        text = re.sub(ADDRESS, "", text) if "<" in text else text
    # multiprocessing imports the main module under this name in spawned ranks.
    return text.replace("__mp_main__", "__main__")
