"""Reads live or finished runs through the `rankzero` command. Reading never blocks training."""
import json
import os
import warnings
from collections.abc import Generator, Iterable
from math import inf
from time import monotonic
from typing import Any

from ._base.texts import as_native
from ._logger.ended_runs import wait_until_readable
from ._logger.opened_runs import wait_until_created
from ._reader.charts import charts_html
from ._reader.counts import Confusion, Histogram
from ._reader.dataframes import library
from ._reader.display import facts_html, last_values, rows_html
from ._reader.findings import Finding as Finding
from ._reader.follow import events_of
from ._reader.frames import ask_each, ask_json, ask_packed, ask_table
from ._reader.logged_table import logged_table
from ._reader.manage import change
from ._reader.run_list import PackedRuns
from ._reader.steps import step_options
from ._reader.table import Table

Path = str | os.PathLike[str]
Metrics = str | Iterable[str]
"""A name, a glob (`*` matches any characters), or several of them."""

STATUS_FRESH_S = 1.0
"""So long a status is taken for the present one: aggregators write it as often."""

ASSETS_SHOWN_MAX = 1000
"""A status has only so many."""

RUNS_PER_COMMAND = 200
"""Even the longest paths of this many runs fit into the 1 MB of arguments that macOS allows."""

OF_A_RUN = ("run", "state", "status", "project", "name", "group", "ranks", "startedAt", "durationMs",
            "key", "user")

COLUMNS_SHOWN = ("run", "state", "project", "name", "key", "group", "ranks", "points", "last values")
"""In a notebook."""


