"""Sweeps of wandb without its server: `wandb.agent(wandb.sweep(config), train, count=20)`, on every rank.

A sweep is a folder in `<dir>/.sweeps/`, with its configuration and one link per trial that an agent has
taken. The values of a trial follow from its number. The ranks of a job are one agent, so they take the same
trials.
"""

import json
import os
import re
import threading
import traceback
from contextlib import suppress
from itertools import count as counter
from itertools import islice
from random import Random
from typing import Any, Callable, Dict, Iterator, Mapping, Optional, Tuple

from ..._base.digest import digest_of
from ..._base.process import read_facts
from ..._base.settings import is_switched_off, read_settings
from ..._base.values import plain
from ..._rank.detect import identify
from ..._rank.rendezvous import meeting_id
from ..._rank.supervisor_env import with_supervisor_above
from ..shims import say_once
from . import search_space
from .names import Error
from .search_space import Trial

COUNT = 20
"""Trials of a sweep that would never end by itself: wandb goes on until somebody stops it on its page."""
SEED_VARIABLE = "RANKZERO_SWEEP_SEED"
"""Lightning's first rank starts the others, which run the script again and must draw the same values."""
NEEDS_SERVER = ("early_terminate", "scheduler", "controller")

_sweeps: Dict[str, Mapping[str, Any]] = {}
_taken: Dict[str, str] = {}
"""The trials that this process knows to be taken, and by whom."""
_seeds: Dict[int, str] = {}
"""By process ID, so that a forked child is another agent."""
_created = counter()
_agents = counter()
_turns: Dict[int, Any] = {}
"""By process ID. wandb has one current run per process, so agents in threads take turns."""
trial: Optional[Tuple[str, Trial]] = None
"""The ID of the running sweep, and the parameters of its current trial."""


def sweep(sweep: Any = None, *_: Any, **__: Any) -> str:
    """Its ID, the same on all ranks. Raises Error if the configuration is invalid."""
    config = search_space.with_numbers(plain(dict((sweep() if callable(sweep) else sweep) or {})))
    _check(config)
    job = _job()
    if job is None:
        os.environ[SEED_VARIABLE] = _own_seed()
    what = json.dumps(config, sort_keys=True), str(next(_created))
    key = digest_of(job or _own_seed(), *what)[:8]
    stored = _sweeps[key] = {
        "config": config,
        "seed": digest_of(os.environ.get(SEED_VARIABLE) or job or "", *what),
    }
    if not is_switched_off():
        _store(key, stored)
    return key


def run_agent(
    sweep_id: str, function: Optional[Callable[[], Any]], count: Optional[int], finish: Callable[..., Any]
) -> None:
    """`wandb.agent()`. `finish` is `wandb.finish`. An exception fails its trial, and the sweep continues."""
    key = str(sweep_id).rpartition("/")[2]
    stored = _sweeps.get(key) or _load(key)
    if stored is None or function is None:
        return say_once("wandb", "agent", "it requires a function and a sweep created in this runs directory")
    config = stored["config"]
    parameters = _check(config)
    is_grid = config.get("method") == "grid"
    draws = (search_space.draw(parameters, Random("%s %d" % (stored["seed"], nth))) for nth in counter())
    trials = islice(search_space.grid(parameters) if is_grid else draws, config.get("run_cap"))
    limit = count or (None if is_grid or "run_cap" in config else COUNT)
    for values in islice(_untaken(key, trials), limit):
        with _turns.setdefault(os.getpid(), threading.RLock()):
            _run_trial(key, values, function, finish)


def _run_trial(key: str, values: Trial, function: Callable[[], Any], finish: Callable[..., Any]) -> None:
    global trial
    finish()
    trial = key, values
    try:
        function()
    except Exception:
        traceback.print_exc()
        finish(exit_code=1)
    else:
        finish()
    finally:
        trial = None


def _check(config: Mapping[str, Any]) -> Any:
    method, cap = config.get("method", "random"), config.get("run_cap", 1)
    if method not in ("grid", "random", "bayes"):
        raise Error(
            "The sweep method '%s' is not supported, so no trial can start. Use grid or random." % method
        )
    if type(cap) is not int or cap < 1:
        raise Error("The sweep's run_cap is %r, so no trial can start. Use a positive integer." % cap)
    parameters = search_space.parse(config.get("parameters"), method == "grid")
    if method == "bayes":
        say_once(
            "wandb",
            "method: bayes",
            "this search method requires the W&B server; using random search instead",
        )
    for name in NEEDS_SERVER:
        if name in config:
            say_once(
                "wandb", name, "it requires the W&B server and is ignored, so every trial runs to its end"
            )
    return parameters


def _own_seed() -> str:
    return _seeds.setdefault(os.getpid(), os.urandom(16).hex())


def _job() -> Optional[str]:
    """What the ranks of this job have in common, or None in a process that is not one of several."""
    facts = read_facts()
    env = with_supervisor_above(os.environ, facts)
    identity = identify(env, facts)
    return None if identity.world_size == 1 else meeting_id(env, facts, identity).meeting


def _folder(key: str) -> str:
    env = with_supervisor_above(os.environ, read_facts())
    return os.path.join(read_settings({}, env, lambda line: None).dir, ".sweeps", key)


def _store(key: str, stored: Mapping[str, Any]) -> None:
    folder = _folder(key)
    draft = os.path.join(folder, "." + os.urandom(8).hex())
    with suppress(OSError):  # The first agent says so.
        os.makedirs(folder, exist_ok=True)
        with open(draft, "w", encoding="utf-8") as file:
            json.dump(stored, file)
        os.replace(draft, os.path.join(folder, "sweep.json"))


def _load(key: str) -> Optional[Mapping[str, Any]]:
    if re.fullmatch(r"[0-9a-f]{8}", key):
        with suppress(OSError, ValueError), open(os.path.join(_folder(key), "sweep.json"), "rb") as file:
            return dict(json.load(file))
    return None


def _untaken(key: str, trials: Iterator[Trial]) -> Iterator[Trial]:
    agent, folder = digest_of(_job() or _own_seed(), str(next(_agents))), _folder(key)
    for nth, values in enumerate(trials):
        path = os.path.join(folder, "trial-%d" % nth)
        if _taken.setdefault(path, agent) == agent and (is_switched_off() or _take(path, agent)):
            yield values


def _take(path: str, agent: str) -> bool:
    """A link gets its name and its content in one step, also on a network file system."""
    try:
        os.symlink(agent, path)
    except FileExistsError:
        return os.readlink(path) == agent
    except OSError as error:
        why = "progress cannot be stored (%s), so agents in other processes may repeat trials"
        say_once("wandb", "agent", why % error.strerror)
    return True
