"""Confusion matrices that add up over ranks: lib/record/confusion.ts has their form.

In: classes, as numbers or words, in lists, arrays or tensors; or a matrix. Out: labels, and the cells that
have counts. Invariant: no library is imported here.
"""
from collections import Counter
from collections.abc import Sequence
from typing import Any

from .._base.format import json_bytes
from .._base.limits import RECORD_BYTES_MAX
from .._base.values import step_of

Class = int | str

PART_CELLS = 15_000
CELLS_MAX = 2**21


def confusion_of(actual: Any, predicted: Any, labels: Sequence[Any] | None) -> dict[str, Any]:
    """`predicted` None: `actual` is a matrix. Raises ValueError where something is not a class."""
    given = None if labels is None else _list_of(labels)
    names = None if given is None else _distinct([str(label) for label in given])
    if predicted is None:
        return _of_matrix([_list_of(row) for row in _list_of(actual)], names)
    rows, columns = _list_of(actual), _list_of(predicted)
    if len(rows) != len(columns):
        raise ValueError("the lengths differ: %d actual and %d predicted classes" % (len(rows), len(columns)))
    pairs: dict[tuple[Any, Any], int] = Counter(zip(rows, columns))
    found: dict[Any, Class] = {value: _class_of(value) for pair in pairs for value in pair}
    if names is None:
        numbers = sorted({each for each in found.values() if isinstance(each, int)})
        names = [*map(str, numbers), *sorted({each for each in found.values() if isinstance(each, str)})]
        places = _places_in(names)
        at = {value: places[str(each)] for value, each in found.items()}
    else:
        places = _places_in(names)
        is_named = all(str(each) in places for each in found.values())
        is_indexed = all(isinstance(each, str) or 0 <= each < len(names) for each in found.values())
        # One reading for the whole call. Numeric labels are the classes, as in scikit-learn.
        by_label = is_named and not (is_indexed and any(isinstance(label, str) for label in given or ()))
        at = {value: _place_of(each, places, len(names), by_label) for value, each in found.items()}
    return _confusion(names, [(at[a], at[b], count) for (a, b), count in pairs.items()])


def _of_matrix(rows: list[list[Any]], names: list[str] | None) -> dict[str, Any]:
    names = [str(place) for place in range(len(rows))] if names is None else names
    if any(len(row) != len(rows) for row in rows) or len(names) != len(rows):
        raise ValueError("the matrix must be square, with one label per class")
    cells = [(a, b, step_of(count)) for a, row in enumerate(rows) for b, count in enumerate(row)]
    if any(count is None for _, _, count in cells):
        raise ValueError("the matrix must contain non-negative integer counts, not normalized values")
    return _confusion(names, [(a, b, count) for a, b, count in cells if count])


def _confusion(names: list[str], cells: list[tuple[int, int, int]]) -> dict[str, Any]:
    return {"labels": names, "cells": [number for cell in sorted(cells) for number in cell]}


def _list_of(values: Any) -> list[Any]:
    for method in ("detach", "cpu", "tolist"):
        values = getattr(values, method)() if hasattr(values, method) else values
    if isinstance(values, (str, bytes)) or not hasattr(values, "__iter__"):
        raise ValueError("classes must be a one-dimensional list, array or tensor")
    return [tuple(each) if isinstance(each, list) else each for each in values]


def _class_of(value: Any) -> Class:
    if isinstance(value, str):
        return value
    if isinstance(value, tuple):
        raise ValueError("classes must be one-dimensional: pass the argmax() of the scores")
    number = None if value is None else int(value)
    if number is None or number != value:
        raise ValueError("%.40r is neither a class index nor a class name" % (value,))
    return number


def _places_in(names: list[str]) -> dict[str, int]:
    return {name: place for place, name in enumerate(names)}


def _distinct(names: list[str]) -> list[str]:
    """Ranks merge classes by their labels, and ImageNet has two called `crane`."""
    seen: dict[str, int] = Counter()
    for at, name in enumerate(names):
        seen[name] += 1
        names[at] = name if seen[name] == 1 else "%s (%d)" % (name, seen[name])
    return names


def _place_of(value: Class, places: dict[str, int], count: int, by_label: bool) -> int:
    place = places.get(str(value)) if by_label or isinstance(value, str) else value
    if place is None or not 0 <= place < count:
        raise ValueError("class %.40r is out of range for %d labels" % (value, count))
    return place


def parts_of(confusion: dict[str, Any]) -> list[dict[str, Any]]:
    """A matrix that is too large for one record, as several. See `Confusion.part`."""
    cells, size = confusion["cells"], 3 * PART_CELLS
    if len(cells) > 3 * CELLS_MAX or len(json_bytes(confusion["labels"])) > RECORD_BYTES_MAX // 2:
        raise ValueError("the matrix has more than %d nonzero cells, or 512 KiB of labels" % CELLS_MAX)
    count = max(1, -(-len(cells) // size))
    parts = [{"cells": cells[at * size : (at + 1) * size], "part": [at, count]} for at in range(count)]
    parts[-1]["labels"] = confusion["labels"]
    return parts
