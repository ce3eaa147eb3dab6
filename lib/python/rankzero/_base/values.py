"""Total conversions of whatever a user passes into numbers and JSON. Code of a value may run, and raise."""
import math
import sys
from collections import UserString, abc
from enum import Enum
from typing import Any, Callable, Dict, List, Optional, Sequence, Set, Tuple

from .fields import Unreadable, fields_of, read_item, stable_text, unreadable, with_text_keys
from .format import json_bytes
from .interrupts import is_foreign
from .limits import NAME_CODEPOINTS_MAX, STEP_MAX, TEXT_BYTES_MAX

DEPTH_MAX = 16
NODES_MAX = 100_000
"""Values that are copied of one top-level entry. Ten times as many are copied in total."""
TYPES_MAX = 1000
"""Types that are cached, in case a program creates them as it runs."""


def number_of(value: Any) -> Tuple[Optional[float], str]:
    """A value as a number, or None and the cause of its refusal. Scalar arrays and tensors have item().

    Integers beyond 2^53 are the nearest double, as all numbers of a tracker are; a masked value is NaN.
    """
    kind = type(value)
    if kind is float:
        return value, ""
    if kind is int or kind is bool:
        return _double(value), ""
    if value is None:
        return None, "null"
    if isinstance(value, (str, bytes, bytearray)):
        return None, "threw" if kind is Unreadable else "string"
    if kind is Duplicate:
        return None, "duplicate"
    try:
        if not isinstance(value, (float, int)):
            if hasattr(kind, "mask") and _is_masked(value):
                return math.nan, ""
            if _is_time(value):
                return None, "object"
            if hasattr(kind, "device_mesh") and hasattr(kind, "to_local"):
                value = replicated_tensor(value)
                if value is None:
                    return None, "partial"
            if hasattr(kind, "is_cpu") and is_in_capture(value):
                return None, "capture"
            item = getattr(value, "item", None)
            if item is not None:
                value = item()
        if isinstance(value, int):
            return _double(int(value)), ""
        if isinstance(value, (str, bytes)) or not hasattr(type(value), "__float__"):
            return None, "object"
        return _float(value), ""
    except Exception as error:
        if is_foreign(error):
            raise
        # A tensor of several elements raises what it likes.
        is_value = isinstance(error, (TypeError, ValueError)) or _has_elements(value)
        return None, "object" if is_value else "threw"


def is_in_capture(tensor: Any) -> bool:
    """Whether reading a PyTorch tensor would invalidate the graph that this thread is capturing."""
    module = None if tensor.is_cpu else getattr(sys.modules.get("torch"), tensor.device.type, None)
    return bool(getattr(module, "is_current_stream_capturing", bool)())


def replicated_tensor(dtensor: Any) -> Any:
    """The local tensor of a DTensor if it is the whole value, else None. It runs no collective."""
    for dimension, placement in enumerate(dtensor.placements):
        if not placement.is_replicate() and dtensor.device_mesh.size(dimension) > 1:
            return None
    return dtensor.to_local()


def _double(value: int) -> float:
    return value if -STEP_MAX <= value <= STEP_MAX else _float(value)


def _float(value: Any) -> float:
    """Beyond the largest double the nearest one is infinity, but float() of an int or a fraction raises."""
    try:
        return float(value)
    except OverflowError:
        return math.inf if value > 0 else -math.inf


def _is_masked(value: Any) -> bool:
    """Of NumPy's masked arrays; their item() is whatever lies below the mask."""
    item = getattr(value.mask, "item", None)
    return item is not None and item() is True


def _is_time(value: Any) -> bool:
    """Dates and durations of NumPy, of which item() may be a count of nanoseconds."""
    return getattr(getattr(value, "dtype", None), "kind", "") in ("m", "M")


def _has_elements(value: Any) -> bool:
    try:
        return len(value.shape) > 0
    except Exception:
        return False


def items_of(values: Any) -> Optional[List[Tuple[Any, Any]]]:
    """Name and value of each metric, or None when these are no metrics; code of the values may run.

    The metrics of a nested mapping are named `outer/inner`.
    """
    try:
        if isinstance(values, dict) or (hasattr(values, "keys") and hasattr(values, "__getitem__")):
            flat = dict(values)
            if _leaf_types.issuperset(map(type, flat.values())):
                return list(flat.items())
            return _flatten(flat, None, (id(values),))
    except Exception as error:
        if is_foreign(error):
            raise
    return None


