"""For scripts written for wandb: `import rankzero.wandb as wandb`, on every rank.

In: the calls of wandb that training scripts use. Out: one run of rankzero. Nothing here needs wandb, a key or
a network, or raises into training; what is missing says so once. As in wandb, init() raises `Error` if it
cannot resume as asked.

A call of log() without a step is a step of its own, as in wandb; with `commit=False` its values wait for the
next. Nested dicts become names with a `/`.
"""

import atexit
import os
import sys
from functools import partial
from typing import Any, Callable, Dict, Mapping, Optional, Sequence, Tuple

from ._base.interrupts import is_foreign
from ._compat.shims import Missing, missing, say_once
from ._compat.wandb.files import Artifact, Files
from ._compat.wandb.identity import Target, forget_id, target_of
from ._compat.wandb.names import AlertLevel, Axes, Error, Plot, Settings, errors, is_disabled, termwarn, util
from ._compat.wandb.sweeps import run_agent, sweep
from ._compat.wandb import sweeps
from ._logger import start
from ._logger.config import Config
from ._media import media
from ._media.histogram import Bins
from .errors import RankzeroError
from .types import Run as OurRun
from .types import SilentRun

__all__ = [
    "AlertLevel", "Artifact", "Audio", "Error", "Histogram", "Html", "Image", "Run", "Settings", "Table",
    "Video", "agent", "config", "errors", "finish", "init", "log", "login", "plot", "run", "summary", "sweep",
    "termerror", "termlog", "termwarn", "util",
]

run: Optional["Run"] = None
config: Any = {}
"""Of the open run, once init() was called."""
summary: Any = {}
plot = Plot()
termerror = termlog = termwarn

VARIABLES = {
    "project": "WANDB_PROJECT", "name": "WANDB_NAME", "notes": "WANDB_NOTES", "group": "WANDB_RUN_GROUP",
}


class Media:
    """A file within a log() call. `kind`: as assets have it."""

    kind = "asset"
    suffix = ""

    def __init__(self, data: Any = None, caption: Optional[str] = None, **_: Any) -> None:
        self.data = data
        self.caption = caption

    def source(self) -> Any:
        return self.data


class Image(Media):
    """Of a path, an array, a tensor, a figure, or an image of Pillow."""

    kind, suffix = "image", ".png"

    def __init__(
        self, data_or_path: Any = None, mode: Any = None, caption: Optional[str] = None, **more: Any
    ) -> None:
        super().__init__(more.get("data") if data_or_path is None else data_or_path, caption)
        self._error: Optional[Exception] = None
        # Now, as in wandb: scripts reuse the buffer or close the figure before they log the image.
        try:
            self._source = self.data.source() if isinstance(self.data, Image) else media.image_of(self.data)
        except Exception as error:
            if is_foreign(error):
                raise
            self._error = error

    def source(self) -> Any:
        if self._error is not None:
            raise self._error
        return self._source


class Audio(Media):
    kind, suffix = "audio", ".wav"

    def __init__(
        self, data: Any = None, sample_rate: int = 44_100, caption: Optional[str] = None, **_: Any
    ) -> None:
        super().__init__(data, caption)
        self.rate = sample_rate

    def source(self) -> Any:
        return media.audio_of(self.data, self.rate)


class Html(Media):
    kind, suffix = "html", ".html"

    def source(self) -> Any:
        text = self.data.read() if hasattr(self.data, "read") else self.data
        return text if os.path.exists(str(text)) else str(text).encode("utf-8")


class Video(Media):
    """Of a path."""

    kind = "video"