class RunReader:
    """A live or finished run, from `read()` or `runs()`. Each call returns current data.

    Attributes:
        id: The run ID.
        dir: The run directory.
    """

    def __init__(
        self, status: dict[str, Any], read_at: float, listed: tuple[PackedRuns, int] | None = None
    ) -> None:
        self._listed = listed
        self.id: str = status["run"]
        self.dir: str = as_native(status["dir"])
        self._status = status
        self._read_at = read_at

    @property
    def status(self) -> dict[str, Any]:
        """The output of `rankzero status --json`, with `state`, `status`, `ranks`, `failed` and more."""
        if monotonic() - self._read_at > STATUS_FRESH_S:
            self._status = ask_json(["--what", "status", "--", self.dir])
            self._read_at = monotonic()
        return self._status

    @property
    def params(self) -> dict[str, Any]:
        """The hyperparameters. Where ranks disagree, the most common value; `status["params"]` has all."""
        return {each["key"]: each["value"] for each in self.status["params"]}

    @property
    def metrics(self) -> list[str]:
        """The names of the metrics."""
        return list(dict.fromkeys(each["metric"] for each in self.status["metrics"]))

    @property
    def summary(self) -> dict[str, Any]:
        """The last value of each metric, and what was assigned to `run.summary`, which takes precedence.

        If several roles log one name, the later ones appear as `<metric>/role/<role>`.
        """
        status = self.status
        last = {name: float(value) for name, value in _last_of(status) if value is not None}
        return {**last, **{each["key"]: each["value"] for each in status.get("summary", ())}}

    @property
    def findings(self) -> list[Finding]:
        """Diagnosed problems and alerts, oldest first.

        Each is a dict with `id`, `kind`, `level`, `ranks` (the culprits), `step`, `message` and `at` (Unix
        time in ms). A hang also has `stacks`, and a crash has a `traceback`.
        """
        return list(self.status.get("findings") or [])

    @property
    def goodput(self) -> dict[str, Any] | None:
        """The share of wall time in useful steps, and where the rest went. None where it cannot be known.

        A dict with `share` (0 to 1), `wallMs`, `usefulMs`, `lostMs` by cause, `restarts` and `repeatedSteps`.
        """
        goodput: dict[str, Any] | None = self.status.get("goodput")
        return goodput

    @property
    def name(self) -> str | None:
        """The name of the run, or None if it has none."""
        name: str = self.status["name"]
        return None if name in ("", self.id) else name

    @property
    def key(self) -> str | None:
        """The run key, or None if the run was given none."""
        key: str = self.status["key"]
        return None if key in ("", self.id) else key

    @property
    def user(self) -> str | None:
        """The login name of who started the run, or None if it was not recorded."""
        return self.status.get("user")

    @property
    def launches(self) -> list[dict[str, Any]]:
        """Each start of the run's ranks, oldest first.

        A dict with `role`, `launch`, `ranks`, `startedAt`, `firstStep`, `ending`, `config`, `command`,
        `commit`, `patch`, `user` and `changes`. Each change has `kind` and `name`, and `from` and `to` if
        there are such values.
        """
        return list(ask_json(["--what", "launches", "--", self.dir])["launches"])

    @property
    def archived(self) -> bool:
        """Whether the run is archived."""
        return bool(self.status.get("archived"))

    @property
    def group(self) -> str | None:
        """The group of the run, such as a sweep."""
        return self.status.get("group")

    @property
    def notes(self) -> str | None:
        """The description of the run."""
        return self.status.get("notes")

    @property
    def tags(self) -> list[str]:
        """The tags of the run."""
        return list(self.status.get("tags") or [])

    @property
    def assets(self) -> list[dict[str, Any]]:
        """All assets, oldest first.

        Each has `name`, `type`, `step`, `size` in bytes, `sha256`, `uri` (for a reference), the `host` and
        `rank` that logged it first, and its local `path`, which is None if the content is on another host.
        """
        if "missingAssets" in self.status:
            warnings.warn("rankzero: %s" % self.status["missingAssets"], stacklevel=2)
        shown = self.status.get("assets", {"newest": [], "count": 0})
        assets = shown["newest"]
        # The command also downloads the files of a run in a bucket.
        is_in_bucket = os.path.basename(os.path.dirname(self.dir)).startswith("s3%3A")
        if shown["count"] > (0 if is_in_bucket else ASSETS_SHOWN_MAX):
            stored = ask_json(["--what", "assets", "--", self.dir])["assets"]
            hidden = ("n", "time", "metadata")
            assets = [{key: one[key] for key in one if key not in hidden} for one in stored]
        return [{**asset, "path": self._path_of(asset["sha256"])} for asset in assets]

    def _path_of(self, sha256: str | None) -> str | None:
        path = os.path.join(os.path.dirname(self.dir), ".assets", sha256 or "")
        return path if sha256 and os.path.exists(path) else None

    def rows(
        self, metric: Metrics | None = None, role: str | None = None, by: str | None = None,
        steps: tuple[int | None, int | None] | None = None, samples: int | None = None,
        x: bool = False, abandoned: bool = False,
    ) -> Table:
        """Returns one row of statistics over ranks per metric, role and step, sorted by these.

        Args:
            metric: A name, a glob in which `*` matches any characters, or a list of them.
                Defaults to all but the system metrics, `sys/*`.
            role: Only this role. Defaults to all roles.
            by: A mesh dimension. Gives one row per coordinate, in a column of that name.
            steps: `(first, last)`: only these steps and those between. None leaves an end open.
            samples: At most this many steps per metric and role: evenly spread, with the extremes, a
                non-finite value, and the first and last step. The rows themselves are unchanged.
            x: Adds the columns `x` and `stepMetric`: the value and the name of the axis that
                `define(step_metric=...)` declared. For a metric without one, `x` is the step.
            abandoned: Returns the rows that rewinds and restarts have replaced instead. The column `branch`
                identifies the stretch of training of each. It excludes `by`, `samples` and `x`.

        Raises:
            RankzeroError: `USAGE` if `steps` or `samples` is invalid.
        """
        options = _row_options(metric, role, by, steps, samples, x, abandoned)
        return ask_table(["--what", "rows", *options, "--", self.dir])

    def points(
        self, metric: Metrics | None = None, rank: int | None = None, role: str | None = None,
        steps: tuple[int | None, int | None] | None = None, samples: int | None = None,
        x: bool = False,
    ) -> Table:
        """Returns the values of individual ranks, sorted by metric, role, step and rank.

        Args:
            metric: The metrics, as in `rows`.
            rank: Only this rank. Defaults to all ranks.
            role: Only this role. Defaults to all roles.
            steps: `(first, last)`, as in `rows`.
            samples: The points of at most this many steps per metric and role, chosen as in `rows` by the
                values of the included ranks.
            x: Adds the columns `x` and `stepMetric`, as in `rows`.

        Raises:
            RankzeroError: `USAGE` if `steps` or `samples` is invalid.
        """
        return ask_table(["--what", "points", *_options(metric), *_of_rank(rank), *_of_role(role),
                          *step_options(steps, samples), *_with_x(x), "--", self.dir])

    def follow(
        self, metrics: Metrics | None = None, cursor: str | None = None
    ) -> Generator[dict[str, Any], None, None]:
        """Yields the run's events until it ends, as dicts with a `type` such as `row`, `config` or `end`.

        Args:
            metrics: The metrics, as in `rows`.
            cursor: The `cursor` of the event to continue after.

        Raises:
            RankzeroError: `DAMAGED` if the history up to the cursor was lost.
        """
        return events_of([*follow_options(metrics, cursor), "--", self.dir])

    def texts(self, rank: int | None = None, role: str | None = None) -> Table:
        """Returns the logged lines of text in order of arrival. The column `time` is when they were logged.

        Args:
            rank: Only this rank. Defaults to all ranks.
            role: Only this role. Defaults to all roles.
        """
        return ask_table(["--what", "texts", *_of_rank(rank), *_of_role(role), "--", self.dir])

    def histograms(self, name: Metrics | None = None) -> list[Histogram]:
        """Returns one histogram per name and step, merged over ranks and sorted by both.

        Args:
            name: A name, a glob, or a list of them. Defaults to all.
        """
        return [Histogram(**each) for each in ask_each(
            ["--what", "histograms", *_options(name), "--", self.dir])]

    def confusions(self, name: Metrics | None = None) -> list[Confusion]:
        """Returns one confusion matrix per name and step, merged over ranks and sorted by both.

        Args:
            name: A name, a glob, or a list of them. Defaults to all.
        """
        return [Confusion(**each) for each in ask_each(
            ["--what", "confusions", *_options(name), "--", self.dir])]

    def table(self, name: str, step: int | None = None) -> Table:
        """Returns a logged table. Columns that hold only numbers are converted, and empty cells are None.

        If ranks logged different tables at the step, it returns the rows of all, in rank order. It omits a
        table whose columns differ from those of the lowest rank, and warns.

        Args:
            name: The name that it was logged with. `.csv` or `.tsv` is optional.
            step: The step that it was logged at. Defaults to the newest version.

        Raises:
            RankzeroError: `NO_SUCH_ARTIFACT` if there is no such table, or `NOT_READABLE` if its file cannot
                be read.
        """
        options = ["--name=%s" % as_native(name), *([] if step is None else ["--step=%s" % step])]
        return logged_table(ask_each(["--what", "table", *options, "--", self.dir]))

    def rename(self, name: str) -> None:
        """Changes the name of the run. Its ID stays the same, and trackers do not see the change.

        Args:
            name: The new name. An empty string restores the logged name.
        """
        self._change(["rename"], name)

    def tag(self, *tags: str, remove: bool = False) -> None:
        """Adds or removes tags. Trackers do not see the change.

        Args:
            *tags: The tags.
            remove: Removes them instead, including tags that the run logged.
        """
        if tags:
            self._change(["tag", "--remove"] if remove else ["tag"], *tags)

    def note(self, text: str) -> None:
        """Replaces the notes of the run. Trackers do not see the change.

        Args:
            text: The new notes. An empty string clears them.
        """
        self._change(["note"], text)

    def archive(self, undo: bool = False) -> None:
        """Hides the run from lists without deleting it.

        Args:
            undo: Shows the run again.
        """
        self._change(["archive", "--undo"] if undo else ["archive"])

    def delete(self) -> None:
        """Permanently deletes the run, without asking. Its artifact versions and forks are kept.

        Raises:
            RankzeroError: `LOCK_HELD` if the run is live.
        """
        self._change(["rm", "--yes"])

    def _change(self, command: list[str], *values: str) -> None:
        change(command, self.dir, *values)
        self._read_at = -inf

    def __repr__(self) -> str:
        return "<rankzero run %s, %s>" % (self.id, self._status["state"])

    def _repr_html_(self) -> str:
        facts = facts_html([*_shown(self.status), *last_values(_last_of(self._status))])
        return facts + charts_html(self.dir)


