"""Append-only event files in `<dir>/.mlflow/<ID>/`, for what MLflow keeps and a rankzero run does not.

Each process writes a file of its own, because appends to a shared file are not atomic on NFS.
"""

import json
import os
import re
import time
from hashlib import sha256
from typing import Any

from ..._base.process import read_facts
from ..._base.settings import is_switched_off, read_settings
from ..._rank.supervisor_env import with_supervisor_above
from ..shims import say_once

Event = dict[str, Any]

FOLDER = ".mlflow"
CLAIMS = ".claims"
ID = re.compile(r"[\w-]+")

_claimed: set[str] = set()


def runs_dir() -> str:
    env = with_supervisor_above(os.environ, read_facts())
    return read_settings({}, env, lambda line: None).dir


def stored_ids() -> list[str]:
    """The IDs of all runs and models that have events."""
    return [name for name in _listed(os.path.join(runs_dir(), FOLDER)) if ID.fullmatch(name)]


def claim(run_id: str, what: str) -> bool:
    """Whether this call is the first, in any process, to ask for `what` in that run."""
    name = sha256(what.encode("utf-8", "replace")).hexdigest()[:32]
    path = os.path.join(runs_dir(), FOLDER, CLAIMS, run_id, name)
    if path in _claimed:
        return False
    _claimed.add(path)
    if is_switched_off():
        return True
    try:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        os.close(os.open(path, os.O_CREAT | os.O_EXCL, 0o666))
    except OSError:
        # In a read-only directory, names are still unique within this process.
        return not os.path.exists(path)
    return True


class EventLog:
    """The events of one run or model."""

    def __init__(self, key: str) -> None:
        self._folder = os.path.join(runs_dir(), FOLDER, key if ID.fullmatch(key) else ".invalid")
        self._offsets: dict[str, int] = {}
        """Bytes of each file that were read or written already."""
        self._pid = 0
        self._file = ""

    def append(self, event: Event) -> Event:
        """Stores the event, and returns it with its time."""
        event = {**event, "time": time.time_ns()}
        if is_switched_off():
            return event
        line = (json.dumps(event, separators=(",", ":")) + "\n").encode()
        try:
            if self._pid != os.getpid():
                os.makedirs(self._folder, exist_ok=True)
                self._pid, self._file = os.getpid(), "%s.jsonl" % os.urandom(8).hex()
            with open(os.path.join(self._folder, self._file), "ab") as file:
                file.write(line)
            self._offsets[self._file] = self._offsets.get(self._file, 0) + len(line)
        except OSError as error:
            self._pid = 0  # The file may end in half a line, so the next event starts another.
            why = "it cannot be written (%s), so other processes will miss tags, nested runs and repeats"
            say_once("mlflow", os.path.dirname(self._folder), why % error.strerror)
        return event

    def unread(self) -> list[Event]:
        """What other processes have appended since the last call, oldest first."""
        events = [event for name in _listed(self._folder) for event in self._unread_of(name)]
        return sorted(events, key=lambda event: event["time"])

    def _unread_of(self, name: str) -> list[Event]:
        offset = self._offsets.get(name, 0)
        try:
            with open(os.path.join(self._folder, name), "rb") as file:
                file.seek(offset)
                data = file.read()
            whole = data[: data.rfind(b"\n") + 1]
            events = [json.loads(line) for line in whole.splitlines()]
        except (OSError, ValueError) as error:
            say_once("mlflow", os.path.join(self._folder, name), "it is unreadable (%s) and skipped" % error)
            return []
        self._offsets[name] = offset + len(whole)
        return events


def _listed(folder: str) -> list[str]:
    try:
        return sorted(os.listdir(folder))
    except OSError:
        return []