def columns_of(values: Any) -> Optional[Tuple[Tuple[Any, ...], Sequence[Any]]]:
    """The names and the values of `items_of`. Faster for plain dicts, also nested ones."""
    if type(values) is dict:
        flat = values.copy()  # Another thread may change it.
        if _leaf_types.issuperset(map(type, flat.values())):
            return tuple(flat), list(flat.values())
        flat = {}
        if _add_plain(values, "", flat, DEPTH_MAX):
            return tuple(flat), list(flat.values())
    items = items_of(values)
    return None if items is None else (tuple(name for name, _ in items), [value for _, value in items])


def _add_plain(values: Dict[Any, Any], prefix: str, flat: Dict[str, Any], depth: int) -> bool:
    """False at the first item that needs the rules of `_flatten`."""
    for key, value in values.copy().items():
        if type(key) is not str or not key:
            return False
        name = prefix + key
        if type(value) in _leaf_types and name not in flat:
            flat[name] = value
        elif type(value) is not dict or depth == 0 or not _add_plain(value, name + "/", flat, depth - 1):
            return False
    return True


_leaf_types: Set[type] = set()
"""Types that are known not to be mappings: a lookup here is much faster than isinstance() of an ABC."""


class Duplicate:
    """Replaces a nested value whose flattened name is already in the call, so that it is refused."""


def _flatten(values: Dict[Any, Any], prefix: Optional[str], above: Tuple[int, ...]) -> List[Tuple[Any, Any]]:
    items: List[Tuple[Any, Any]] = []
    for name, value in values.items():
        is_mapping = isinstance(value, abc.Mapping)
        if not is_mapping and len(_leaf_types) < TYPES_MAX:
            _leaf_types.add(type(value))
        if is_mapping or prefix is not None:
            name = _nested_name(prefix or "", name)
        # A cycle stays a value, which is refused.
        if is_mapping and isinstance(name, str) and id(value) not in above and len(above) <= DEPTH_MAX:
            inner = {key: read_item(value, key) for key in value}
            items += _flatten(inner, name + "/", (*above, id(value)))
        else:
            items.append((name, value))
    if prefix is None:
        seen: Set[Any] = set()
        for at, (name, _) in enumerate(items):
            if name in seen:
                items[at] = (name, Duplicate())
            seen.add(name)
    return items


def _nested_name(prefix: str, key: Any) -> Any:
    """Numbers are common keys, as in per-class accuracy. Other keys stay as they are, and are refused."""
    if isinstance(key, str):
        return prefix + key if key else None
    return prefix + str(key) if isinstance(key, float) or hasattr(key, "__index__") else key


def step_of(step: Any) -> Optional[int]:
    """A step given as any whole number, or None."""
    if type(step) is not int:
        number, _ = number_of(step)
        if number is None or number != number or number in (math.inf, -math.inf) or number != int(number):
            return None
        step = int(number)
    return step if 0 <= step <= STEP_MAX else None


def is_name(name: Any) -> bool:
    return isinstance(name, str) and 0 < len(name) <= NAME_CODEPOINTS_MAX


def json_number(value: float) -> Any:
    """JSON cannot carry NaN and infinities; they travel as strings."""
    if math.isfinite(value):
        return value
    return "NaN" if value != value else "Infinity" if value > 0 else "-Infinity"