class Table(Media):
    """Columns and rows, or a data frame."""

    kind, suffix = "table", ".csv"

    def __init__(
        self,
        columns: Optional[Sequence[Any]] = None,
        data: Any = None,
        rows: Any = None,
        dataframe: Any = None,
        **_: Any,
    ) -> None:
        given = next((one for one in (dataframe, data, rows) if one is not None), None)
        super().__init__([] if given is None else given)
        self.columns = columns

    def add_data(self, *row: Any) -> None:
        self.data.append(list(row))

    def source(self, name: str = "", keep: Optional[Callable[[str, Media], Any]] = None) -> Any:
        """`keep` stores a cell that is an image or another file; the cell then has that file's name."""

        def cell_of(row: int, column: int, cell: Any) -> Any:
            if not isinstance(cell, Media):
                return repr(cell) if isinstance(cell, Missing) else cell
            if keep is None:
                say_once("wandb", "Table", "media in table cells is stored only by log(), not in an artifact")
                return None
            path = "%s/%d/%d" % (name, row, column)
            keep(path, cell)
            return path

        rows = self.data
        if isinstance(rows, (list, tuple)):
            rows = [
                [cell_of(y, x, cell) for x, cell in enumerate(row)] if type(row) in (list, tuple) else row
                for y, row in enumerate(rows)
            ]
        return media.table_of(rows, self.columns)


class Histogram:
    """Of numbers, or what numpy.histogram returns; those of all ranks are one."""

    def __init__(self, sequence: Any = None, np_histogram: Any = None, num_bins: int = 64) -> None:
        self.values = sequence if np_histogram is None else Bins(*tuple(np_histogram)[:2])


class Run(Files):
    """As wandb.Run."""

    def __init__(
        self, ours: OurRun, project: Optional[str], name: Optional[str], tags: Sequence[str],
        root: Any = None, target: Optional[Target] = None,
    ) -> None:
        super().__init__(ours, root)
        self._target = target = target or Target(None, {}, None, None)
        self._step = ours._first_step
        if target.rewind_to is not None:
            ours.resume(target.rewind_to)
            self._step = target.rewind_to + 1
        self.starting_step = self._step
        self.resumed = ours.resumed
        self._pending: Dict[str, Any] = {}
        self._name = name
        self._tags = tuple(tags)
        self._axes = Axes()
        self.project = project
        self.summary = Summary(ours)

    @property
    def config(self) -> Config:
        return self._ours.config

    @property
    def id(self) -> str:
        return self._target.id or self._ours.id or "run"

    @property
    def disabled(self) -> bool:
        return isinstance(self._ours, SilentRun)

    @property
    def tags(self) -> Tuple[str, ...]:
        return self._tags

    @tags.setter
    def tags(self, tags: Sequence[str]) -> None:
        self._tags = tuple(tags)
        self._ours.tags(self._tags)

    @property
    def name(self) -> str:
        return self._name or self.id

    @name.setter
    def name(self, name: str) -> None:
        self._name = name
        self._ours.name(name)

    @property
    def step(self) -> int:
        return self._step

    @property
    def url(self) -> str:
        """`rankzero ui` shows the run."""
        return "" if self._ours.dir is None else "file://%s" % self._ours.dir

    def log(
        self, data: Mapping[str, Any], step: Optional[int] = None, commit: Optional[bool] = None, **_: Any
    ) -> None:
        self._pending.update(_flat(data, ""))
        if step is not None:
            self._step = int(step)
        if commit is False:
            return
        pending, self._pending = self._pending, {}
        for name in [name for name, value in pending.items() if isinstance(value, Histogram)]:
            self._ours.histogram(name, pending.pop(name).values, step=self._step)
        numbers: Dict[str, Any] = {}
        for name, value in pending.items():
            if isinstance(value, str):
                self._ours.text("%s: %s" % (name, value))
            elif not (isinstance(value, Missing) or self._keep(name, value)):
                numbers[name] = value
        for at, values in self._axes.by_step(numbers, self._step).items():
            self._ours.log(values, step=at)
        if step is None:
            self._step += 1

    def finish(self, exit_code: Optional[int] = None, **_: Any) -> None:
        global run
        self._say_rest()
        if exit_code:
            self._ours._leave(SystemExit(exit_code))
        else:
            forget_id(self._target)
        self._ours.end()
        if run is self:
            run = None

    def define_metric(
        self,
        name: str,
        step_metric: Any = None,
        step_sync: Any = None,
        hidden: Any = None,
        summary: Optional[str] = None,
        goal: Optional[str] = None,
        **_: Any,
    ) -> None:
        how = {"minimize": "min", "maximize": "max"}.get(goal or "", summary)
        if how in ("min", "max"):
            self._ours.define(name, best=how)
        if step_metric is not None:
            self._axes.define(name, getattr(step_metric, "name", step_metric))

    def alert(
        self, title: str, text: str = "", level: Any = None, wait_duration: Any = None, *_: Any, **__: Any
    ) -> None:
        self._ours.alert(title, text, level, wait_duration)
        # Trackers get no findings, and only this line has the text of each rank.
        self._ours.text("%s: %s" % (title, text))

    def watch(self, *_: Any, **__: Any) -> None:
        say_once("wandb", "watch", "gradients are not recorded: log the statistics that you need with log()")

    unwatch = watch

    def _say_rest(self) -> None:
        """What waits for a next call or for the end."""
        if self._pending:
            self.log({})
        self._keep_rest()

    def _keep(self, name: str, value: Any) -> bool:
        """Files, and lists of them; whether it was one."""
        if isinstance(value, (list, tuple)) and value and isinstance(value[0], Media):
            for at, each in enumerate(value):
                self._keep("%s/%d" % (name, at), each)
            return True
        one = Image(value) if hasattr(value, "savefig") else value
        if not isinstance(one, Media):
            return False
        about = None if one.caption is None else {"caption": one.caption}
        source = partial(one.source, name, self._keep) if isinstance(one, Table) else one.source
        self._ours._show(name, one.suffix, one.kind, source, self._step, about)
        return True

    def _label(self, *_: Any, **__: Any) -> None:
        """Frameworks say with it who they are."""

    def __enter__(self) -> "Run":
        return self

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        self._say_rest()
        if error is not None:
            self._ours._leave(error)
            self._target = self._target._replace(resume_file=None)
        self.finish()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "run.%s" % name)


