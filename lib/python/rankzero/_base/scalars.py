"""Reads all values of one log() call. The result equals that of `device.begin` for each of them."""

import sys
from collections import defaultdict
from collections.abc import Sequence
from itertools import chain
from typing import Any

from .device import Arriving, begin, copy_together, is_tensor_type
from .interrupts import is_foreign
from .values import TYPES_MAX, replicated_tensor

NUMBER, TENSOR, DTENSOR, OTHER = range(1, 5)
NUMPY_CODES = "?bBhHiIlLqQefd"
"""The types of NumPy for which float() gives the nearest double."""

_kinds: dict[type, int] = {float: NUMBER, int: NUMBER, bool: NUMBER}


def cpu_floats(values: Sequence[Any]) -> list[float] | None:
    """None unless all are numbers or scalars on the CPU, of types that `begin_all` has seen."""
    numbers = []
    try:
        for value in values:
            kind = _kinds[type(value)]
            if kind == TENSOR and value.is_cpu:
                value = value.item()
            elif kind != NUMBER:
                return None
            numbers.append(float(value))
    except Exception as error:
        if is_foreign(error):
            raise
        return None
    return numbers


def begin_all(values: Sequence[Any]) -> tuple[list[Any], dict[int, str], bool]:
    """Returns the numbers, why each None among them was refused, and whether any is an `Arriving`."""
    numbers: list[Any] = []
    others: list[int] = []
    groups: dict[tuple[Any, Any, Any], list[int]] = defaultdict(list)
    for value in values:
        try:
            kind = _kinds.get(type(value)) or _kind_of(type(value))
            if kind == DTENSOR:
                value = replicated_tensor(value)
                kind = TENSOR if is_tensor_type(type(value)) else OTHER
            if kind == NUMBER:
                value = float(value)
            elif kind == OTHER:
                others.append(len(numbers))
            elif value.is_cpu:
                value = float(value.item())
            else:
                groups[value.device, value.dtype, value.ndim and value.shape].append(len(numbers))
        except Exception as error:
            if is_foreign(error):
                raise
            others.append(len(numbers))
        numbers.append(value)
    waits = False
    for device in {key[0] for key in groups}:
        own = [places for key, places in groups.items() if key[0] == device]
        if len(own) > 1 and _replace_by_copies(numbers, own):
            waits = True
            continue
        # A group that cannot be copied must not make the others wait.
        for places in own:
            if _replace_by_copies(numbers, [places]):
                waits = True
            else:
                others += places
    causes: dict[int, str] = {}
    for at in others:
        numbers[at], cause = begin(values[at])
        waits = waits or isinstance(numbers[at], Arriving)
        if numbers[at] is None:
            causes[at] = cause
    return numbers, causes, waits


def _replace_by_copies(tensors: list[Any], groups: list[list[int]]) -> bool:
    try:
        copies = copy_together([[tensors[at] for at in places] for places in groups])
    except Exception as error:
        if is_foreign(error):
            raise
        return False  # Not every device can stack every dtype.
    for at, copy in zip(chain.from_iterable(groups), copies):
        tensors[at] = copy
    return bool(copies)


def _kind_of(kind: type) -> int:
    if kind.__module__ == "numpy" and kind in [sys.modules["numpy"].dtype(code).type for code in NUMPY_CODES]:
        found = NUMBER
    else:
        found = TENSOR if is_tensor_type(kind) else DTENSOR if hasattr(kind, "placements") else OTHER
    if len(_kinds) < TYPES_MAX:
        _kinds[kind] = found
    return found
