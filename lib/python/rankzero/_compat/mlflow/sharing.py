"""Processes that log to the live MLflow run of another process. They join its rankzero run as a pool."""

import os
from collections.abc import Mapping
from typing import Any

from ..._base.process import host_name, pid_namespace
from ..._logger import start
from ..._logger.status_file import read_status
from ..._rank.detect import Explicit, parse_owner
from .events import runs_dir
from .record import Record


def this_process() -> dict[str, Any]:
    """What another process needs to tell whether this one is alive."""
    return {"pid": os.getpid(), "space": "%s %s" % (host_name(), pid_namespace())}


def pool_options(record: Record) -> dict[str, Any] | None:
    """The arguments of `init()` with which this process joins as a pool, or None if the run is its own."""
    me = this_process()
    if not record.owners or me in record.owners:
        return None
    who = start._who({}, Explicit())
    parent = parse_owner(who.env, who.facts)
    is_child = parent is not None and parent.pid != me["pid"] and start._has_its_rank(parent, who.identity)
    if not is_child and who.identity.world_size > 1:
        return None
    if not any(_may_be_alive(owner, me["space"]) for owner in record.owners):
        return None
    status = read_status(os.path.join(runs_dir(), record.owned_run.replace("_", ".")))
    if status.get("state") == "ended":
        return None
    is_in_job = record.owned_run == who.env.get("RANKZERO_RUN", "").replace(".", "_")
    if is_in_job or (parent is not None and {**me, "pid": parent.pid} in record.owners):
        return {"rank": "auto"}
    if not status.get("key"):
        return None
    # As a guest, so that the key of its own job does not apply.
    named = {"key": status["key"], "project": status.get("project")}
    return {**named, "rank": "auto", "resume": "must", "is_guest": True}


def _may_be_alive(owner: Mapping[str, Any], space: str) -> bool:
    if owner["space"] != space:
        return True
    try:
        os.kill(owner["pid"], 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True
