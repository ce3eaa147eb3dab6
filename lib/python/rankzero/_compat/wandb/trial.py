"""One trial of a sweep: its environment, and which calls of `init()` get its run.

The first call opens the run. One later call continues it if it has no metrics yet. The calls may come from
several processes and ranks, which agree through links in the trial's folder.
"""

import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Any, NamedTuple

from ..._base.process import read_facts
from ..._base.settings import is_switched_off
from ..._rank.detect import identify, parse_owner
from ..._rank.owner import with_mark
from ..._rank.process_group import ask_initialised
from ..shims import say_once

VARIABLE = "RANKZERO_SWEEP_TRIAL"
WANDB_VARIABLES = ("WANDB_SWEEP_ID", "WANDB_RUN_ID", "WANDB_SWEEP_PARAM_PATH")
RANKS_WAIT_S = 10
"""How long a rank without metrics waits to learn whether another rank has any."""
POLL_S = 0.02


class Turn(NamedTuple):
    """What a call of `init()` does. By default, it gets a run by the usual rules."""

    opens: bool = False
    joins_parent: bool = False
    resumes: str | None = None
    """rankzero's ID of the finished run."""


class Trial(NamedTuple):
    sweep_id: str
    values: dict[str, Any]
    project: str | None
    run_id: str
    folder: str
    is_function: bool
    goals: dict[str, str] | None = None
    """`min` or `max`, by the name of the metric that the sweep optimizes."""

    def mark(self, name: str, text: str = "yes") -> bool:
        """Sets a mark, unless it exists or cannot be written."""
        with suppress(OSError):
            os.symlink(text, os.path.join(self.folder, name))
            return True
        return False

    def read(self, name: str) -> str | None:
        with suppress(OSError):
            return os.readlink(os.path.join(self.folder, name))
        return None

    def take_turn(self) -> Turn:
        # As with wandb, a script removes the variable to give a fold its own run.
        if os.environ.get("WANDB_RUN_ID") != self.run_id:
            return Turn()
        me = ask_initialised() or identify(os.environ, read_facts())
        call = self._next_call(me.rank, me.world_size)
        if self.mark("first", call) or self.read("first") == call:
            self.mark("opened-%d" % me.rank, str(os.getpid()))
            return Turn(opens=True)
        parent = str(logging_parent())
        is_open = any(pid == parent and not self.read("ended-" + rank) for rank, pid in self._ranks().items())
        is_free = not self.read("logged") if is_open else self._has_ended_empty(me.world_size)
        self.mark("second", call if is_free else "none")
        if self.read("second") != call:
            return Turn()
        return Turn(joins_parent=True) if is_open else Turn(resumes=self.read("ended-0"))

    def _next_call(self, rank: int, world_size: int) -> str:
        """A name that the ranks of a launch have in common."""
        calls = ("call-%d-%d" % (world_size, nth) for nth in count())
        marks = ((call, "%s-%d" % (call, rank)) for call in calls)
        return next(call for call, mark in marks if self.mark(mark) or self.read(mark) is None)

    def _ranks(self) -> dict[str, str | None]:
        """The process ID of each rank that has opened the run."""
        with suppress(OSError):
            names = [name for name in os.listdir(self.folder) if name.startswith("opened-")]
            return {name.partition("-")[2]: self.read(name) for name in names}
        return {}

    def _has_ended_empty(self, world_size: int) -> bool:
        until = monotonic() + (RANKS_WAIT_S if world_size > 1 else 0)
        while True:
            has_ended = all(self.read("ended-" + rank) for rank in {"0", *self._ranks()})
            if self.read("logged") or self.read("second") or not self.read("first"):
                return False
            if has_ended or monotonic() >= until:
                return has_ended
            sleep(POLL_S)


def logging_parent() -> int | None:
    """The ID of the process above this one that has an open run."""
    owner = parse_owner(with_mark(dict(os.environ)), read_facts())
    return None if owner is None or owner.pid == os.getpid() else owner.pid


def inherited() -> Trial | None:
    with suppress(KeyError, TypeError, ValueError):
        return Trial(*json.loads(os.environ[VARIABLE]))
    return None


@contextmanager
def variables_of(trial: Trial) -> Iterator[dict[str, str]]:
    """The environment of a trial. Without a runs directory, its parameter file is temporary."""
    variables = {VARIABLE: json.dumps(trial), "WANDB_SWEEP_ID": trial.sweep_id, "WANDB_RUN_ID": trial.run_id}
    path = temporary = None
    if not is_switched_off():
        with suppress(OSError):
            path = _write_parameters(trial.folder, trial.values)
    try:
        if path is None:
            temporary = TemporaryDirectory(prefix="rankzero-trial-")
            path = _write_parameters(temporary.name, trial.values)
        variables["WANDB_SWEEP_PARAM_PATH"] = path
    except OSError as error:
        say_once("wandb", "agent", "WANDB_SWEEP_PARAM_PATH is not set (%s): check TMPDIR" % error)
    try:
        yield variables
    finally:
        if temporary is not None:
            temporary.cleanup()


def _write_parameters(folder: str, values: dict[str, Any]) -> str:
    entries = {"wandb_version": 1, **{name: {"value": value} for name, value in values.items()}}
    # JSON is YAML, except that PyYAML reads 1e-05 as a string.
    text = re.sub(
        r'"(?:[^"\\]|\\.)*"|(?<![\d.])(\d+)e',
        lambda found: found[1] + ".0e" if found[1] else found[0],
        json.dumps(entries, ensure_ascii=False),
    )
    os.makedirs(folder, exist_ok=True)
    path, draft = (os.path.join(folder, name) for name in ("config.yaml", "." + os.urandom(8).hex()))
    with open(draft, "w", encoding="utf-8", errors="backslashreplace") as file:
        file.write(text)
    os.replace(draft, path)
    return path