class Runs(list[RunReader]):
    """A list of `RunReader`. `runs()` returns it."""

    def __getitem__(self, index: Any) -> Any:
        found = super().__getitem__(index)
        return Runs(found) if isinstance(index, slice) else found

    def __add__(self, other: Any) -> Any:
        return Runs(super().__add__(other))

    def copy(self) -> "Runs":
        """Returns a shallow copy."""
        return Runs(self)

    @property
    def _summaries(self) -> list[dict[str, Any]]:
        """A reader from `read()` is looked up in the list of its directory."""
        parents = {os.path.dirname(run.dir) for run in self if run._listed is None}
        found = {run.dir: run._listed for parent in parents for run in list_runs(parent, archived=True)}
        places = [run._listed or found.get(run.dir) for run in self]
        return [packed.summaries()[at] for packed, at in filter(None, places)]

    def rows(
        self, metric: Metrics | None = None, role: str | None = None, by: str | None = None,
        steps: tuple[int | None, int | None] | None = None, samples: int | None = None,
        x: bool = False, abandoned: bool = False,
    ) -> Table:
        """Returns the rows of all these runs in one table, run by run. Its column `run` is the run ID.

        A run without the metric adds no rows and causes a warning. Without runs, the table has no columns.

        Args:
            metric: The metrics, as in `RunReader.rows`.
            role: Only this role. Defaults to all roles.
            by: A mesh dimension. Gives one row per coordinate, in a column of that name.
            steps: `(first, last)`, as in `RunReader.rows`.
            samples: At most this many steps per run, metric and role, chosen as in `RunReader.rows`.
            x: Adds the columns `x` and `stepMetric`, as in `RunReader.rows`.
            abandoned: Returns the replaced rows instead, as in `RunReader.rows`.

        Raises:
            RankzeroError: An argument is invalid, or one of the runs cannot be read.
        """
        command = ["--what", "run-rows", *_row_options(metric, role, by, steps, samples, x, abandoned)]
        runs = ["--of=%s" % run.dir for run in self]
        starts = range(0, len(runs), RUNS_PER_COMMAND)
        return ask_table(*(command + runs[at:at + RUNS_PER_COMMAND] for at in starts))

    def _repr_html_(self) -> str:
        return rows_html(COLUMNS_SHOWN, [{**summary, "points": (summary["books"] or {}).get("logged"),
                                          "last values": _in_a_cell(_last_of(summary))}
                                         for summary in self._summaries])

    def to_pandas(self) -> Any:
        """Returns a `pandas.DataFrame` with one row per run.

        The columns are `run`, `state`, `status`, `project`, `name`, `group`, `ranks`, `startedAt` (Unix time
        in ms), `durationMs`, `key` and `user`, then hyperparameters (`params.lr`), last values
        (`metrics.loss`), best values (`best.loss`) and values assigned to `run.summary` (`summary.test/acc`).
        Nested values are flattened (`params.optimizer.lr`); lists and whole mappings are JSON text.
        """
        return library("pandas").DataFrame(list(map(_facts, self._summaries)))

    def to_polars(self) -> Any:
        """Returns a `polars.DataFrame` with the same columns as `to_pandas`."""
        rows = list(map(_facts, self._summaries))
        return library("polars").DataFrame(rows, infer_schema_length=None, strict=False)