class _Plain:
    """One copy: how many nodes it has so far, and what is above the current one."""

    def __init__(self, warn: Optional[Callable[[str], None]]) -> None:
        self.nodes = 0
        self.nodes_max = NODES_MAX
        self.above: Set[int] = set()
        self.path: List[str] = []
        self.warn = warn

    def copy(self, value: Any, depth: int) -> Any:
        self.nodes += 1
        try:
            if isinstance(value, Unreadable):
                return self._lose(str(value), "cannot be read (%s)" % value.reason)
            if value is None or isinstance(value, bool):
                return value
            if isinstance(value, str):
                # As in JSON. str() of a member is `Class.NAME`.
                return str.__str__(value) if isinstance(value, Enum) else str(value)
            if isinstance(value, int):
                return int(value) if -STEP_MAX <= value <= STEP_MAX else str(int(value))
            if isinstance(value, float):
                return json_number(float(value))
            if id(value) in self.above:
                return "[circular]"
            if depth > DEPTH_MAX:
                return self._lose("[too deep]", "is nested more than %d levels deep" % DEPTH_MAX)
            self.above.add(id(value))
            try:
                return self._copy_object(value, depth + 1)
            finally:
                self.above.discard(id(value))
        except Exception as error:
            return self.copy(unreadable(error), depth)

    def _lose(self, placeholder: str, why: str) -> str:
        # Without a path the whole value is lost, which its caller reports.
        if self.warn is not None and self.path:
            self.warn("'%s' %s" % (".".join(self.path), why))
        return placeholder

    def _copy_object(self, value: Any, depth: int) -> Any:
        if isinstance(value, (bytes, bytearray)):
            return bytes(value[:NODES_MAX]).decode("utf-8", "replace")
        if hasattr(type(value), "device_mesh") and hasattr(type(value), "to_local"):
            value = replicated_tensor(value)
            if value is None:
                return self._lose("[partial]", "is a partial or sharded DTensor (call full_tensor() first)")
        fields = fields_of(value)
        if fields is not None:
            named = with_text_keys(fields)
            return {name: self._copy_entry(name, each, depth) for name, each in named.items()}
        if isinstance(value, abc.Set):
            return sorted(self._copy_items(list(value), depth), key=_set_order)
        if isinstance(value, abc.Sequence) and not isinstance(value, (range, memoryview, UserString)):
            return self._copy_items(value, depth)
        if _is_time(value):
            return self.copy(value.astype(str).tolist(), depth)
        for method in ("tolist", "item"):
            if hasattr(value, method) and not isinstance(value, type):
                return self.copy(getattr(value, method)(), depth)
        if isinstance(value, BaseException):
            return "%s: %s" % (type(value).__name__, value)
        return stable_text(value)

    def _copy_entry(self, name: str, value: Any, depth: int) -> Any:
        if not self.path:
            # One large value must not use up the limit of those after it.
            self.nodes_max = min(self.nodes + NODES_MAX, 10 * NODES_MAX)
        self.path.append(name)
        try:
            return self._cut() if self.nodes >= self.nodes_max else self.copy(value, depth)
        finally:
            self.path.pop()

    def _copy_items(self, items: Any, depth: int) -> List[Any]:
        copies = []
        for index in range(len(items)):
            if self.nodes >= self.nodes_max:
                copies.append(self._cut())
                break
            copies.append(self.copy(read_item(items, index), depth))
        return copies

    def _cut(self) -> str:
        return self._lose("[cut]", "is truncated at the limit of %d values" % NODES_MAX)


def _set_order(item: Any) -> Tuple[bool, Any]:
    """The order of a set depends on the process's hash seed. Numbers come first, then the rest as JSON."""
    return (False, item) if isinstance(item, (int, float)) else (True, json_bytes(item))


def plain(value: Any, warn: Optional[Callable[[str], None]] = None) -> Any:
    """JSON-safe copy: numbers JSON lacks become words, large ints digits, strange values a note.

    `warn` is called with the name and the reason for each value that is replaced by a placeholder.
    """
    return _Plain(warn).copy(value, 0)


def cut_text(text: str) -> Dict[str, Any]:
    """A text as it may be written: whole, or its beginning when its JSON would be too long."""
    # Twelve bytes are the most that JSON makes of one code point.
    if len(text) * 12 + 2 <= TEXT_BYTES_MAX or len(json_bytes(text)) <= TEXT_BYTES_MAX:
        return {"line": text}
    line = text[:TEXT_BYTES_MAX]
    size = len(json_bytes(line))
    while size > TEXT_BYTES_MAX:
        line = line[:len(line) * TEXT_BYTES_MAX // size]
        size = len(json_bytes(line))
    return {"line": line, "cut": True}


def split_names(names: List[str], bytes_max: int, names_max: int) -> List[List[str]]:
    """Names in parts that each fit into one definition."""
    parts: List[List[str]] = [[]]
    size = 0
    for name in names:
        length = len(json_bytes(name)) + 1
        if parts[-1] and (len(parts[-1]) == names_max or size + length > bytes_max):
            parts.append([])
            size = 0
        parts[-1].append(name)
        size += length
    return parts
