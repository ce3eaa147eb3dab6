"""A stand-in for wandb: `import rankzero.wandb as wandb`, on every rank.

`rankzero run --take wandb` uses it where the wandb package is not installed. It needs no API key or network.
Unsupported calls warn once, and training continues. As in wandb, `init()` raises `Error` if it cannot resume
as requested. The semantics are in `_compat/wandb/session.py`.
"""

import os
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from html import escape
from types import SimpleNamespace
from typing import Any, Optional

from ._compat.destinations import owner_of
from ._compat.shims import missing, say_once
from ._compat.wandb.config import selected, with_files
from ._compat.wandb.files import Artifact, Files
from ._compat.wandb.identity import entity_of, setting_of
from ._compat.wandb.media_types import Audio, Histogram, Html, Image, Object3D, Plotly, Table, Video
from ._compat.wandb.media_types import Media as Media
from ._compat.wandb.metrics import Metric
from ._compat.wandb.names import VERSION, AlertLevel, Error, Settings, errors, termwarn, util
from ._compat.wandb.plots import Plot
from ._compat.wandb.session import Session
from ._compat.wandb.summary import Summary as Summary
from ._compat.wandb.sweeps import run_agent, sweep
from ._logger.config import Config
from ._logger.trials import config_digest
from .types import SilentRun

__all__ = [
    "AlertLevel", "Artifact", "Audio", "Error", "Histogram", "Html", "Image", "Object3D", "Plotly", "Run",
    "Settings", "Table", "Video", "agent", "config", "errors", "finish", "init", "log", "login", "plot",
    "run", "summary", "sweep", "termerror", "termlog", "termwarn", "util",
]
__version__ = VERSION

run: Optional["Run"] = None
config: Any = {}
"""The config of `run`, after `init()`."""
summary: Any = {}
plot = Plot()
termerror = termlog = termwarn

_unfinished: list["Run"] = []
"""Oldest first. Runs of `reinit="create_new"` are here, but do not become `run`."""


