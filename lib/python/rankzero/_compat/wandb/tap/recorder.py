"""Translates the calls of one real `wandb.Run` into calls of its `Session`."""

from collections.abc import Mapping
from typing import Any, Optional

from ...._logger.marks import CountedStep
from .. import artifacts, media, opt_outs
from ..files import SavedFiles
from ..session import Session
from .patching import find

ATTRIBUTE = "_rankzero"
SUMMARIES = ("min", "max", "mean", "first", "last", "none")
GOALS = {1: "minimize", 2: "maximize"}
"""Values of `MetricRecord.MetricGoal`."""


def recorder_of(run: Any) -> Optional["Recorder"]:
    """None for a disabled run, and until `wandb.init()` has opened the session."""
    recorder: Recorder | None = run.__dict__.get(ATTRIBUTE)
    return recorder


def options_of(settings: Any, *given: Any) -> dict[str, Any]:
    """The arguments for `Session.open()`.

    Args:
        settings: The run's merged settings, before wandb generates an ID.
        given: The settings of the script, by precedence. They lack the project and label that wandb makes up.
    """

    def explicit(name: str) -> Any:
        return next(filter(None, (getattr(each, name, None) for each in given)), None)

    def moment(value: Any) -> str | None:
        return None if value is None else "%s?_step=%d" % (value.run, value.value)

    return {
        "id": settings.run_id,
        "entity": explicit("entity"),
        "project": explicit("project"),
        "name": settings.run_name,
        "notes": settings.run_notes,
        "group": settings.run_group,
        "job_type": settings.run_job_type,
        "tags": settings.run_tags,
        "dir": settings.root_dir,
        "mode": settings.mode,
        "resume": settings.resume,
        "resume_from": moment(settings.resume_from),
        "fork_from": moment(settings.fork_from),
        "settings": {
            "x_label": explicit("x_label"),
            **{name: getattr(settings, name, None) for name in ("x_primary", *opt_outs.NAMES)},
        },
    }


class Recorder:
    """Each method takes the arguments of the wandb function that it is called for."""

    def __init__(self, run: Any, options: Mapping[str, Any], is_beside: bool) -> None:
        own = {
            "config": _public(run._config._as_dict()),
            "generated_id": run._settings.run_id if is_beside else None,
        }
        self.session = Session.open({**options, **own}, is_beside)
        self.log = self.session.log
        self.mode = options.get("mode")
        self.entity = options.get("entity")
        self.error: BaseException | None = None
        """What ended the `with` block of the run."""
        self._is_beside = is_beside
        self._files: SavedFiles | None = None
        self._described = _described(run._settings)

    def keep_files(self, run: Any, folder: str) -> None:
        """Starts to track saved files. Those in `folder` are stored when the run ends."""
        self._described = _described(run._settings)
        self._files = SavedFiles(self.session.run, folder)
        self.session.before_finish.append(self._files._keep_rest)

    def history(self, data: Any, step: Any = None, commit: bool | None = None) -> None:
        self.log(data, step, commit)

    def config(self, key: Any = None, val: Any = None, data: Any = None) -> None:
        # A tuple is a path into wandb's own `_wandb` entry.
        values = _public({key: val} if isinstance(key, str) else data or {})
        if values:
            self.session.update_config(values)

    def summary(self, summary_record: Any) -> None:
        store = self.session.summary._store
        for item in summary_record.update:
            if not media.store(self.session, ".".join(item.key), item.value, CountedStep(self.session.step)):
                store.assign(tuple(item.key), find("util:json_friendly_val")(item.value))
        for item in summary_record.remove:
            if item.key[0] in self.session.summary:
                store.remove(tuple(item.key))

    def metric(self, metric_record: Any) -> None:
        self.session.define_metric(
            metric_record.name or metric_record.glob_name,
            metric_record.step_metric or None,
            [kind for kind in SUMMARIES if getattr(metric_record.summary, kind, False)] or None,
            GOALS.get(getattr(metric_record, "goal", 0)),
            metric_record._control.overwrite,
        )

    def alert(self, title: str, text: str, level: Any = None, wait_duration: Any = None) -> None:
        self.session.alert(title, text, getattr(level, "value", level), wait_duration)

    def event(self, *args: Any, **options: Any) -> None:
        self.session.log_event(*args, **options)

    def save(self, glob_str: Any, *args: Any, **options: Any) -> Any:
        pattern = glob_str.decode("utf-8") if isinstance(glob_str, bytes) else glob_str
        return [] if self._files is None else self._files.save(pattern, *args, **options)

    def describe(self, run: Any) -> None:
        """After an assignment to `run.name`, `run.tags` or `run.notes`."""
        before, self._described = self._described, _described(run._settings)
        changed = {field: value for field, value in self._described.items() if value != before[field]}
        if changed.get("name"):
            self.session.run.name(changed["name"])
        if changed.get("tags"):
            self.session.run.tags(changed["tags"])
        if "notes" in changed:
            self.session.run.other("notes", changed["notes"])

    def artifact(self, artifact: Any, aliases: Any, tags: Any = None, *_: Any, **options: Any) -> None:
        artifacts.log_artifact(
            self.session.run,
            artifact,
            aliases,
            tags,
            step=self.session.step,
            is_beside=self._is_beside,
            is_partial=not options.get("finalize", True),
        )

    def finish(self, exit_code: int | None = None) -> None:
        if isinstance(self.error, SystemExit):
            # wandb reports 1 for any exception that leaves the `with` block, even `sys.exit(0)`.
            self.session.finish(None, self.error if self.error.code else None)
        else:
            self.session.finish(exit_code, self.error)


def _public(config: Mapping[str, Any]) -> dict[str, Any]:
    artifact = find(":Artifact")
    return {
        key: value.name if isinstance(value, artifact) else value
        for key, value in config.items()
        if key != "_wandb"
    }


def _described(settings: Any) -> dict[str, Any]:
    return {"name": settings.run_name, "tags": settings.run_tags, "notes": settings.run_notes}
