"""Comet's `Optimizer` without its server, on the engine of wandb's sweeps."""

import ast
import json
import os
from collections.abc import Collection, Iterator, Mapping
from itertools import islice
from math import exp, log
from statistics import NormalDist
from typing import Any

from ..._base.texts import decode_file
from ..._base.values import plain
from ..._logger.purpose import opening_for
from .. import search_space, searches
from ..shims import missing, say_once
from .experiment import Experiment, own_experiment
from .names import CometException
from .starting import OfflineExperiment

GRID_SIZE = 10
TYPES = ("integer", "float", "double", "discrete", "categorical")
SCALINGS = {
    "linear": "uniform",
    "uniform": "uniform",
    "loguniform": "log_uniform_values",
    "normal": "normal",
    "lognormal": "log_normal",
}


class Optimizer:
    """Runs a grid or random search, with one run per trial.

    Args:
        config: Comet's configuration, the path of a file with it, or the ID of a search in this runs
            directory. `COMET_OPTIMIZER_ID` takes precedence.
        trials: How often each combination runs, unless `config` says so.
        verbose: Ignored.
        experiment_class: `Experiment`, `OfflineExperiment`, or a function that creates one.
        api_key: Passed to each experiment.
        **options: Passed to each experiment.

    Raises:
        CometException: The configuration is invalid, or no search has that ID.
    """

    def __init__(
        self,
        config: Any = None,
        trials: int | None = None,
        verbose: int = 1,
        experiment_class: Any = "Experiment",
        api_key: str | None = None,
        **options: Any,
    ) -> None:
        given = os.environ.get("COMET_OPTIMIZER_ID") or config
        is_id = isinstance(given, str) and not os.path.isfile(given)
        self.id: str = given if is_id else _create(given, trials)
        search = searches.find(self.id)
        if search is None or "comet" not in search.config:
            raise CometException("'%s' is neither a file nor a search in this runs directory." % self.id)
        self._config = search.config["comet"]
        self._trials = enumerate(islice(search.untaken(), search.limit), 1)
        named = {"Experiment": Experiment, "OfflineExperiment": OfflineExperiment}
        self._create = named.get(experiment_class, experiment_class)
        self._options = {**options, **({"api_key": api_key} if api_key else {})}
        self._is_complete = False

    def get_id(self) -> str:
        return self.id

    def status(self) -> dict[str, Any]:
        return {**self._config, "id": self.id, "status": "completed" if self._is_complete else "running"}

    def next_data(self) -> dict[str, Any] | None:
        for count, values in self._trials:
            # `start()` would otherwise return the experiment of the trial before.
            running = own_experiment()
            if running is not None and running.get_other("optimizer_id") == self.id:
                running.end()
            return {
                "id": self.id,
                "pid": "%s-%d" % (self.id, count),
                "trial": 1,
                "count": count,
                "parameters": values,
            }
        self._is_complete = True
        return None

    def get_parameters(self) -> Iterator[dict[str, Any]]:
        return iter(self.next_data, None)

    def next(self, **options: Any) -> Experiment | None:
        data = self.next_data()
        if data is None:
            return None
        with opening_for("side"):
            experiment: Experiment = self._create(**{**self._options, **options})
        spec = self._config.get("spec") or {}
        experiment._join_search(data, spec.get("metric", "loss"), spec.get("objective") == "maximize")
        return experiment

    def get_experiments(self, **options: Any) -> Iterator[Experiment]:
        return iter(lambda: self.next(**options), None)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("comet", "Optimizer." + name)


