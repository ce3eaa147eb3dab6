"""The parameters of a wandb sweep: their validation, their grid and their distributions. Pure."""

import json
import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import product
from random import Random
from typing import Any, NamedTuple

Trial = dict[str, Any]
Fields = Mapping[str, Any]

RANGE = {"min": None, "max": None}
NORMAL = {"mu": 0, "sigma": 1}
CONTINUOUS: dict[str, tuple[Fields, Callable[[Fields, Random], float]]] = {
    "uniform": (RANGE, lambda p, r: r.uniform(p["min"], p["max"])),
    "log_uniform": (RANGE, lambda p, r: math.exp(r.uniform(p["min"], p["max"]))),
    "log_uniform_values": (RANGE, lambda p, r: math.exp(r.uniform(math.log(p["min"]), math.log(p["max"])))),
    "normal": (NORMAL, lambda p, r: r.normalvariate(p["mu"], p["sigma"])),
    "log_normal": (NORMAL, lambda p, r: r.lognormvariate(p["mu"], p["sigma"])),
    "beta": ({"a": 1, "b": 1}, lambda p, r: r.betavariate(p["a"], p["b"])),
}
"""The fields of each distribution with their defaults, and how to draw from it. Each has a `q_` form."""
DISTRIBUTIONS: dict[str, tuple[Fields, Callable[[Fields, Random], Any]]] = {
    **CONTINUOUS,
    **{"q_" + name: ({**fields, "q": 1}, draw) for name, (fields, draw) in CONTINUOUS.items()},
    "inv_log_uniform": (RANGE, lambda p, r: math.exp(-r.uniform(p["min"], p["max"]))),
    "inv_log_uniform_values": CONTINUOUS["log_uniform_values"],
    "int_uniform": (RANGE, lambda p, r: r.randint(p["min"], p["max"])),
    "constant": ({"value": None}, lambda p, r: p["value"]),
    "categorical": ({"values": None}, lambda p, r: r.choice(p["values"])),
    "categorical_w_probabilities": (
        {"values": None, "probabilities": None},
        lambda p, r: r.choices(p["values"], p["probabilities"])[0],
    ),
}
OF_A_GRID = ("constant", "categorical", "int_uniform", "q_uniform")
EXPONENT = r"[-+]?(\d+[eE][-+]?|(\d+\.\d*|\.\d+)[eE])\d+"
"""Numbers that PyYAML reads as strings, and the W&B server as numbers."""
AXIS_MAX = 1_000_000


class SearchError(Exception):
    """The configuration of a search is invalid."""


class Parameter(NamedTuple):
    path: tuple[str, ...]
    distribution: str
    fields: Fields


def with_integers(value: Any) -> Any:
    """The W&B server returns whole floats as integers."""
    if isinstance(value, Mapping):
        return {name: with_integers(each) for name, each in value.items()}
    if isinstance(value, list):
        return [with_integers(each) for each in value]
    return int(value) if isinstance(value, float) and value.is_integer() and abs(value) < 2**53 else value


def with_numbers(value: Any, is_float: bool = False) -> Any:
    if isinstance(value, Mapping):
        # Integer bounds would imply another distribution.
        bounds = () if "distribution" in value else RANGE
        return {name: with_numbers(each, name in bounds) for name, each in value.items()}
    if isinstance(value, list):
        return [with_numbers(each) for each in value]
    if isinstance(value, str) and re.fullmatch(EXPONENT, value):
        return float(value) if is_float else with_integers(float(value))
    return value


def parse(given: Any, is_grid: bool, path: tuple[str, ...] = ()) -> list[Parameter]:
    """The leaves, in the order of W&B's grid. Raises SearchError for what W&B would refuse."""
    if not isinstance(given, Mapping) or not given:
        raise _invalid(path, "`parameters` must be a dict with at least one entry")
    found: list[Parameter] = []
    for name in sorted(given, key=str):
        one, place = given[name], (*path, str(name))
        if not isinstance(one, Mapping):
            raise _invalid(place, "it must be a dict, such as {'value': 1} or {'values': [1, 2]}")
        if set(one) == {"parameters"}:
            found += parse(one["parameters"], is_grid, place)
        else:
            found.append(_leaf(place, one, is_grid))
    return found


def _invalid(path: Sequence[str], why: str) -> SearchError:
    what = "parameter '%s'" % ".".join(path) if path else "sweep"
    return SearchError("Invalid %s: %s. No trial was started; correct the sweep configuration." % (what, why))


