"""Sweeps of wandb without its server: `wandb.agent(wandb.sweep(config), train, count=20)`, on every rank.

In: the configuration of a sweep. Out: a call of the script's function for each trial, with its parameters in
`wandb.config`. Invariant: all ranks try the same values in the same order, since these follow from the
configuration alone.
"""

import json
import math
import random
import traceback
from hashlib import sha256
from itertools import islice, product
from typing import Any, Callable, Dict, Iterator, Mapping, Optional, Tuple

from ..._base.values import plain
from ..shims import say_once

COUNT = 20
"""Trials of a sweep that would never end by itself: wandb goes on until somebody stops it on its page."""

Trial = Dict[str, Any]

_sweeps: Dict[str, Mapping[str, Any]] = {}
trial: Optional[Tuple[str, Trial]] = None
"""The ID of the running sweep, and the parameters of its current trial."""


def sweep(sweep: Any = None, *_: Any, **__: Any) -> str:
    """Its id, the same on all ranks."""
    config = dict(sweep or {})
    key = sha256(json.dumps(plain(config), sort_keys=True).encode("utf-8")).hexdigest()[:8]
    _sweeps[key] = config
    return key


def run_agent(
    key: str, function: Optional[Callable[[], Any]], count: Optional[int], finish: Callable[..., Any]
) -> None:
    """`wandb.agent()`. `finish` is `wandb.finish`. An exception fails its trial, and the sweep continues."""
    global trial
    config = _sweeps.get(key)
    if config is None or function is None:
        return say_once("wandb", "agent", "it requires a function and a sweep created in this process")
    if count is None and config.get("method") != "grid":
        count = config.get("run_cap", COUNT)
    finish()
    try:
        for parameters in islice(_trials(config, key), count or config.get("run_cap", count)):
            trial = key, parameters
            try:
                function()
            except Exception:
                traceback.print_exc()
                finish(exit_code=1)
            else:
                finish()
    finally:
        trial = None


def _trials(config: Mapping[str, Any], key: str) -> Iterator[Trial]:
    parameters: Mapping[str, Any] = config.get("parameters", {})
    method = config.get("method", "random")
    if method == "grid":
        choices = [one.get("values", [one.get("value")]) for one in parameters.values()]
        for values in product(*choices):
            yield dict(zip(parameters, values))
        return
    if method != "random":
        say_once("wandb", "method: %s" % method,
                 "this search method requires the W&B server; using random search instead")
    chance = random.Random(key)
    while True:
        yield {name: _draw(one, chance) for name, one in parameters.items()}


def _draw(one: Mapping[str, Any], chance: random.Random) -> Any:
    if "parameters" in one:
        return {name: _draw(each, chance) for name, each in one["parameters"].items()}
    if "value" in one:
        return one["value"]
    if "values" in one:
        return chance.choices(one["values"], one.get("probabilities"))[0]
    kind = str(one.get("distribution", ""))
    if kind.endswith("normal"):
        drawn = chance.gauss(one.get("mu", 0), one.get("sigma", 1))
        return math.exp(drawn) if "log" in kind else drawn
    low, high = one["min"], one["max"]
    if kind.endswith("log_uniform_values"):
        return math.exp(chance.uniform(math.log(low), math.log(high)))
    if "log_uniform" in kind:
        return math.exp(chance.uniform(low, high))
    if isinstance(low, int) and isinstance(high, int) and kind in ("", "int_uniform"):
        return chance.randint(low, high)
    step = one.get("q", 1) if kind.startswith("q_") else None
    drawn = chance.uniform(low, high)
    return drawn if step is None else round(drawn / step) * step