class Summary(Dict[str, Any]):
    """What a script sets here is a fact of the run; what it reads are the last values that it logged."""

    def __init__(self, ours: OurRun) -> None:
        super().__init__()
        self._ours = ours

    def __missing__(self, name: str) -> Any:
        return self._ours.summary[name]

    def __setitem__(self, name: str, value: Any) -> None:
        super().__setitem__(name, value)
        self._ours.summary[name] = value
        # Earlier versions stored it only here, and programs read it from `others`.
        self._ours.other(name, value)

    def update(self, values: Any = (), **more: Any) -> None:  # type: ignore[override]
        for name, value in dict(values, **more).items():
            self[name] = value


def init(
    entity: Any = None,
    project: Optional[str] = None,
    dir: Any = None,
    id: Optional[str] = None,
    name: Optional[str] = None,
    notes: Optional[str] = None,
    tags: Optional[Sequence[str]] = None,
    config: Any = None,
    *_: Any,
    group: Optional[str] = None,
    sync_tensorboard: bool = False,
    reinit: Any = None,
    mode: Optional[str] = None,
    settings: Any = None,
    resume: Any = None,
    resume_from: Optional[str] = None,
    fork_from: Optional[str] = None,
    _is_mirror: bool = False,
    **__: Any,
) -> Run:
    """As wandb.init. `id` is the run key. What only a wandb server knows, such as entity, is ignored."""
    global run, summary
    if run is not None and reinit in (None, False, "default", "return_previous"):
        return run
    if run is not None:
        run.finish()
    given: Dict[str, Any] = {"project": project, "name": name, "notes": notes, "group": group}
    for option, variable in VARIABLES.items():
        given[option] = given[option] or os.environ.get(variable)
    if sweeps.trial is not None:
        given["group"] = given["group"] or sweeps.trial[0]
        config = {**Config(config, lambda _: None), **sweeps.trial[1]}
    tags = list(tags or filter(None, os.environ.get("WANDB_TAGS", "").split(",")))
    target = Target(id, {}, None, None)
    if is_disabled(mode, settings, os.environ):
        ours: OurRun = SilentRun(0, 1, 0, "")
        ours._config = Config(config, ours.params)
    else:
        asked = {"run_id": id, "resume": resume, "resume_from": resume_from, "fork_from": fork_from}
        # Each trial of a sweep is a run of its own.
        if sweeps.trial is None:
            target = target_of({**asked, "mode": mode, "dir": dir}, settings, os.environ)
        is_own_id = sweeps.trial is not None or target.options.get("key") == str(id)
        if id and is_own_id and target.options.get("rank") is None:
            given["name"] = given["name"] or id
        ours = _start({**given, "config": config, "tags": tags, **target.options}, _is_mirror)
        atexit.register(_at_exit)
        if sync_tensorboard:
            from .tensorboard import follow

            follow()
    run = Run(ours, given["project"], given["name"], tags, dir, target)
    globals()["config"] = ours.config
    summary = run.summary
    return run


