"""A read-only `wandb.Api` for the runs directory."""

import os
from collections.abc import Mapping
from typing import Any

from ...._base import active_run
from ....types import SilentRun
from ... import searches
from ...shims import Missing, missing, say_once
from ...stored_runs import Listing, StoredRun
from .. import session
from ..artifacts import comm_error, find_artifact
from ..names import is_disabled
from .filters import compile_filter, ordered
from .runs import OpenRun, Run, Runs, reading

DEFAULT_PROJECT = "default"


class Api:
    """Reads local runs. Methods raise `CommError` if the runs directory cannot be read.

    Args:
        overrides: The default `entity` and `project`. Other arguments are ignored.
    """

    def __new__(cls, *_: Any, **__: Any) -> Any:
        if is_disabled(None, None, os.environ):
            say_once("wandb", "Api()", "logging is disabled, so its calls do nothing and find nothing")
            return Missing("wandb.Api()")
        return super().__new__(cls)

    def __init__(self, overrides: Mapping[str, Any] | None = None, *_: Any, **__: Any) -> None:
        given = overrides or {}
        self.default_entity: str = given.get("entity") or os.environ.get("WANDB_ENTITY") or "local"
        self._project: str | None = given.get("project") or os.environ.get("WANDB_PROJECT")

    def runs(
        self, path: str | None = None, filters: Any = None, order: str | None = None, *_: Any, **__: Any
    ) -> Runs:
        """Lists the runs of a project, oldest first.

        Args:
            path: `[entity/]project`.
            filters: A query such as `{"config.lr": {"$lt": 0.1}}`.
            order: A field to sort by, with `-` before it for descending order.
        """
        *above, project = str(path or self._project or DEFAULT_PROJECT).strip("/").split("/")
        with reading():
            matches = compile_filter(filters or {})
            stored = [one for one in Listing("wandb").runs if one.listed["project"] == project]
            if not stored:
                why = "the runs directory has no runs of it, so the list is empty. Check RANKZERO_DIR"
                say_once("wandb", "project %s" % project, why)
            entity = above[0] if above else self.default_entity
            runs = [Run(one, entity) for one in stored if not one.listed.get("archived")]
            return Runs(ordered(list(filter(matches, runs)), order))

    def run(self, path: str = "") -> Any:
        """Returns the newest run with an ID. Raises `CommError` if there is none.

        Args:
            path: `[[entity/]project/]id`.
        """
        entity, project, run_id = self._parse(path, "runs")
        for own in reversed(session.active):
            own_project = own.described["project"] or project or DEFAULT_PROJECT
            if own.id == run_id and project in (None, own_project):
                return OpenRun(own, entity, own_project)
        with reading():
            found = [one for one in Listing("wandb").runs if run_id in (one.reader.id, one.key, *one.aliases)]
        found = _in_project(found, project)
        if not found:
            raise comm_error("Could not find run %s in the runs directory. Check RANKZERO_DIR." % path)
        return Run(found[-1], entity)

    def sweep(self, path: str = "") -> "Sweep":
        """Returns a sweep. Raises `CommError` if there is none.

        Args:
            path: `[[entity/]project/]id`.
        """
        entity, _, key = self._parse(path, "sweeps")
        search = searches.find(key)
        if search is None:
            raise comm_error("Could not find sweep %s in the runs directory. Check RANKZERO_DIR." % path)
        # Before the runs are listed, so that the list of a finished sweep has all its trials.
        progress = search.progress()
        with reading():
            runs = [Run(one, entity) for one in Listing("wandb").runs if not one.listed.get("archived")]
            return Sweep(search, progress, Runs(run for run in runs if run._sweep_id == key))

    def artifact(self, name: str, type: str | None = None) -> Any:
        """Returns an artifact version, without recording lineage. Raises `CommError` if there is none.

        Args:
            name: `[[entity/]project/]name[:alias]`.
            type: The type that it must have.
        """
        full = "%s/%s" % (self._project, name) if self._project and "/" not in name else name
        return find_artifact(active_run.get() or SilentRun(0, 1, 0, ""), full.strip("/"), type)

    def _parse(self, path: str, kind: str) -> tuple[str, str | None, str]:
        """The entity, the project and the ID."""
        parts = str(path).strip("/").split("/")
        if len(parts) > 2 and parts[-2] == kind:
            del parts[-2]
        entity = parts[-3] if len(parts) > 2 else self.default_entity
        return entity, parts[-2] if len(parts) > 1 else self._project, parts[-1]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "Api." + name)


def _in_project(runs: list[StoredRun], project: str | None) -> list[StoredRun]:
    """wandb makes up a project for a run that has none, so any project finds such a run."""
    named = [one for one in runs if project in (None, one.listed["project"])]
    return named or [one for one in runs if one.listed["project"] == DEFAULT_PROJECT]


def _has_live_process(run: Run) -> bool:
    """A job keeps some runs open after their last process, because a later launch may continue them."""
    if run.state != "running":
        return False
    return any(one["state"] == "live" for one in run._stored.reader.status["members"])


class Sweep:
    """A local sweep, with `id`, `runs` and `state`."""

    def __init__(self, search: searches.Search, progress: searches.Progress, runs: Runs) -> None:
        self.id = search.key
        self.runs = runs
        # In a bucket, the runs stand for the trials that were taken.
        taken = progress.taken or len(runs)
        # An agent on another host may have been killed, so it counts only until its trial has a run.
        has_agent = progress.has_local_agent or (progress.has_remote_agent and len(runs) < taken)
        is_over = search.is_exhausted(taken) and not has_agent and not any(map(_has_live_process, runs))
        self.state = "FINISHED" if is_over else "RUNNING" if runs or has_agent else "PENDING"

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "Api sweep." + name)