def _create(given: Any, trials: int | None) -> str:
    try:
        config = plain(given if isinstance(given, Mapping) else _read(given))
        algorithm, spec = _field(config, "algorithm", "the config"), config.get("spec") or {}
        size = spec.get("gridSize", GRID_SIZE) if algorithm == "grid" else None
        space = _field(config, "parameters", "the config")
        search = {
            "method": algorithm,
            "parameters": {name: _parameter(name, one, size) for name, one in space.items()},
            "repeats": _count(config, "trials", "the config") if config.get("trials") else trials or 1,
            "distinct": True,
            "comet": config,
            **({"run_cap": _count(spec, "maxCombo", "spec")} if spec.get("maxCombo") else {}),
        }
        key = searches.create(search, spec.get("seed"))
    except search_space.SearchError as error:
        raise CometException(str(error)) from None
    except (LookupError, TypeError, ValueError, SyntaxError, AttributeError, ZeroDivisionError) as error:
        raise _invalid("%s: %s" % (type(error).__name__, error)) from None
    if algorithm == "bayes":
        say_once("comet", "algorithm: bayes", "it requires Comet's server; using random search instead")
    return key


def _invalid(why: str) -> CometException:
    return CometException("Invalid optimizer configuration (%s). No trial was started." % why)


def _field(given: Mapping[str, Any], field: str, owner: str, default: Any = None) -> Any:
    value = given.get(field, default)
    if value is None:
        raise _invalid("%s needs '%s'" % (owner, field))
    return value


def _number(given: Mapping[str, Any], field: str, owner: str, default: int | None = None) -> Any:
    value = _field(given, field, owner, default)
    if not isinstance(value, (int, float)):
        raise _invalid("'%s' of %s is %r; write a number, without quotes" % (field, owner, value))
    return value


def _count(given: Mapping[str, Any], field: str, owner: str, default: int | None = None) -> int:
    value = _number(given, field, owner, default)
    if not (value >= 1 and value % 1 == 0):
        raise _invalid("'%s' of %s is %r; write a positive integer" % (field, owner, value))
    return int(value)


def _choice(value: Any, choices: Collection[str], field: str, owner: str) -> str:
    if value not in choices:
        raise _invalid("'%s' of %s is %r; use one of %s" % (field, owner, value, ", ".join(choices)))
    return str(value)


def _read(path: Any) -> Any:
    with open(path, "rb") as file:
        data = file.read()
    text = decode_file(data).strip()
    try:
        return json.loads(text)
    except ValueError:
        return ast.literal_eval(text)


def _parameter(name: str, given: Any, grid_size: int | None) -> dict[str, Any]:
    """In the terms of search_space.py. `grid_size` is None in a random search."""
    if not isinstance(given, Mapping):
        return {"values": given if isinstance(given, list) else [given]}
    owner = "parameter '%s'" % name
    if _choice(given.get("type"), TYPES, "type", owner) in ("discrete", "categorical"):
        return {"values": _field(given, "values", owner)}
    is_whole = given["type"] == "integer"
    scaling = given.get("scalingType") or given.get("scaling_type") or "uniform"
    kind = SCALINGS[_choice(scaling, SCALINGS, "scalingType", owner)]
    needed = ("mu", "sigma") if "normal" in kind else ("min", "max")
    fields = {field: _number(given, field, owner) for field in needed}
    if grid_size is not None or fields.get("min", 0) == fields.get("max"):
        size = _count(given, "gridSize", owner if "gridSize" in given else "spec", grid_size or 1)
        values = _spread(kind, fields, min(size, search_space.AXIS_MAX))
        return {"values": [round(one) if is_whole else float("%.12g" % one) for one in values]}
    if is_whole and kind != "uniform":
        return {"distribution": "q_" + kind, "q": 1, **fields}
    if is_whole:
        # Bounds such as 1e3 are floats in Python.
        bounds = {end: int(value) if value % 1 == 0 else value for end, value in fields.items()}
        return {"distribution": "int_uniform", **bounds}
    return {"distribution": kind, **fields}


def _spread(kind: str, fields: Mapping[str, float], size: int) -> list[float]:
    """Evenly spaced values from `min` to `max`, or quantiles of a normal distribution."""
    if "normal" in kind:
        values = [NormalDist(fields["mu"], fields["sigma"]).inv_cdf((at + 0.5) / size) for at in range(size)]
    else:
        low, high = (log(fields[end]) if "log" in kind else fields[end] for end in ("min", "max"))
        values = [low + (high - low) * at / max(1, size - 1) for at in range(size)]
    return [exp(one) for one in values] if "log" in kind else values
