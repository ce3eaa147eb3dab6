"""One wandb run on a rankzero run. The tap of the real wandb and the stand-in are front ends of it."""

import atexit
import os
import sys
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from ..._base import child_exit
from ..._base.bucket_dir import is_bucket_url
from ..._logger import exit_hooks, start
from ..._logger.config import Config
from ..._logger.ended_runs import wait_until_readable
from ..._logger.purpose import opening_for
from ..._logger.status_file import read_status
from ..._rank.select_run import RESUMING
from ...errors import RankzeroError
from ...types import Run as OurRun
from ...types import SilentRun
from ..destinations import add_choices
from ..shims import say_once
from . import media, sweeps
from .config import WandbConfig
from .history import History
from .identity import Target, by_id, choices_of, forget_id, setting_of, target_of
from .metrics import Definitions, Metric
from .names import Error, is_disabled
from .stored_settings import stored_project
from .summary import Summary, SummaryStore
from .trial import Trial, Turn, logging_parent

VARIABLES = {
    "project": "WANDB_PROJECT",
    "name": "WANDB_NAME",
    "notes": "WANDB_NOTES",
    "group": "WANDB_RUN_GROUP",
}

active: list["Session"] = []
"""The unfinished sessions of this process, oldest first."""


class Session:
    """Create it with `Session.open()`.

    Attributes:
        run: The rankzero run.
        log: `log(data, step=None, commit=None)`, as in wandb.
        summary: wandb's `run.summary`.
        described: The project, name, notes, group and tags, from arguments or the environment.
        starting_step: The step of the first row.
        sweep_id: The local sweep that this run is a trial of, or None.
        job_type: The `job_type` of `wandb.init()`, or None.
        opened_at: When it was opened, in Unix seconds.
        before_finish: Functions to call once before the run ends, also at process exit.
    """

    def __init__(self, run: OurRun, target: Target, described: dict[str, Any], is_shared: bool) -> None:
        self.run = run
        self.described = described
        trial = sweeps.trial
        self._trial = trial if trial and trial.run_id == target.id else None
        self._turn = Turn()
        self._has_logged = False
        self.sweep_id = trial.sweep_id if trial else None
        self.job_type: str | None = None
        self.opened_at = time.time()
        self.before_finish: list[Callable[[], None]] = []
        self.starting_step = run._first_step
        if target.rewind_to is not None:
            run.resume(target.rewind_to)
            self.starting_step = target.rewind_to + 1
        run._config = WandbConfig(run.config, run.params, trial.values if trial else ())
        self._target = target
        self._is_finished = False
        self._pid = os.getpid()
        self._definitions = Definitions(run, trial.goals if trial else None)
        self._store = SummaryStore(run, self._definitions)
        self._history = History(
            run, self.starting_step, self._store, self._definitions, partial(media.store, self), is_shared
        )
        self.log = self._history.log if self._trial is None else self._log_in_trial
        self.summary = Summary(self._store)

    @classmethod
    def open(cls, options: Mapping[str, Any], is_mirror: bool = False) -> "Session":
        """Starts a run. While other sessions are active, it is a separate run, as with `create_new`.

        Args:
            options: The keyword arguments of `wandb.init()`. `settings` is a dict or has attributes. What
                is missing is read from the `WANDB_*` variables. `reinit` is left to the caller.
                `generated_id` is the ID that the real wandb returns to the script.
            is_mirror: Whether the real wandb logs too. A run to resume may then exist only on its server.

        Raises:
            Error: The run cannot be resumed or forked as requested.
        """
        # Each thread must see the sessions that the others have started.
        with start._opening:
            return cls._open(options, is_mirror)

    @classmethod
    def _open(cls, options: Mapping[str, Any], is_mirror: bool) -> "Session":
        settings, run_id, config = options.get("settings"), options.get("id"), options.get("config")
        described = _described(options)
        if sweeps.trial is not None:
            described["group"] = described["group"] or sweeps.trial.sweep_id
            described["project"] = sweeps.trial.project or described["project"]
            config = {**Config(config, lambda _: None), **sweeps.trial.values}
        target, turn = Target(run_id, {}, None, None), Turn()
        if is_disabled(options.get("mode"), settings, os.environ):
            run: OurRun = SilentRun(0, 1, 0, "")
            run._config = Config(config, run.params)
        else:
            # Each trial of a sweep is a run of its own.
            if sweeps.trial is None:
                target = target_of({**options, "run_id": run_id}, settings, os.environ)
            is_own_id = sweeps.trial is not None or target.options.get("key") == str(run_id)
            is_own_id = is_own_id and "project" not in target.options and run_id != os.getenv("RANKZERO_RUN")
            if run_id and is_own_id and target.options.get("rank") is None:
                described["name"] = described["name"] or run_id
            capture = False if setting_of("console", {}, settings, os.environ) == "off" else None
            root = str(options.get("dir") or os.environ.get("WANDB_DIR"))
            own = {"config": config, "capture": capture, "dir": root if is_bucket_url(root) else None}
            resumed_id = target.options.get("key") if target.options.get("resume") in RESUMING else None
            if not described["project"] and "project" not in target.options:
                described["project"] = stored_project(resumed_id)
            if sweeps.trial is None:
                alias = target.options.get("key") or options.get("generated_id")
                kind, drop_in = "id" if resumed_id else "drop-in", _drop_in(target.rewind_to)
                choices = choices_of(options)
                with opening_for(kind, alias=alias, choices=choices, drop_in=drop_in):
                    run = _start({**described, **own, **target.options}, is_mirror)
                add_choices(run, "wandb", choices)
            else:
                run, turn = _start_in_trial(sweeps.trial, {**described, **own}, options)
                target = target._replace(id=sweeps.trial.run_id) if any(turn) else target
        session = cls(run, target, described, setting_of("mode", options, settings, os.environ) == "shared")
        session._turn = turn
        # In a run that is continued or joined, this would replace what the script has defined before.
        if sweeps.trial is not None and (turn.opens or not (turn.resumes or logging_parent())):
            session._definitions.declare_sweep_goals()
        session._store_labels(setting_of("job_type", options, settings, os.environ))
        if run.resumed:
            session._restore()
        elif run._parent_dir is not None:
            session._store.inherited = session._inherited_values
        session._activate()
        return session

    @classmethod
    def attach(cls, run: OurRun, run_id: str, described: dict[str, Any], step: int, config: Any) -> "Session":
        """A child process's view of its parent's session, which was at `step`."""
        run._config = Config(config, run.params)
        session = cls(run, Target(run_id, {}, None, None), described, False)
        session._history.step = step
        return session

    @property
    def id(self) -> str:
        return self._target.id or self.run.id or "run"

    @property
    def step(self) -> int:
        """The step of the next `log()` without a step."""
        return self._history.step

    def define_metric(
        self,
        name: str,
        step_metric: Any = None,
        summary: Any = None,
        goal: str | None = None,
        overwrite: bool | None = None,
    ) -> Metric:
        """As in wandb.

        Args:
            name: A metric name, or a prefix followed by `*`.
            step_metric: The metric that is its x axis, or that metric's definition.
            summary: `min`, `max`, `mean`, `first`, `last` or `none`; several as a list or comma-separated.
            goal: `minimize` or `maximize`.
            overwrite: Whether to replace an earlier definition of `name`, instead of adding to it.
        """
        return self._definitions.define(str(name), step_metric, summary, goal, overwrite)

    def update_config(self, values: Any) -> None:
        """Sets and logs hyperparameters. `run.config` has all of them."""
        self.run.config.update(values)

    def alert(self, title: str, text: str = "", level: Any = None, wait_duration: Any = None) -> None:
        """As in wandb; `wait_duration` is in seconds or a timedelta."""
        self.run.alert(title, text, level, wait_duration)
        # Most trackers get no alerts, and only this line has the text of each rank.
        self.run.text("%s: %s" % (title, text))

    def log_event(
        self,
        name: str,
        message: str | None = None,
        level: str = "info",
        attributes: Any = None,
        at: Any = None,
    ) -> None:
        """Stores the event as a line of text. The arguments are those of wandb's `run.log_event()`."""
        details = (message, attributes and dict(attributes), at and "at %s" % at)
        self.run.text(" ".join(["event %s (%s)" % (name, level), *(str(one) for one in details if one)]))

    def finish(self, exit_code: int | None = None, error: BaseException | None = None) -> None:
        """Ends the run, as failed if there is an `error` or a nonzero `exit_code`. Idempotent."""
        if self._is_finished:
            return
        self._is_finished = True
        if self in active:
            active.remove(self)
        self._complete()
        if error is not None or exit_code:
            self.run._leave(error or SystemExit(exit_code))
        else:
            forget_id(self._target)
        self.run.end()
        if self._turn.opens and self._trial and not self._trial.read("logged"):
            wait_until_readable()  # The next init() looks the run up.

    def rewound(self) -> None:
        """The restored minimum or maximum may be of an abandoned step, so the stored rows are read."""
        if self.run.resumed and self._store.inherited is None:
            self._store.forget_aggregates()
            self._store.inherited = self._inherited_values

    def _store_labels(self, job_type: Any) -> None:
        """`wandb.Api` reads them. Unless the script has set a group, the group is the sweep."""
        if job_type:
            self.job_type = str(job_type)
            self.run.other("job_type", self.job_type)
        if self.sweep_id not in (None, self.described["group"]):
            self.run.other("sweep_id", self.sweep_id)

    def _log_in_trial(self, data: Mapping[str, Any], step: Any = None, commit: bool | None = None) -> None:
        if self._trial and not self._has_logged:
            self._has_logged = True
            self._trial.mark("logged")
            if step is None:
                self._history.step = max(self.step, int(self._trial.read("step") or 0))
        self._history.log(data, step, commit)

    def _leave_trial(self, trial: Trial) -> None:
        if self._turn.joins_parent:
            trial.mark("step", str(self.step))  # The parent must not replace these rows.
        elif self._turn.opens:
            # The summary also has the values that did not come through wandb.log().
            if self._has_logged or len(self.run.summary) > 0:
                trial.mark("logged")
            elif self.run.id is not None:
                trial.mark("ended-%d" % self.run.rank, self.run.id)

    def _activate(self) -> None:
        active.append(self)
        # Exit handlers run in reverse order, so this one must be registered after the run's own.
        atexit.unregister(_at_exit)
        atexit.register(_at_exit)
        if child_exit.is_child():
            from multiprocessing.util import Finalize

            # These children run no exit handlers.
            Finalize(None, _at_exit, exitpriority=exit_hooks.BEFORE_QUEUES + 1)

    def _inherited_values(self, name: str) -> list[float]:
        from ...reading import read_run  # Lazy, since it starts a process.

        run, last = self.run, self.starting_step - 1
        try:
            parent = read_run(str(run._parent_dir or run.dir), None)
            rows = parent.rows(name, role=run.role, steps=(0, last)) if last >= 0 else ()
            return [float(row["value"]) for row in rows if row["metric"] == name and row["value"] is not None]
        except RankzeroError as error:
            say_once("wandb", "summary", "it omits the values from before this job: %s" % error.message)
            return []

    def _restore(self) -> None:
        """A resumed wandb run has its earlier config and summary. They need the run directory."""
        with suppress(ValueError, KeyError, TypeError):
            status = read_status(self.run.dir)
            for name, value in _agreed(status["params"]).items():
                dict.setdefault(self.run.config, name, value)
            is_rewound = self._target.rewind_to is not None
            metrics = [one for one in status["metrics"] if one["role"] == self.run.role and not is_rewound]
            self._store.restore(metrics, _agreed(status.get("summary", ())))

    def _complete(self) -> None:
        while self.before_finish:
            self.before_finish.pop(0)()
        self._history.commit()
        # A forked child has a copy of the summary, which the parent goes on to change.
        if self._pid == os.getpid():
            self._store.save()
            if self._trial:
                self._leave_trial(self._trial)


