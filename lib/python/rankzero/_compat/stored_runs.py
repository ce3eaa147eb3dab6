"""The stored runs, as the reading APIs of the wandb and Comet drop-ins see them."""

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from itertools import compress
from operator import not_
from typing import Any, NamedTuple

from .._base import active_run
from .._base.process import read_facts
from .._base.texts import as_native
from .._logger.settling import settle
from .._rank.detect import DEFAULT_ROLE, identify
from .._rank.supervisor_env import with_supervisor_above
from .._reader.frames import ask_json, ask_tables
from .._reader.steps import step_options
from .._reader.table import Table
from ..errors import RankzeroError
from ..reading import RunReader, list_runs
from .shims import say_once
from .staging import runs_directory

Json = dict[str, Any]
Steps = tuple[int | None, int | None] | None

EXACT_MAX = 2**53
NAMES_MAX = 200


class Series(NamedTuple):
    steps: list[int]
    values: list[Any]

    def by_step(self) -> dict[int, Any]:
        return dict(zip(self.steps, self.values))


def as_logged(value: Any) -> int | float:
    """Metrics are stored as floats, but scripts use a logged integer as an index or a count."""
    number = float(value)
    return int(number) if number.is_integer() and abs(number) < EXACT_MAX else number


def _all_as_logged(values: list[Any]) -> list[Any]:
    """`as_logged` for a column. Most have no integer, which is found without a loop in Python."""
    if not any(map(float.is_integer, values)):
        return values
    return [int(one) if one.is_integer() and -EXACT_MAX < one < EXACT_MAX else one for one in values]


class Listing:
    """The runs at one moment, oldest first. Raises RankzeroError if the store cannot be read."""

    def __init__(self, tracker: str) -> None:
        run = active_run.get()
        settle(run, in_status=True)
        self._dir: str | None = getattr(run, "_dir", None)
        self.runs: list[StoredRun] = []
        try:
            readers = list_runs(self._dir)
        except RankzeroError as error:
            if error.code != "NO_SUCH_RUN":
                raise
            return _check_readable(runs_directory(run))
        facts = read_facts()
        wrapper_run = with_supervisor_above(os.environ, facts).get("RANKZERO_RUN")
        opened = None if run is None else run._known_id()
        for reader, listed in zip(readers, readers._summaries):
            stored = StoredRun(self, reader, listed)
            if listed["state"] == "unreadable":
                why = "it cannot be read, so it is not listed: %s" % listed.get("why")
                say_once(tracker, "run " + reader.id, why)
            elif reader.id != wrapper_run or reader.id == opened or _was_used(stored):
                self.runs.append(stored)

    @cached_property
    def labels(self) -> dict[str, Json]:
        """By run directory."""
        below = [] if self._dir is None else ["--dir", self._dir]
        return {one["dir"]: one for one in ask_json(["--what", "labels", *below])}


def _check_readable(directory: str) -> None:
    try:
        with suppress(FileNotFoundError):
            os.listdir(directory)
    except OSError as error:
        why = "the runs in %s cannot be listed: %s" % (directory, error.strerror)
        raise RankzeroError("NOT_READABLE", why, "Check RANKZERO_DIR.") from None


def _was_used(stored: "StoredRun") -> bool:
    """Whether the run of `rankzero run` is older than this launch.

    What the other ranks of the launch have done to it must not count, or the ranks would list different runs.
    """
    facts = read_facts()
    me = (DEFAULT_ROLE, identify(os.environ, facts).rank)
    if any((one.get("role", DEFAULT_ROLE), one["rank"]) == me for one in stored.reader.status["members"]):
        return True
    if not stored.listed["metrics"] or not hasattr(time, "CLOCK_BOOTTIME"):
        return False
    age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - facts.proc_start / os.sysconf("SC_CLK_TCK")
    return any(at / 1000 < time.time() - age_s for at in stored.reader.points(samples=2)["time"])


