"""Maps TensorBoard's log directories onto one run, so that no writer replaces the values of another.

Names depend only on the order and the last components of a process's directories. So ranks that each have a
directory of their own still log the same metrics.
"""

import os
import platform
import re
from pathlib import PurePath
from typing import Any

from ..._base.messages import say_once
from ...types import Run
from ..repeats import LatestValue
from .restarts import RestartCheck

Source = tuple[str, ...]
"""The kind of a value and its tag, which `add_scalars` gives in two parts."""


class Series:
    """The values of one tag in one directory."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.latest = LatestValue()
        self._first, self._last = 0, -1

    def repeats_histogram(self, step: int) -> bool:
        """Takes the step of a histogram. Returns whether it lies among the steps of the earlier ones."""
        is_repeat = self._first <= step <= self._last
        self._first = step if self._last < self._first else min(self._first, step)
        self._last = max(self._last, step)
        return is_repeat

    def rewind(self, step: int) -> None:
        self._last = min(self._last, step - 1)
        self.latest = LatestValue()


class Directory:
    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.series: dict[Source, Series] = {}
        self.purge_step: int | None = None
        """The `purge_step` of its latest writer."""
        self.restart_check: RestartCheck | None = None


class Directories:
    """The directories that this process has opened during one run."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.by_path: dict[str, Directory] = {}
        self._owners: dict[tuple[str, str], Series] = {}
        self._trials: dict[str, tuple[Directory, dict[str, Any]]] = {}

    def open(self, path: str) -> Directory:
        known = self.by_path.get(path)
        return known or self.by_path.setdefault(path, Directory(self._prefix(path)))

    def series(self, directory: Directory, source: Source) -> Series:
        """Creates a series, under a name that no other directory or tag has."""
        kind, wanted = source[0], directory.prefix + "/".join(source[1:])
        series, count = Series(wanted), 1
        while self._owners.setdefault((kind, series.name), series) is not series:
            count += 1
            series.name = "%s (%d)" % (wanted, count)
        if count > 1:
            say_once("tensorboard", wanted, "two tags have this name, so one is stored as '%s'" % series.name)
        return directory.series.setdefault(source, series)

    def trial_prefix(self, directory: Directory, params: dict[str, Any]) -> str:
        """The first prefix under which `params` replace no different hyperparameter."""
        prefix, count = "", 1
        while True:
            owner, known = self._trials.setdefault(prefix, (directory, {}))
            if owner is directory and all(known.get(name, value) == value for name, value in params.items()):
                known.update(params)
                return prefix
            if not prefix and directory.prefix:
                prefix = directory.prefix
            else:
                count += 1
                prefix = "%shparams%d/" % (directory.prefix, count)

    def _prefix(self, path: str) -> str:
        """Nothing for the first directory, else the shortest end of the path that no earlier one has."""
        earlier = [_parts(each) for each in list(self.by_path)]
        if not earlier:
            return ""
        parts = _parts(path)
        for length in range(1, len(parts) + 1):
            if parts[-1] and all(other[-length:] != parts[-length:] for other in earlier):
                return "/".join(parts[-length:]) + "/"
        return "writer%d/" % (len(earlier) + 1)


def normalize(directory: Any) -> str:
    path = str(directory)
    return path.rstrip("/") if "://" in path else os.path.abspath(path)


def create(directory: Any) -> None:
    """Scripts save checkpoints and settings in the log directory, and rely on the writer to create it."""
    try:
        if "://" not in str(directory):
            os.makedirs(str(directory), exist_ok=True)
    except OSError as error:
        say_once("tensorboard", str(directory), "the log directory cannot be created (%s)" % error)


def _parts(path: str) -> list[str]:
    """Without the time and host in the name of a default directory, since they differ between ranks."""
    *parents, name = PurePath(path).parts
    generated = r"^\w+\d\d_\d\d-\d\d-\d\d_%s[-_ ]*" % re.escape(platform.node())
    return [*parents[1:], re.sub(generated, "", name)]
