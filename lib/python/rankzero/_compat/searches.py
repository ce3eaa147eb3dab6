"""Grid and random search without a server, for wandb's sweeps and Comet's optimizer.

A search is a folder in `<dir>/.sweeps/`, with its configuration and one link per trial that an agent has
taken. The values of a trial follow from its number. The ranks of a launch are one agent, so they take the
same trials.
"""

import json
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from glob import escape, glob
from itertools import count as counter
from itertools import islice
from random import Random
from typing import Any, NamedTuple

from .._base.bucket_dir import is_bucket_dir
from .._base.digest import digest_of
from .._base.process import is_running, read_facts
from .._base.settings import is_switched_off, read_settings
from .._rank.claim import start_of
from .._rank.detect import identify
from .._rank.peers import PEER_OF, with_head
from .._rank.rendezvous import meeting_id
from .._rank.supervisor_env import with_supervisor_above
from ..errors import RankzeroError
from . import search_space
from .search_space import Parameter, SearchError, Trial
from .shims import say_once

COUNT = 20
"""Trials of a search that would never end otherwise: the trackers continue until the user stops it."""
REPEATED_DRAWS_MAX = 10_000
"""After so many known combinations in a row, no other is left."""
SEED_VARIABLE = "RANKZERO_SWEEP_SEED"
"""Lightning's first rank starts the others, which run the script again and must draw the same values."""

_searches: dict[str, Mapping[str, Any]] = {}
_taken: dict[str, str] = {}
"""The trials that this process knows to be taken, and by whom."""
_seeds: dict[int, str] = {}
"""By process ID, so that a forked child is another agent."""
_created = counter()
_agents = counter()


class Progress(NamedTuple):
    taken: int
    """The number of trials that agents have taken; 0 in a bucket."""
    has_local_agent: bool
    has_remote_agent: bool
    """One on another host or in another container has not finished. It may have been killed."""


class Search(NamedTuple):
    key: str
    config: Mapping[str, Any]
    """As that of a wandb sweep. With `distinct`, no combination is drawn twice; each runs `repeats` times."""
    seed: str

    @property
    def limit(self) -> int | None:
        """The number of trials of an agent that is given none."""
        return None if self.config.get("method") == "grid" or "run_cap" in self.config else COUNT

    @property
    def folder(self) -> str:
        return _folder(self.key)

    def untaken(self) -> Iterator[Trial]:
        """The trials of one agent. Each is taken when it is read."""
        return (values for _, values in self.numbered())

    def numbered(self) -> Iterator[tuple[int, Trial]]:
        """Like `untaken`, with the number of each trial in the search."""
        return _untaken(self.key, self._trials())

    @contextmanager
    def working(self) -> Iterator[None]:
        """Shows readers that this process takes trials. One that is starting has no run that could."""
        facts = read_facts()
        path = os.path.join(self.folder, "agent-" + os.urandom(8).hex())
        if not is_switched_off():
            with suppress(OSError):  # Taking a trial reports it.
                os.symlink("%d %d %s" % (facts.pid, facts.proc_start, _pid_scope()), path)
        try:
            yield
        finally:
            # A child that a trial has forked may leave through here too.
            if os.getpid() == facts.pid:
                with suppress(OSError):
                    os.unlink(path)

    def progress(self) -> Progress:
        # An agent shows itself before it takes a trial, so the trials are counted first.
        taken = len(glob(os.path.join(escape(self.folder), "trial-*")))
        has_local = has_remote = False
        for path in glob(os.path.join(escape(self.folder), "agent-*")):
            with suppress(OSError, ValueError):
                pid, start, scope = os.readlink(path).split(" ", 2)
                has_remote = has_remote or scope != _pid_scope()
                has_local = has_local or (scope == _pid_scope() and is_running(int(pid), int(start)))
        return Progress(taken, has_local, has_remote)

    def is_exhausted(self, taken: int) -> bool:
        """Whether no trial is left after this many."""
        return next(islice(self._trials(), taken, None), None) is None

    def _trials(self) -> Iterator[Trial]:
        config, parameters = self.config, _parameters_of(self.config)
        draws = (search_space.draw(parameters, Random("%s %d" % (self.seed, nth))) for nth in counter())
        trials = search_space.grid(parameters) if config.get("method") == "grid" else draws
        capped = islice(_distinct(trials) if config.get("distinct") else trials, config.get("run_cap"))
        return (dict(one) for one in capped for _ in range(config.get("repeats", 1)))


def create(config: Mapping[str, Any], seed: Any = None) -> str:
    """Its ID, the same on all ranks. Raises SearchError if the configuration is invalid."""
    _parameters_of(config)
    job = _job()
    if job is None:
        os.environ[SEED_VARIABLE] = _own_seed()
    what = json.dumps(config, sort_keys=True), str(next(_created))
    key = digest_of(job or _own_seed(), *what)[:8]
    if job is not None:
        key = digest_of(key, _launch(job, _folder(key)))[:8]
    drawn = digest_of(os.environ.get(SEED_VARIABLE) or job or "", *what)
    stored = _searches[key] = {"config": config, "seed": drawn if seed is None else str(seed)}
    if not is_switched_off():
        _store(key, stored)
    return key


def find(key: str) -> Search | None:
    stored = _searches.get(key) or _load(key)
    return None if stored is None else Search(key, stored["config"], stored["seed"])


