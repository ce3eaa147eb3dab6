"""Handles the arguments of an `init()` that finds a run already active."""

import os
from collections.abc import Mapping
from typing import Any

from .._base.messages import say_line
from .._base.settings import read_settings
from . import purpose
from .worker_run import WorkerRun

LABELS = ("project", "name", "key", "group", "notes")
FIXED_AT_START = ("resume", "fork_from", "rank", "world_size", "role", "mesh", "mode", "dir")


def apply(run: WorkerRun, options: Mapping[str, Any]) -> None:
    """Describes a run that a `SummaryWriter` has started, and warns about what can no longer change."""
    settings = read_settings({name: options.get(name) for name in LABELS}, os.environ, lambda _: None)
    is_named_by_launch = run.name and "RANKZERO_MEETING" in os.environ
    if settings.name and not is_named_by_launch:
        run.name(settings.name)
    if options.get("config") is not None:
        run.config.update(options["config"])
    if options.get("tags"):
        run.tags(options["tags"])
    labels = {name: getattr(settings, name) for name in ("group", "notes") if getattr(settings, name)}
    if labels:
        run._attachments.facts("init", labels, lambda: labels)
    opened = run._lifecycle.facts.open
    ignored = [name for name in ("project", "key") if getattr(settings, name) not in (None, opened.get(name))]
    ignored += [name for name in FIXED_AT_START if options.get(name) is not None]
    if ignored:
        call = "the tracker" if _is_drop_in() else "init()"
        remedy = "Start the tracker" if _is_drop_in() else "Call init()"
        say_line(
            run.rank,
            "a SummaryWriter started the run before %s did, so these settings are ignored: %s. %s before "
            "you create the writer." % (call, ", ".join(ignored), remedy),
        )


def why_ignored() -> str:
    if _is_drop_in():
        return (
            "a tracker was started while a run was active, so it logs to that run and its arguments are "
            "ignored. Pass them to the call that started the run, or intercept only one tracker with --take."
        )
    return (
        "init() was called again with different arguments, which are ignored because a run is already "
        "active. Call run.end() first to start a new run."
    )


def _is_drop_in() -> bool:
    return purpose.current().kind in ("drop-in", "id")
