"""Finds the run of an experiment key. See `ownCometKey` in lib/record/comet-key.ts."""

import hashlib
import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..._base.bounded_io import read_aside
from ..._base.process import read_facts
from ..._base.settings import is_switched_off
from ..._logger.ended_runs import wait_until_readable
from ..._media.convert import comet_key
from ..._rank.detect import parse_owner
from ..._rank.owner import with_mark
from ...errors import RankzeroError
from ..shims import say_once

Summary = dict[str, Any]


def options_for(key: str, project: str | None) -> dict[str, Any]:
    """The arguments of `init()` that continue the experiment with this key, or create it."""
    by_project = {one["project"]: one for one in _runs_with(key)}
    if project in by_project:
        by_project = {project: by_project[project]}
    elif project is not None:
        # A key that the script has made up may be free in another project.
        by_project = {name: one for name, one in by_project.items() if one["key"] != key}
    if len(by_project) > 1:
        why = "the projects %s all have it, so a new run starts: pass project_name" % ", ".join(
            sorted(by_project)
        )
        say_once("comet", "experiment key " + key, why)
        return {"key": None, "project": project}
    for found in by_project.values():
        if _is_parents(found):
            return {"key": None, "project": None}
        return {"key": found["key"], "project": found["project"], "resume": "allow"}
    # Not `must`: the experiment may exist in Comet without a run in this directory.
    return {"key": key, "project": project, "resume": "allow"}


def key_for(source: Any) -> str:
    """Comet's key, unless only a run of an earlier release exists, which hashed `str()` of a dict."""
    earlier = hashlib.sha1(source if isinstance(source, bytes) else str(source).encode()).hexdigest()
    if not isinstance(source, Mapping):
        return earlier
    key = hashlib.sha1(_text_of(source).encode()).hexdigest()
    return earlier if _runs_with(earlier) and not _runs_with(key) else key


def _text_of(value: Any) -> str:
    with suppress(Exception):
        if isinstance(value, Mapping):
            with suppress(TypeError):
                return json.dumps(value, sort_keys=True)
            return str({name: _text_of(one) for name, one in value.items()})
        if isinstance(value, bytes):
            return value.decode()
        if hasattr(value, "numpy"):
            return str(value.numpy())
    return str(value)


def runs_at(place: Sequence[str]) -> list[Summary]:
    """`place`: an experiment key, or a workspace, a project and a name."""
    if len(place) > 1:
        return [one for one in _runs() if [one["project"], one["name"]] == place[1:]]
    return _runs_with(place[0])


def directory_of(place: Sequence[str]) -> str:
    """Of the newest of `runs_at(place)`. Raises LookupError."""
    found = runs_at(place)
    if not found:
        raise LookupError("there is no such experiment")
    return str(found[-1]["dir"])


def _runs() -> list[Summary]:
    """Oldest first."""
    from ..._reader.frames import ask_json  # Lazy, since most scripts pass no key.

    wait_until_readable()
    try:
        return [] if is_switched_off() else list(ask_json(["--what", "labels"]))
    except RankzeroError as error:
        say_once("comet", "experiment key", "cannot find its run, so a new one may start: " + error.message)
        return []


def experiment_key_of(run: Summary) -> str:
    return str(run.get("cometKey") or comet_key(run["key"]))


def _runs_with(key: str) -> list[Summary]:
    """The `key` of each is what `init()` needs to continue that very run."""
    runs = _runs()
    found = [one for one in runs if key in (one["key"], experiment_key_of(one), *one.get("aliases", ()))]
    # get_key() returns the digest of a given key while the aggregator is unknown.
    found = found or [one for one in runs if key == comet_key(one["key"])]
    newest = {(one["project"], one["key"]): one for one in runs}

    def handle_of(run: Summary) -> str:
        if newest[run["project"], run["key"]] not in found:
            return os.path.basename(str(run["dir"]))
        return key if key in run.get("aliases", ()) else str(run["key"])

    return [{**one, "key": handle_of(one), "cometKey": experiment_key_of(one)} for one in found]


def _is_parents(found: Summary) -> bool:
    """A child that names its parent's run would be taken for another job."""
    owner = parse_owner(with_mark(os.environ), read_facts())
    if owner is not None:
        with suppress(ValueError, KeyError, TypeError):
            return bool(
                json.loads(read_aside(os.path.join(found["dir"], "endpoint.json")))["meeting"]
                == owner.meeting
            )
    return False
