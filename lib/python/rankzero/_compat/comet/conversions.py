"""The forms of metrics and parameters that comet_ml takes, and the names that it gives them."""

from collections import abc
from collections.abc import Container, Iterator, Mapping
from contextlib import suppress
from typing import Any

from ..._base.fields import read_item, stable_text

NESTING_MAX = 10
"""comet_ml splits no deeper parameters."""
PREFIX_ENDS = "_:-+./|"
"""Comet adds no underscore to a prefix of parameters that ends in one of these."""


def metric_value(value: Any) -> Any:
    """Unwraps a list of one number, such as `get_last_lr()`, and reads the text of a number."""
    if isinstance(value, (list, tuple)) and len(value) == 1:
        return value[0]
    if isinstance(value, str):
        with suppress(ValueError):
            return float(value)
    if type(value) is dict:
        return {name: one if type(one) is dict else metric_value(one) for name, one in value.items()}
    return value


def parameter_prefix(prefix: Any) -> str:
    return "" if not prefix else prefix if prefix[-1] in PREFIX_ENDS else prefix + "_"


def whole_paths(values: Mapping[Any, Any], depth: int, before: str = "") -> Iterator[str]:
    """The parameters that have fields locally and are one value in Comet, which splits only mappings."""
    for name in values:
        path, value = before + stable_text(name), read_item(values, name)
        if isinstance(value, abc.Mapping) and depth > 1:
            yield from whole_paths(value, depth - 1, path + "|")
        elif value is not None and not isinstance(value, (str, int, float, list)):
            yield path


def added(earlier: Any, later: Any, depth: int) -> Any:
    """A parameter after another call, which replaces only the leaves that it names. Neither is changed."""
    if depth <= 1 or not isinstance(earlier, abc.Mapping) or not isinstance(later, abc.Mapping):
        return later
    fields = {name: read_item(earlier, name) for name in earlier}
    fields.update({name: added(fields.get(name), read_item(later, name), depth - 1) for name in later})
    return fields


def other_attributes(owner: Any, known: Container[str]) -> dict[str, Any]:
    """comet_ml logs the class attributes and properties of an object too."""
    found = {}
    for name in dir(owner):
        if name not in known and not name.startswith(("__", "to_", "func_")):
            with suppress(Exception):
                value = getattr(owner, name)
                if not callable(value):
                    found[name] = stable_text(value)
    return found