def _agreed(entries: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Parameters or summary values of a run status, without those that only a vote has decided."""
    return {one["key"]: one["value"] for one in entries if "reduce" in one or "divergence" not in one}


def _described(options: Mapping[str, Any]) -> dict[str, Any]:
    def given(name: str) -> Any:
        setting = name if name == "project" else "run_" + name
        return options.get(name) or setting_of(setting, {}, options.get("settings"), {})

    described = {name: given(name) or os.environ.get(variable) for name, variable in VARIABLES.items()}
    tags: Sequence[str] = given("tags") or os.environ.get("WANDB_TAGS", "").split(",")
    return {**described, "tags": [tags] if isinstance(tags, str) else [tag for tag in tags if tag]}


def _drop_in(rewind_to: int | None = None) -> dict[str, Any]:
    """What the W&B backend needs to give this script the history that wandb would."""
    return {"name": "wandb"} if rewind_to is None else {"name": "wandb", "resumeFrom": rewind_to}


def _is_beside() -> bool:
    return any(each._pid == os.getpid() for each in active) and start.current() is not None


def _start_in_trial(trial: Trial, options: dict[str, Any], given: Mapping[str, Any]) -> tuple[OurRun, Turn]:
    """`options` are for `rankzero.init()`, with the sweep's values. `given` are those of `wandb.init()`."""
    turn, config = Turn() if _is_beside() else trial.take_turn(), options["config"]
    if turn.resumes:
        found = by_id(turn.resumes, "allow", os.environ)
        try:
            with opening_for("id", drop_in=_drop_in()):
                return _start({**options, **found}, False), turn
        except Error as error:
            say_once("wandb", "init()", "the trial continues in a new run: %s" % error)
            turn = Turn()
    if turn.joins_parent:
        options = {**options, "config": None, "name": None, "project": None}
    elif trial is sweeps.of_parent and trial.is_function and not turn.opens and logging_parent():
        # Only what the script has passed tells a fold from a helper of the open run.
        options = {**options, "config": given.get("config")}
    alias = trial.run_id if turn.opens else given.get("generated_id")
    with opening_for("side", alias=alias, choices=choices_of(given), drop_in=_drop_in()):
        run = _start(options, False)
    if options["config"] is not config:
        run.config.update(config)
    return run, turn


def _start(options: dict[str, Any], is_mirror: bool) -> OurRun:
    try:
        return start.init_separate(**options) if _is_beside() else start.init(**options)
    except RankzeroError as error:
        if is_mirror and error.code == "NO_SUCH_RUN":
            mode = "allow" if options.get("resume") else None
            return _start({**options, "resume": mode, "fork_from": None, "fork_step": None}, False)
        # wandb lets a second live process write to a run. Here, it takes a rank that is free.
        if error.code == "COLLISION" and options.get("resume") != "never" and options.get("rank") is None:
            say_once("wandb", "init()", "another live job logs to this run, so their values are merged")
            return _start({**options, "rank": "auto"}, is_mirror)
        raise Error(str(error)) from error


def _at_exit() -> None:
    for session in list(active):
        session._complete()
        lifecycle = getattr(session.run, "_lifecycle", None)
        if not hasattr(sys, "last_value") and not getattr(lifecycle, "_exit", None):
            forget_id(session._target)


def _after_fork() -> None:
    """Another thread may have held the lock."""
    for session in active:
        session._store.lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
