"""Warns when a new run continues the steps of an earlier run's log directory.

TensorBoard would show one curve. A file in the runs directory remembers where each tag of a log directory
began, and which run wrote it last.
"""

import json
import os
from contextlib import suppress
from typing import Any

from ..._base.bounded_io import answers
from ..._base.digest import digest_of
from ..._base.messages import say_line
from ..._logger.worker_run import WorkerRun
from ..limits import TENSORBOARD_RESTART_TAGS


class RestartCheck:
    """For one log directory of a run that a writer has started."""

    def __init__(self, run: WorkerRun, directory: str) -> None:
        self._run = run
        self._directory = directory
        name = "logdir-%s.json" % digest_of("logdir", directory)[:32]
        self._path = os.path.join(run._dir, ".resume-%d" % os.getuid(), name)
        self._tags: dict[str, dict[str, Any]] | None = None
        self._first_steps: dict[str, int] = {}
        self._earlier_steps: dict[str, int] = {}
        """Where an earlier run began each tag that has only one step in this run so far."""
        self._is_done = False

    def note(self, tag: str, step: int) -> None:
        if self._is_done or self._run._recorder.detached:
            return
        first = self._first_steps.get(tag)
        if first is None and len(self._first_steps) < TENSORBOARD_RESTART_TAGS:
            self._first_steps[tag] = step
            self._remember(tag, step)
        elif first is not None and step > first and tag in self._earlier_steps:
            # A fresh start may begin at any step, but not a whole logging interval after the earlier one.
            advance = first - self._earlier_steps.pop(tag)
            if advance >= step - first and first > 1:
                self._warn()

    def _remember(self, tag: str, step: int) -> None:
        if self._tags is None:
            if not answers(self._path):
                self._is_done = True
                return
            self._tags = _read(self._path)
        run = self._run
        mine = {"step": step, "run": run._known_id(), "meeting": run._mark and run._mark.meeting}
        with suppress(KeyError, TypeError):
            theirs = self._tags[tag]
            mine["step"] = min(step, theirs["step"])
            identity = "run" if theirs["run"] and mine["run"] else "meeting"
            if theirs[identity] != mine[identity] and not run.resumed and run._parent_dir is None:
                self._earlier_steps[tag] = theirs["step"]
        self._tags[tag] = mine
        _write(self._path, self._tags)

    def _warn(self) -> None:
        self._is_done = True
        # A URI may contain credentials.
        where = "its log directory" if "://" in self._directory else "the log directory " + self._directory
        say_line(
            self._run.rank,
            "tensorboard: the script continues the steps of an earlier run in %s, but this is a new run, so "
            "the curve is split. To keep one run, start each attempt with rankzero run --key KEY --resume "
            "allow." % where,
        )


def _read(path: str) -> dict[str, dict[str, Any]]:
    with suppress(OSError, TypeError, ValueError), open(path, "rb") as file:
        return dict(json.load(file))
    return {}


def _write(path: str, tags: dict[str, dict[str, Any]]) -> None:
    """Without the file, only the warning is lost."""
    with suppress(OSError):
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            json.dump(tags, file)