class Run(Files):
    """As wandb.Run."""

    offline = False

    def __init__(self, session: Session, given: Mapping[str, Any]) -> None:
        super().__init__(session.run, given.get("dir"))
        session.before_finish.append(self._keep_rest)
        self._session = session
        self._thread = threading.get_ident()
        self._described = session.described
        settings = given.get("settings")
        self.settings = self._settings = Settings(**settings) if isinstance(settings, dict) else (
            settings or Settings()
        )
        self._entity = entity_of(given)
        self.job_type: str = setting_of("job_type", given, settings, os.environ) or ""
        self.project: str = session.described["project"] or dict(session.run._named).get("project", "default")
        self.group: str = session.described["group"] or ""
        self.notes: str | None = session.described["notes"]
        self.sweep_id = session.sweep_id
        self.start_time = time.time()
        self.starting_step = session.starting_step
        self.resumed = session.run.resumed

    @property
    def entity(self) -> str:
        """Empty until the server has named the default entity of the API key."""
        return owner_of(self._ours, "wandb", self._entity) or ""

    @property
    def config(self) -> Config:
        return self._ours.config

    @config.setter
    def config(self, values: Any) -> None:
        self._session.update_config(values)

    @property
    def summary(self) -> Summary:
        return self._session.summary

    @summary.setter
    def summary(self, values: Any) -> None:
        self._session.summary.update(values)

    @property
    def id(self) -> str:
        return self._session.id

    @property
    def path(self) -> str:
        return "/".join(filter(None, (self.entity, self.project, self.id)))

    @property
    def disabled(self) -> bool:
        return isinstance(self._ours, SilentRun)

    @property
    def tags(self) -> tuple[str, ...]:
        return tuple(self._described["tags"])

    @tags.setter
    def tags(self, tags: Sequence[str]) -> None:
        self._described["tags"] = list(tags)
        self._ours.tags(self.tags)

    @property
    def name(self) -> str:
        return self._described["name"] or self.id

    @name.setter
    def name(self, name: str) -> None:
        self._described["name"] = name
        self._ours.name(name)

    @property
    def step(self) -> int:
        return self._session.step

    @property
    def url(self) -> str:
        """`rankzero ui` shows the run."""
        return "" if self.disabled or self._ours.dir is None else "file://%s" % self._ours.dir

    project_url = sweep_url = url

    @property
    def config_static(self) -> Any:
        return Config(dict(self.config), lambda _: None)

    def to_html(self, *_: Any, **__: Any) -> str:
        return '<a href="%s">%s</a>' % (escape(self.url), escape(self.name))

    def display(self, *_: Any, **__: Any) -> bool:
        missing("wandb", "run.display")
        return False

    def status(self) -> Any:
        missing("wandb", "run.status")
        return SimpleNamespace(sync_items_total=0, sync_items_pending=0, sync_time=None)

    def mark_preempting(self) -> None:
        missing("wandb", "run.mark_preempting")

    def pin_config_keys(self, *_: Any, **__: Any) -> None:
        missing("wandb", "run.pin_config_keys")

    def write_logs(self, text: str) -> None:
        self._ours.text(text)

    def get_url(self) -> str:
        return self.url

    def project_name(self) -> str:
        return self.project

    def log(
        self, data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_: Any
    ) -> None:
        self._session.log(data, step, commit)

    def finish(self, exit_code: int | None = None, **_: Any) -> None:
        self._finish(exit_code, None)

    def define_metric(
        self,
        name: str,
        step_metric: Any = None,
        step_sync: Any = None,
        hidden: Any = None,
        summary: str | None = None,
        goal: str | None = None,
        overwrite: bool | None = None,
        **_: Any,
    ) -> Metric:
        return self._session.define_metric(name, step_metric, summary, goal, overwrite)

    def alert(
        self, title: str, text: str = "", level: Any = None, wait_duration: Any = None, *_: Any, **__: Any
    ) -> None:
        self._session.alert(title, text, level, wait_duration)

    def log_event(self, name: str, message: str | None = None, **options: Any) -> None:
        self._session.log_event(name, message, **options)

    def watch(self, *_: Any, **__: Any) -> None:
        say_once("wandb", "watch", "gradients are not recorded: install wandb and use --take wandb")

    def unwatch(self, *_: Any, **__: Any) -> None:
        """`watch` installs no hooks."""

    def restore(
        self, name: Any = None, run_path: Any = None, replace: bool = False, root: Any = None,
        *_: Any, **__: Any,
    ) -> Any:
        from ._compat.wandb.restore import restore  # Lazy, for a fast start-up.

        other = None if run_path == self.path else run_path
        return restore(self._ours, name, other, replace, root or ("." if self.disabled else self.dir))

    def _label(self, *_: Any, **__: Any) -> None:
        """Frameworks identify themselves with it."""

    def _finish(self, exit_code: int | None, error: BaseException | None) -> None:
        global run
        self._session.finish(exit_code, error)
        if self in _unfinished:
            _unfinished.remove(self)
        if run is self:
            run = None

    def __enter__(self) -> "Run":
        return self

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        self._finish(None, error)

    def __deepcopy__(self, memo: Any) -> "Run":
        return self

    def __reduce__(self) -> Any:
        """In another process, it continues at the current step of the same run."""
        given = {"entity": self.entity, "job_type": self.job_type}
        return _unpickled, (self._ours, self.id, self._described, self.step, dict(self.config), given)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "run.%s" % name)


def _unpickled(ours: Any, run_id: str, described: Any, step: int, values: Any, given: Any) -> Run:
    known = next((each for each in _unfinished if each.id == run_id), None)
    return known or Run(Session.attach(ours, run_id, described, step, values), given)


def _in_notebook() -> bool:
    """There, wandb starts a new run when a cell is run again."""
    get_ipython = getattr(sys.modules.get("IPython"), "get_ipython", None)
    return get_ipython is not None and get_ipython() is not None


