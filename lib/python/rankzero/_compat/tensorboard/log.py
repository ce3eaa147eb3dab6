"""What one TensorBoard writer records in the run. The tap and the stand-in are front ends of this class."""

import os
from collections.abc import Callable, Mapping
from typing import Any

from ..._base import active_run
from ..._base.messages import say_once
from ..._base.values import number_of, plain
from ..._logger import start
from ..._logger.purpose import opening_for
from ..._logger.worker_run import WorkerRun
from ..._media.histogram import Bins
from ...types import Run
from ..lightning.current import current
from ..repeats import is_timer
from .directories import Directories, Directory, Series, Source, normalize
from .restarts import RestartCheck

OTHER_AXIS = " vs "
"""Megatron-LM logs `lm loss` by iteration and `lm loss vs samples` by sample, which is no step of the run."""

scalar_observers: list[Callable[[Run, str, Source, int | None], None]] = []
"""Called before a scalar is logged, with its run, its name there, its tags and its step."""

_directories: Directories | None = None
_waiting: list["Log"] = []
"""Writers that were created before the run. Their order decides the prefixes of their metrics."""


class Log:
    """Joins the run at its first value, unless `announce()` does so earlier."""

    def __init__(self, directory: Any) -> None:
        self._path = normalize(directory)
        self._place: tuple[Directories, Directory] | None = None
        self._purge_step: int | None = None
        self._skips_purge: Callable[[int], bool] = lambda _: False

    def __reduce__(self) -> Any:
        return Log, (self._path,)

    def announce(self) -> None:
        """Opens the run, so that a refused key stops the script early, unless another tracker may name it."""
        taken = {name.strip().rstrip("+") for name in os.environ.get("RANKZERO_TAKE", "").split(",")}
        if taken - {"", "tensorboard"} and start.current() is None:
            _waiting.append(self)
        else:
            self.open()

    def open(self) -> tuple[Directories, Directory]:
        """A writer that outlives its run continues in the next one, once the script has started that."""
        global _directories
        if _waiting:
            earlier_logs, _waiting[:] = list(_waiting), []
            for log in earlier_logs:
                log.open()
        place = self._place
        if place is not None:
            run = place[0].run
            if active_run.opened in (run, None) or not _has_ended(run):
                return place
        run = active_run.of_thread() or active_run.opened or self._start_run()
        if _directories is None or _has_ended(_directories.run):
            _directories = Directories(run)
        is_new = self._path not in _directories.by_path
        directory = _directories.open(self._path)
        if is_new and run._is_anonymous and run.rank == 0 and isinstance(run, WorkerRun):
            directory.restart_check = RestartCheck(run, self._path)
        self._place = _directories, directory
        # Scripts pass `purge_step=start` on a fresh start too, and to several writers of one directory.
        earlier, directory.purge_step = directory.purge_step, None
        self._skips_purge = lambda step: not run.resumed if is_new else step == earlier
        if self._purge_step is not None:
            step, self._purge_step = self._purge_step, None
            self.purge(step)
        return self._place

    def _start_run(self) -> Run:
        # In TensorBoard, the directory identifies a run.
        with opening_for("script", config={"directory": self._path}, is_lazy=True):
            run = start.init()
        run._is_anonymous = True
        return run

    def purge(self, step: int) -> None:
        if self._place is None:
            self._purge_step = step
            # The directory's earlier values are purged even if this writer never logs one.
            if _directories and self._path in _directories.by_path and not _has_ended(_directories.run):
                self.open()
            return
        directories, directory = self._place
        directory.purge_step = step
        if self._skips_purge(step):
            return
        run, own = directories.run, list(directory.series.values())
        for series in own:
            series.rewind(step)
        if run.resumed:
            # The names that earlier launches logged are unknown here.
            run.resume(step, directory.prefix + "*" if directory.prefix else None)
        elif own:
            run.resume(step, [series.name for series in own])

    def scalar(self, tag: str, value: Any, step: Any) -> None:
        self._scalar(("scalar", tag), value, step)

    def scalars(self, main_tag: str, values: Mapping[str, Any], step: Any) -> None:
        found = [(self._find(("scalar", main_tag, str(tag))), value) for tag, value in values.items()]
        run, step = self.open()[0].run, _whole(step)
        for tag, ((_, series), _) in zip(values, found):
            _observe(run, series, (main_tag, str(tag)), step)
        run.log({series.name: value for (_, series), value in found}, step=step)
        for (_, series), value in found:
            self._note(run, series, step, value)

    def histogram(self, tag: str, values: Any, step: Any) -> None:
        run, series = self._find(("histogram", tag))
        step = _whole(step)
        run.histogram(series.name, values, step=step)
        taken = _stored_step(run, step)
        if taken >= 0 and series.repeats_histogram(taken):
            run._note_repeated(series.name)

    def buckets(
        self, tag: str, bounds: tuple[Any, Any], sums: tuple[Any, Any], limits: Any, counts: Any, step: Any
    ) -> None:
        """TensorBoard has the upper limit of each bucket, and the outer ones may lie far beyond `bounds`."""
        try:
            low, high = map(float, bounds)
            edges = [low, *(min(high, max(low, float(limit))) for limit in limits)]
        except (TypeError, ValueError) as error:
            return say_once("tensorboard", tag, "the histogram is not logged: %s" % error)
        self.histogram(tag, Bins(counts, edges, sums), step)

    def media(self, kind: str, tag: str, make: Callable[[], Any], step: Any) -> None:
        """`kind` is image or audio, and `make` returns the encoded file."""
        run, series = self._find((kind, tag))
        run._show(series.name, "", kind, make, _whole(step))

    def text(self, tag: str, text: str) -> None:
        directories, directory = self.open()
        directories.run.text("%s%s: %s" % (directory.prefix, tag, text))

    def hparams(self, params: Mapping[str, Any], metrics: Mapping[str, Any] | None, step: Any) -> None:
        directories, directory = self.open()
        run, prefix = directories.run, directories.trial_prefix(directory, plain(dict(params)))
        run.params({"%s%s" % (prefix, name): value for name, value in params.items()})
        for name, value in (metrics or {}).items():
            number = number_of(value)[0]
            run.summary[prefix + name] = value if number is None else number
            run.other(prefix + name, number)
            if step is not None:
                trial = prefix[len(directory.prefix) :].rstrip("/") or "hparams"
                self._scalar(("scalar", trial, name), value, step)

    def _scalar(self, source: Source, value: Any, step: Any) -> None:
        run, series = self._find(source)
        step = _whole(step)
        is_other = OTHER_AXIS in source[-1]
        before = (run._step, run._named_step) if isinstance(run, WorkerRun) and is_other else None
        _observe(run, series, source[1:], step)
        if current.log is None:
            run.log({series.name: value}, step=step)
        else:
            current.log(run, {series.name: value}, step)
        self._note(run, series, step, value)
        if isinstance(run, WorkerRun) and before is not None:
            run._step, run._named_step = before

    def _note(self, run: Run, series: Series, step: int | None, value: Any) -> None:
        taken = _stored_step(run, step)
        if taken >= 0 and series.latest.replace(taken, value) and not is_timer(series.name):
            run._note_repeated(series.name)
        check = self._place and self._place[1].restart_check
        if check and step is not None:
            check.note(series.name, step)

    def _find(self, source: Source) -> tuple[Run, Series]:
        directories, directory = self.open()
        return directories.run, directory.series.get(source) or directories.series(directory, source)


def unsupported(what: str) -> None:
    say_once(
        "tensorboard", what, "rankzero does not store it. Use --take tensorboard+ to keep it in event files"
    )


def _has_ended(run: Run) -> bool:
    return run is not start.current() and run._state() in ("ended", "nothing is recorded")


def _observe(run: Run, series: Series, tags: Source, step: int | None) -> None:
    for observer in scalar_observers:
        observer(run, series.name, tags, step)


def _stored_step(run: Run, step: int | None) -> int:
    return getattr(run, "_step", -1) if step is None else step


def _whole(step: Any) -> int | None:
    """Like TensorBoard, accepts tensors and truncates fractions."""
    return None if step is None else int(step)