def _facts(summary: dict[str, Any]) -> dict[str, Any]:
    facts = {name: summary[name] for name in OF_A_RUN}
    for section in ("params", "summary"):
        facts.update(_flattened(section, summary.get(section, {})))
    for each in summary["metrics"]:
        # What is not finite is its name.
        facts["metrics.%s" % each["metric"]] = None if each["value"] is None else float(each["value"])
        if "best" in each:
            facts["best.%s" % each["metric"]] = float(each["best"]["value"])
    return facts


def _flattened(prefix: str, values: dict[str, Any]) -> dict[str, Any]:
    """One column per value at any depth. A name that contains a dot wins over a nested value of that path."""
    columns: dict[str, Any] = {}
    for name, value in values.items():
        column = "%s.%s" % (prefix, name)
        # A list or an object could be neither grouped nor sorted.
        columns[column] = json.dumps(value) if isinstance(value, (dict, list)) else value
        if isinstance(value, dict):
            for nested, each in _flattened(column, value).items():
                columns.setdefault(nested, each)
    return columns


def _shown(status: dict[str, Any]) -> list[tuple[str, Any]]:
    how = status["state"] if status["status"] is None else "%s, %s" % (status["state"], status["status"])
    known = [("run", status["run"]), *((name, status.get(name)) for name in ("project", "name", "group"))]
    return [*((name, text) for name, text in known if text), ("ranks", status["ranks"]), ("state", how)]


