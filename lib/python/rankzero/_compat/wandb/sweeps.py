"""Sweeps of wandb without its server: `wandb.agent(wandb.sweep(config), train, count=20)`, on every rank."""

import os
import threading
import traceback
from collections.abc import Callable, Mapping
from itertools import islice
from typing import Any

from ..._base.digest import digest_of
from ..._base.values import plain
from .. import searches
from ..search_space import SearchError, with_integers, with_numbers
from ..shims import say_once
from .metrics import GOALS
from .names import Error
from .trial import Trial, inherited, variables_of

NEEDS_SERVER = ("early_terminate", "scheduler", "controller")
FIRST_FAILURES_MAX = 5
"""As in wandb, a program that fails so often from the start ends its agent."""

_turns: dict[int, Any] = {}
"""By process ID. wandb has one current run per process, so agents in threads take turns."""
trial = of_parent = inherited()
"""The running trial, and the one in which this process was started."""


def sweep(sweep: Any = None, entity: Any = None, project: str | None = None, *_: Any, **__: Any) -> str:
    """Its ID, the same on all ranks. Raises Error if the configuration is invalid."""
    config = plain(dict((sweep() if callable(sweep) else sweep) or {}))
    config["parameters"] = with_numbers(config.get("parameters"))
    try:
        key = searches.create({**config, "project": project or config.get("project")})
    except SearchError as error:
        raise Error(str(error)) from None
    _warn_of_server(config)
    return key


def run_agent(
    sweep_id: str,
    function: Callable[[], Any] | None,
    count: int | None,
    finish: Callable[..., Any],
    project: str | None = None,
) -> int | None:
    """`wandb.agent()`. `finish` is `wandb.finish`. An exception fails its trial, and the sweep continues.

    Returns the number of trials, or None if the sweep cannot run.
    """
    *path, key = str(sweep_id).split("/")
    search = searches.find(key)
    if search is None or not (function or search.config.get("program") or search.config.get("command")):
        say_once("wandb", "agent", "it requires a function or a program, and a sweep in this runs directory")
        return None
    _warn_of_server(search.config)
    project = search.config.get("project") or project or (path[-1] if path else None)
    with search.working():
        return _run_trials(search, function, count, finish, project)


def _run_trials(
    search: searches.Search,
    function: Callable[[], Any] | None,
    count: int | None,
    finish: Callable[..., Any],
    project: str | None,
) -> int:
    key = search.key
    started = failed = 0
    for nth, values in islice(search.numbered(), count or search.limit):
        started += 1
        run_id = digest_of(key, str(nth))[:12]
        folder = os.path.abspath(os.path.join(search.folder, "run-" + run_id))
        running = Trial(key, values, project, run_id, folder, function is not None, _goals_of(search.config))
        if function is None:
            failed += not _run_program(search.config, running)
        else:
            with _turns.setdefault(os.getpid(), threading.RLock()), variables_of(running) as variables:
                _run_function(running, variables, function, finish)
        if started == failed == FIRST_FAILURES_MAX:
            raise Error("The first %d trials have failed, so the agent stops. See the errors above." % failed)
    return started


def _goals_of(config: Mapping[str, Any]) -> dict[str, str]:
    metric = config.get("metric")
    if not isinstance(metric, Mapping) or not metric.get("name"):
        return {}
    goal = GOALS.get(str(metric.get("goal") or "minimize").lower())
    if goal is None:
        say_once("wandb", "goal: %s" % metric["goal"], "it is ignored: use minimize or maximize")
        return {}
    return {str(metric["name"]): goal}


def _run_program(config: Mapping[str, Any], running: Trial) -> bool:
    from . import sweep_program  # Lazy, for a fast start-up.

    with variables_of(running) as variables:
        return sweep_program.run(config, with_integers(running.values), variables) == 0


def _run_function(
    running: Trial, variables: Mapping[str, str], function: Callable[[], Any], finish: Callable[..., Any]
) -> None:
    global trial
    finish()
    outer, trial = trial, running
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        function()
    except Exception:
        traceback.print_exc()
        finish(exit_code=1)
    else:
        finish()
    finally:
        trial = outer
        for name in variables:
            os.environ.pop(name, None)
        os.environ.update(before)


def _warn_of_server(config: Mapping[str, Any]) -> None:
    if config.get("method") == "bayes":
        why = "this search method requires the W&B server; using random search instead"
        say_once("wandb", "method: bayes", why)
    for name in NEEDS_SERVER:
        if name in config:
            why = "it requires the W&B server and is ignored, so every trial runs to its end"
            say_once("wandb", name, why)