def _start(options: Dict[str, Any], is_mirror: bool) -> OurRun:
    """`is_mirror`: the real wandb has opened the run, whose history may be on its server only."""
    try:
        return start.init(**options)
    except RankzeroError as error:
        if is_mirror and error.code == "NO_SUCH_RUN":
            mode = "allow" if options.get("resume") else None
            return _start({**options, "resume": mode, "fork_from": None, "fork_step": None}, False)
        # wandb lets a second live process write to a run. Here, it takes a rank that is free.
        if error.code == "COLLISION" and options.get("resume") != "never" and options.get("rank") is None:
            say_once("wandb", "init()", "another live job logs to this run, so their values are merged")
            return _start({**options, "rank": "auto"}, is_mirror)
        raise Error(str(error)) from error


def agent(sweep_id: str, function: Any = None, *_: Any, count: Optional[int] = None, **__: Any) -> None:
    """Each trial is a run of its own."""
    run_agent(sweep_id, function, count, finish)


def _at_exit() -> None:
    """Before the run ends with its process: it was opened earlier."""
    if run is not None:
        run._say_rest()
        lifecycle = getattr(run._ours, "_lifecycle", None)
        if not hasattr(sys, "last_value") and not getattr(lifecycle, "_exit", None):
            forget_id(run._target)


def log(data: Mapping[str, Any], step: Optional[int] = None, commit: Optional[bool] = None, **_: Any) -> None:
    if run is None:
        return say_once("wandb", "log()", "no run is active, so nothing is recorded: call wandb.init() first")
    run.log(data, step=step, commit=commit)


def finish(exit_code: Optional[int] = None, **_: Any) -> None:
    if run is not None:
        run.finish(exit_code)


def login(*_: Any, **__: Any) -> bool:
    """No key is needed."""
    return True


def __getattr__(name: str) -> Any:
    """Calls of the open run, such as watch() and save(): they do nothing where there is none."""
    if name == "integration":
        from ._compat.wandb.submodules import submodule

        return submodule("wandb.integration", sys.modules[__name__])
    if name.startswith("_") or not hasattr(Run, name):
        return missing("wandb", name)
    return (lambda *_, **__: None) if run is None else getattr(run, name)


def _flat(data: Mapping[str, Any], before: str) -> Dict[str, Any]:
    found: Dict[str, Any] = {}
    for name, value in data.items():
        if isinstance(value, Mapping):
            found.update(_flat(value, "%s%s/" % (before, name)))
        else:
            found["%s%s" % (before, name)] = value
    return found