def _last_of(status: dict[str, Any]) -> list[tuple[str, Any]]:
    last: dict[str, Any] = {}
    for each in status["metrics"]:
        name = each["metric"]
        value = each.get("overall", each["value"])
        last["%s/role/%s" % (name, each.get("role")) if name in last else name] = value
    return list(last.items())


def _in_a_cell(values: list[tuple[str, Any]]) -> str:
    return ", ".join("%s %s" % each for each in last_values(values))


def _row_options(
    metric: Metrics | None, role: str | None, by: str | None,
    steps: tuple[int | None, int | None] | None, samples: int | None, x: bool, abandoned: bool,
) -> list[str]:
    split = [] if by is None else ["--by=%s" % as_native(by)]
    split += ["--abandoned"] if abandoned else []
    return [*_options(metric), *_of_role(role), *split, *step_options(steps, samples), *_with_x(x)]


def _with_x(x: bool) -> list[str]:
    return ["--with-x"] if x else []


def _of_rank(rank: int | None) -> list[str]:
    return [] if rank is None else ["--rank=%d" % rank]


def _of_role(role: str | None) -> list[str]:
    return [] if role is None else ["--role=%s" % as_native(role)]


def _options(metric: Metrics | None) -> list[str]:
    if metric is None:
        return []
    # Without any it would be all; no metric has an empty name.
    metrics = [metric] if isinstance(metric, str) else list(metric) or [""]
    return ["--metric=%s" % as_native(each) for each in metrics]


def follow_options(metrics: Metrics | None, cursor: str | None) -> list[str]:
    return _options(metrics) + ([] if cursor is None else ["--cursor=%s" % cursor])


def read_run(run: Path, dir: Path | None, wait: bool = False) -> RunReader:
    wait_until_readable()
    wait_until_created(os.fspath(run))
    options = ["--brief", "--wait"] if wait else ["--brief"]
    status = ask_json(["--what", "status", *options, *_below(dir), "--", os.fspath(run)])
    return RunReader(status, -inf if status["metrics"] is None else monotonic())


def list_runs(
    dir: Path | None,
    filter: str | None = None,
    sort: str | None = None,
    limit: int | None = None,
    archived: bool = True,
) -> Runs:
    wait_until_readable()
    given = {"filter": filter, "sort": sort, "limit": limit}
    query = ["--%s=%s" % (name, as_native(str(value))) for name, value in given.items() if value is not None]
    query += ["--archived"] if archived else []
    packed = PackedRuns(*ask_packed(["--what", "packed-runs", *_below(dir), *query]))
    # A summary is less than a status.
    return Runs(RunReader(summary, -inf, (packed, at)) for at, summary in enumerate(packed.runs))


def _below(dir: Path | None) -> list[str]:
    return [] if dir is None else ["--dir", os.path.expanduser(os.fspath(dir))]