def _implied(one: Fields) -> str:
    if "values" in one:
        return "categorical_w_probabilities" if "probabilities" in one else "categorical"
    if "value" in one:
        return "constant"
    return "int_uniform" if all(type(one.get(name)) is int for name in RANGE) else "uniform"


def _leaf(path: tuple[str, ...], one: Fields, is_grid: bool) -> Parameter:
    kind = str(one.get("distribution") or _implied(one))
    if kind not in DISTRIBUTIONS:
        raise _invalid(path, "'%s' is not one of %s" % (kind, ", ".join(sorted(DISTRIBUTIONS))))
    defaults = DISTRIBUTIONS[kind][0]
    given = {name: value for name, value in one.items() if name != "distribution"}
    required = {name for name, value in defaults.items() if value is None}
    if not required <= set(given) <= set(defaults):
        raise _invalid(path, "%s takes %s, but got %s" % (kind, ", ".join(defaults), list(given)))
    fields = {**defaults, **given}
    why = _fault(kind, fields)
    if not why and is_grid and kind not in OF_A_GRID:
        why = "a grid search takes only %s, not %s" % (", ".join(OF_A_GRID), kind)
    if (
        not why
        and is_grid
        and "min" in fields
        and fields["max"] - fields["min"] > AXIS_MAX * fields.get("q", 1)
    ):
        why = "it has more than %d values" % AXIS_MAX
    if why:
        raise _invalid(path, why)
    return Parameter(path, kind, fields)


def _is_number(value: Any) -> bool:
    return type(value) in (int, float) and math.isfinite(value)


def _fault(kind: str, fields: Fields) -> str:
    if kind == "constant":
        return ""
    if "values" in fields:
        return _fault_of_values(fields["values"], fields.get("probabilities"))
    if not all(map(_is_number, fields.values())):
        return "%s must be finite numbers" % ", ".join(fields)
    if kind == "int_uniform" and not all(type(value) is int for value in fields.values()):
        return "min and max must be integers"
    if "min" in fields and fields["min"] >= fields["max"]:
        return "min must be less than max"
    positive = ["q", "sigma", "a", "b"] + ["min"] * kind.endswith("_values")
    return next(("%s must be positive" % name for name in positive if fields.get(name, 1) <= 0), "")


def _fault_of_values(values: Any, chances: Any) -> str:
    if not isinstance(values, list) or not values:
        return "values must be a list with at least one entry"
    if chances is None:
        return ""
    is_whole = isinstance(chances, list) and len(chances) == len(values)
    is_valid = (
        is_whole and all(_is_number(one) and one >= 0 for one in chances) and abs(sum(chances) - 1) < 1e-6
    )
    return "" if is_valid else "there must be one probability per value, and their sum must be 1"


def _nested(parameters: Sequence[Parameter], values: Sequence[Any]) -> Trial:
    trial: Trial = {}
    for one, value in zip(parameters, values):
        place = trial
        for name in one.path[:-1]:
            place = place.setdefault(name, {})
        # A copy, since a trial may change its values.
        place[one.path[-1]] = json.loads(json.dumps(value))
    return trial


def _axis(one: Parameter) -> Sequence[Any]:
    fields = one.fields
    if one.distribution == "constant":
        return [fields["value"]]
    if one.distribution == "categorical":
        return list({json.dumps(value, sort_keys=True): value for value in fields["values"]}.values())
    if one.distribution == "int_uniform":
        return range(fields["min"], fields["max"] + 1)
    # Like numpy.arange, which W&B uses: it excludes max, and rounds its step this way.
    low, step = fields["min"], (fields["min"] + fields["q"]) - fields["min"]
    kind = int if all(type(value) is int for value in fields.values()) else float
    return [kind(low + at * step) for at in range(math.ceil((fields["max"] - low) / fields["q"]))]


def grid(parameters: Sequence[Parameter]) -> Iterator[Trial]:
    return (_nested(parameters, values) for values in product(*map(_axis, parameters)))


def draw(parameters: Sequence[Parameter], chance: Random) -> Trial:
    values = []
    for one in parameters:
        value, step = DISTRIBUTIONS[one.distribution][1](one.fields, chance), one.fields.get("q")
        values.append(value if step is None else round(value / step) * step)
    return _nested(parameters, values)
