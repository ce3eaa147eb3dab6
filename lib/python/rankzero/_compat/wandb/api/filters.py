"""The `filters` and `order` of `Api.runs()`. rankzero's own filters ignore case and reject unknown names."""

import operator
import re
from collections.abc import Callable, Mapping
from numbers import Real
from typing import Any

from ...shims import say_once
from ..artifacts import comm_error

Test = Callable[[Any], bool]

FIELDS = {
    "name": "id",
    "display_name": "name",
    "displayName": "name",
    "state": "state",
    "group": "group",
    "tags": "tags",
    "job_type": "job_type",
    "jobType": "job_type",
    "created_at": "created_at",
    "createdAt": "created_at",
    "sweep": "_sweep_id",
}
"""The attribute of a run that each field stands for."""
TREES = {"config": "config", "summary_metrics": "summary", "summary": "summary"}
ORDERINGS: dict[str, Callable[[Any, Any], Any]] = {
    "$gt": operator.gt,
    "$gte": operator.ge,
    "$lt": operator.lt,
    "$lte": operator.le,
}
NEGATIONS = {"$ne": "$eq", "$nin": "$in"}


def compile_filter(query: Any) -> Test:
    """Returns whether a run matches. Raises `CommError` if the query is malformed."""
    if not isinstance(query, Mapping):
        raise comm_error("The filter %r is not a dict, so no runs are listed. Pass a dict." % (query,))
    tests = [_clause(str(field), wanted) for field, wanted in query.items()]
    return lambda run: all(test(run) for test in tests)


def ordered(runs: list[Any], order: str | None) -> list[Any]:
    """`runs` are oldest first. Those without a value come last."""
    field = (order or "created_at").lstrip("+-")
    is_descending = (order or "").startswith("-")
    # Several runs can start within the second that `created_at` shows.
    if FIELDS.get(field) == "created_at":
        return runs[::-1] if is_descending else runs
    read = _reader_of(field)
    if read is None:
        say_once("wandb", "order=%r" % order, "this field is not supported, so the oldest run is first")
        return runs
    valued = [(read(run), run) for run in runs]
    known = [pair for pair in valued if _is_sortable(pair[0])]
    known.sort(key=lambda pair: (_kind(pair[0]), pair[0]), reverse=is_descending)
    return [run for _, run in known] + [run for value, run in valued if not _is_sortable(value)]


def _is_sortable(value: Any) -> bool:
    return isinstance(value, (int, float, str)) and value == value


def _clause(field: str, wanted: Any) -> Test:
    if field in ("$and", "$or"):
        tests = [compile_filter(one) for one in _as_list(field, wanted)]
        combine = all if field == "$and" else any
        return lambda run: combine(test(run) for test in tests)
    read = _reader_of(field)
    if read is None:
        return _unsupported(field)
    has_operators = isinstance(wanted, Mapping) and any(str(name).startswith("$") for name in wanted)
    tests = [_test(name, one) for name, one in (wanted if has_operators else {"$eq": wanted}).items()]
    return lambda run: all(test(read(run)) for test in tests)


def _test(name: str, operand: Any) -> Test:
    if name in NEGATIONS:
        positive = _test(NEGATIONS[name], operand)
        return lambda value: not positive(value)
    test = _scalar_test(name, operand)
    # A list, such as the tags, matches as a whole or by one of its items.
    return lambda value: test(value) or (isinstance(value, list) and any(map(test, value)))


def _scalar_test(name: str, operand: Any) -> Test:
    if name in ("$eq", "$in"):
        choices = [operand] if name == "$eq" else _as_list(name, operand)
        pairs = [(_kind(one), list(one) if isinstance(one, tuple) else one) for one in choices]
        return lambda value: (_kind(value), value) in pairs
    if name in ORDERINGS:
        compare = ORDERINGS[name]
        return lambda value: (
            _is_sortable(value) and _kind(value) == _kind(operand) and compare(value, operand)
        )
    if name != "$regex":
        return _unsupported(name)
    try:
        pattern = re.compile(operand)
    except (re.error, TypeError) as error:
        raise comm_error("The pattern %r is invalid, so no runs are listed: %s" % (operand, error)) from None
    return lambda value: isinstance(value, str) and pattern.search(value) is not None


def _kind(value: Any) -> str:
    """Only values of one kind compare, so that `True` is not `1`."""
    kinds: list[tuple[str, Any]] = [("bool", bool), ("number", Real), ("text", str)]
    return next((name for name, types in kinds if isinstance(value, types)), "other")


def _as_list(name: str, operand: Any) -> list[Any]:
    if not isinstance(operand, (list, tuple, set)):
        raise comm_error("%s has the value %r, so no runs are listed. Pass a list." % (name, operand))
    return list(operand)


def _unsupported(name: str) -> Test:
    say_once("wandb", "filter %s" % name, "it is not supported and matches no run. Filter the list in Python")
    return lambda _: False


def _reader_of(field: str) -> Callable[[Any], Any] | None:
    """Returns the value of a field in a run, or None if the run has none."""
    if field in FIELDS:
        return operator.attrgetter(FIELDS[field])
    tree, _, path = field.partition(".")
    if tree not in TREES or not path:
        return None
    # W&B's server stores each config entry as {"value": ...}, and queries may spell that out.
    paths = [path, re.sub(r"\.value(?=\.|$)", "", path, count=1)] if tree == "config" else [path]

    def read(run: Any) -> Any:
        found = (_at(getattr(run, TREES[tree]), one) for one in paths)
        return next((value for value in found if value is not None), None)

    return read


def _at(tree: Any, path: str) -> Any:
    """A key may contain dots."""
    if not isinstance(tree, dict):
        return None
    if path in tree:
        return tree[path]
    dots = (at for at, char in enumerate(path) if char == "." and path[:at] in tree)
    found = (_at(tree[path[:at]], path[at + 1 :]) for at in dots)
    return next((value for value in found if value is not None), None)