def _is_forked_trial(name: str | None, config: Any) -> bool:
    """A forked child has a copy of its parent's run, which it keeps unless it describes another."""
    last = _unfinished[-1]
    if last._session._pid == os.getpid():
        return False
    values = Config(with_files(config), lambda _: None)
    return name not in (None, last.name) or config_digest(values) != config_digest(
        {key: last.config.get(key) for key in values}
    )


def init(
    entity: Any = None,
    project: str | None = None,
    dir: Any = None,
    id: str | None = None,
    name: str | None = None,
    notes: str | None = None,
    tags: Sequence[str] | None = None,
    config: Any = None,
    *_: Any,
    group: str | None = None,
    sync_tensorboard: bool = False,
    reinit: Any = None,
    mode: str | None = None,
    settings: Any = None,
    resume: Any = None,
    resume_from: str | None = None,
    fork_from: str | None = None,
    _is_mirror: bool = False,
    **more: Any,
) -> Run:
    """As wandb.init. `id` is the run key. Options that only a W&B server uses are ignored."""
    global run, summary
    reinit = setting_of("reinit", {"reinit": reinit}, settings, os.environ)
    if str(reinit).lower() in ("true", "finish_previous") or (reinit in (None, "default") and _in_notebook()):
        teardown()
    elif _unfinished and reinit != "create_new" and not _is_forked_trial(name, config):
        if _unfinished[-1]._thread != threading.get_ident() and (name or config):
            say_once("wandb", "init()", 'it returns the run of another thread: pass reinit="create_new"')
        return _unfinished[-1]
    given = dict(
        more, entity=entity, project=project, dir=dir, id=id, name=name, notes=notes, tags=tags,
        config=selected(with_files(config), more), group=group, mode=mode, settings=settings,
        resume=resume, resume_from=resume_from, fork_from=fork_from,
    )
    started = Run(Session.open(given, _is_mirror), given)
    _unfinished.append(started)
    if (sync_tensorboard or more.get("tensorboard")) and not started.disabled:
        from .tensorboard import follow

        follow()
    if reinit != "create_new":
        run, summary = started, started.summary
        globals()["config"] = started.config
    return started


def agent(
    sweep_id: str, function: Any = None, entity: Any = None, project: str | None = None,
    count: int | None = None, *_: Any, **__: Any,
) -> None:
    """Each trial is a run of its own."""
    run_agent(sweep_id, function, count, teardown, project)


def log(data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_: Any) -> None:
    if run is None:
        return say_once("wandb", "log()", "no run is active, so nothing is recorded: call wandb.init() first")
    run._session.log(data, step, commit)


def finish(exit_code: int | None = None, **_: Any) -> None:
    if run is not None:
        run.finish(exit_code)


join = finish


def restore(
    name: Any = None, run_path: Any = None, replace: bool = False, root: Any = None, *_: Any, **__: Any
) -> Any:
    """As wandb.restore, for the runs in the runs directory. Returns None if there is no such file."""
    if run is not None:
        return run.restore(name, run_path, replace, root)
    from ._compat.wandb.restore import restore  # Lazy, for a fast start-up.

    return restore(None, name, run_path, replace, root or ".")


def teardown(exit_code: int | None = None) -> None:
    """Finishes all runs of this process."""
    for each in _unfinished[::-1]:
        each.finish(exit_code)


def login(*_: Any, **__: Any) -> bool:
    """No key is needed."""
    return True


def require(*_: Any, **__: Any) -> None:
    """There is no service process to configure."""


def __getattr__(name: str) -> Any:
    """Methods of the active run, such as `watch` and `save`. Without a run, they do nothing."""
    if name in ("Api", "PublicApi"):
        from ._compat.wandb.api import Api  # Lazy, for a fast start-up.

        return Api
    if name == "CommError":
        return Error
    if name in ("apis", "integration"):
        from ._compat.wandb.submodules import submodule

        return submodule("wandb." + name, sys.modules[__name__])
    if name.startswith("_") or not hasattr(Run, name):
        return missing("wandb", name)
    return (lambda *_, **__: None) if run is None else getattr(run, name)