def _parameters_of(config: Mapping[str, Any]) -> list[Parameter]:
    method = config.get("method", "random")
    if method not in ("grid", "random", "bayes"):
        raise SearchError(
            "The sweep method '%s' is not supported, so no trial can start. Use grid or random." % method
        )
    for name in ("run_cap", "repeats"):
        number = config.get(name, 1)
        if type(number) is not int or number < 1:
            raise SearchError(
                "The sweep's %s is %r, so no trial can start. Use a positive integer." % (name, number)
            )
    return search_space.parse(config.get("parameters"), method == "grid")


def _distinct(trials: Iterator[Trial]) -> Iterator[Trial]:
    seen, last_new = set(), 0
    for nth, trial in enumerate(trials):
        text = json.dumps(trial)
        if text not in seen:
            seen.add(text)
            last_new = nth
            yield trial
        elif nth - last_new > REPEATED_DRAWS_MAX:
            return


def _pid_scope() -> str:
    """Equal for the processes that see each other's process IDs."""
    facts = read_facts()
    return "%s:%d" % (facts.boot_id or os.uname().nodename, facts.pidns)


def _own_seed() -> str:
    return _seeds.setdefault(os.getpid(), os.urandom(16).hex())


def _job() -> str | None:
    """What the ranks of this job have in common, or None in a process that is not one of several."""
    facts = read_facts()
    env = with_supervisor_above(os.environ, facts)
    identity = identify(env, facts)
    if identity.world_size == 1:
        return None
    return with_head(env, facts, identity, "always").get(PEER_OF) or meeting_id(env, facts, identity).meeting


def _launch(job: str, folder: str) -> str:
    """What only the ranks of this launch have in common. A restart by torchrun does not change it."""
    facts = read_facts()
    identity = identify(os.environ, facts)
    start = start_of(os.environ, facts, identity, False)
    is_elastic = start["restarts"] is not None
    port = "" if is_elastic else "%s %d" % (start["master"].rpartition(":")[2], identity.world_size)
    name = digest_of(job, start["id"], port, start["launcher"] if is_elastic and start["nodes"] == 1 else "")
    if is_switched_off():
        return name
    # Launches may look the same, so each rank counts those that it has been in.
    me = digest_of(start["launcher"] if is_elastic else _own_seed())
    with suppress(OSError):
        os.makedirs(folder, exist_ok=True)
    prefix = os.path.join(folder, "launch-%s-%d-" % (name, identity.rank))
    return "%s %d" % (name, next(nth for nth in counter() if _take(prefix + str(nth), me)))


def _folder(key: str) -> str:
    env = with_supervisor_above(os.environ, read_facts())
    return os.path.join(read_settings({}, env, lambda line: None).dir, ".sweeps", key)


def _store(key: str, stored: Mapping[str, Any]) -> None:
    folder = _folder(key)
    draft = os.path.join(folder, "." + os.urandom(8).hex())
    with suppress(OSError):  # The first agent reports it.
        os.makedirs(folder, exist_ok=True)
        # Trials need their real parameters, which may hold secrets.
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
            json.dump(stored, file)
        os.replace(draft, os.path.join(folder, "sweep.json"))
    _in_bucket(os.path.join(folder, "sweep.json"))


def _in_bucket(path: str, text: str | None = None) -> dict[str, Any] | None:
    """`shareSearch` of lib/bucket/searches.ts. None without a bucket, or if it is unavailable."""
    parent, name = path.rsplit("/.sweeps/", 1)
    if not is_bucket_dir(parent):
        return None
    from .._reader.frames import ask_json  # Lazy, since trainers start without it.

    try:
        return dict(
            ask_json(["--what", "search", "--dir", parent, name, *(["--agent", text] if text else [])])
        )
    except RankzeroError as error:
        say_once("rankzero", "search", "other machines may miss it or repeat trials: " + error.message)
        return None


def _load(key: str) -> Mapping[str, Any] | None:
    if re.fullmatch(r"[0-9a-f]{8}", key):
        path = os.path.join(_folder(key), "sweep.json")
        with suppress(OSError, ValueError), open(path, "rb") as file:
            return dict(json.load(file))
        with suppress(ValueError):
            return dict(json.loads((_in_bucket(path) or {}).get("text") or ""))
    return None


def _untaken(key: str, trials: Iterator[Trial]) -> Iterator[tuple[int, Trial]]:
    job, folder = _job(), _folder(key)
    agent = digest_of(_own_seed() if job is None else _launch(job, folder), str(next(_agents)))
    for nth, values in enumerate(trials):
        path = os.path.join(folder, "trial-%d" % nth)
        if _taken.setdefault(path, agent) == agent and (is_switched_off() or _take(path, agent)):
            yield nth, values


def _take(path: str, agent: str) -> bool:
    """A link gets its name and its content in one step, also on a network file system."""
    shared = _in_bucket(path, agent)
    if shared is not None:
        # Only in a job of several ranks can another process have taken a trial for this agent.
        for name in shared["names"] if _job() is None else ():
            _taken.setdefault(os.path.join(os.path.dirname(path), name), "")
        return bool(shared["text"] == agent)
    try:
        os.symlink(agent, path)
    except FileExistsError:
        return os.readlink(path) == agent
    except OSError as error:
        why = "progress cannot be stored (%s), so agents in other processes may repeat trials"
        say_once("rankzero", "search", why % error.strerror)
    return True