class StoredRun:
    """One run of a listing.

    Attributes:
        reader: Reads its current data.
        listed: What `rankzero runs --json` printed for it.
    """

    def __init__(self, listing: Listing, reader: RunReader, listed: Json) -> None:
        self._listing = listing
        self.reader = reader
        self.listed = listed

    @property
    def key(self) -> str:
        return str(self._labels.get("key") or self.reader.id)

    @property
    def aliases(self) -> list[str]:
        return list(self._labels.get("aliases", ()))

    @property
    def _labels(self) -> Json:
        return self._listing.labels.get(self.listed["dir"], {})

    def metrics(self) -> dict[str, Json]:
        """The current status of each metric, by the name that `RunReader.summary` gives it."""
        found: dict[str, Json] = {}
        for one in self.reader.status["metrics"]:
            name = one["metric"]
            if not name.startswith("sys/"):
                found["%s/role/%s" % (name, one.get("role")) if name in found else name] = one
        return found

    def values(self, metrics: dict[str, Json], steps: Steps = None) -> dict[str, Series]:
        """The merged values of some `metrics()`. Series with equal steps share one list of them."""
        packed = {name: bytearray() for name in metrics}
        values: dict[str, list[Any]] = {name: [] for name in metrics}
        for name, table, part in self._parts("rows", metrics, steps, "value"):
            packed[name] += table.buffer("step")[part]
            values[name] += _all_as_logged(table.buffer("value")[part].tolist())
        keys = {name: bytes(at) for name, at in packed.items()}
        shared = {key: list(map(int, memoryview(key).cast("d"))) for key in set(keys.values())}
        return {name: Series(shared[keys[name]], values[name]) for name in metrics}

    def times(self, metrics: dict[str, Json], steps: Steps = None) -> dict[str, Series]:
        """When some `metrics()` were logged, in Unix milliseconds. A step occurs once per rank."""
        found = {name: Series([], []) for name in metrics}
        known: Table | None = None
        rejected: list[Any] = []
        for name, table, part in self._parts("points", metrics, steps, "time", "superseded", "rejected"):
            if table is not known:
                known, rejected = table, table["rejected"]
            superseded = table.buffer("superseded")[part].tolist()
            excluded = [*map(any, zip(superseded, rejected[part]))] if any(rejected[part]) else superseded
            for into, column in zip(found[name], ("step", "time")):
                whole = map(int, table.buffer(column)[part].tolist())
                into.extend(compress(whole, map(not_, excluded)) if any(excluded) else whole)
        return found

    def _parts(
        self, what: str, metrics: dict[str, Json], steps: Steps, *more: str
    ) -> Iterator[tuple[str, Table, slice]]:
        """The rows of each metric, in order. A long series has several parts."""
        if not metrics:
            return
        # Many names may not fit on a command line, and reading all metrics needs none.
        wanted = {one["metric"] for one in metrics.values()} if len(metrics) <= NAMES_MAX else ()
        options = ["--metric=%s" % as_native(name) for name in wanted]
        options += ["--column=%s" % name for name in ("metric", "role", "step", *more)]
        names = {(one["metric"], one.get("role", DEFAULT_ROLE)): name for name, one in metrics.items()}
        for table in ask_tables(
            ["--what", what, *options, *step_options(steps, None), "--", self.reader.dir]
        ):
            for series, part in _series(table):
                if series in names:
                    yield names[series], table, part

    def assets(self) -> tuple[list[Json], str]:
        """The assets, oldest first, and the directory of their contents."""
        found = ask_json(["--what", "assets", "--", self.reader.dir])
        return found["assets"], found["store"]


def _series(table: Table) -> Iterator[tuple[tuple[str, str], slice]]:
    """The rows of each metric and role, in a table that is sorted by both."""
    start = 0
    while start < len(table):
        # A binary search on the codes, since a pass over all rows would take longer than reading them.
        metric, role = (table._columns[name].numbers for name in ("metric", "role"))
        last, end = start, len(table)
        while end - last > 1:
            middle = (last + end) // 2
            is_same = (metric[middle], role[middle]) == (metric[start], role[start])
            last, end = (middle, end) if is_same else (last, middle)
        first = table[start]
        yield (first["metric"], first["role"]), slice(start, end)
        start = end
