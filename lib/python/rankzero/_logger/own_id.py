"""Lets a process choose the ID of its own run, so that reading the ID does not wait for the daemons.

Drop-ins and integrations read the ID of every run, and a search starts hundreds of runs in a row.
"""

import os
import time
from collections.abc import Mapping
from typing import Any

from .._base.bucket_dir import is_bucket_dir
from .._base.settings import Settings
from .._rank.detect import DEFAULT_ROLE, Identity
from .._rank.job_runs import read_job_log_from
from .._rank.select_run import OF_A_LAUNCH, Where

chosen_ids: set[str] = set()
_read: dict[tuple[str, str], tuple[int, set[str] | None]] = {}
"""By job log and launch: how far it was read, and the runs that it names. None if it has a role or a pool."""


def choose_run_id() -> str:
    """In the format of `runIdOf` in lib/record/run-id.ts."""
    now_ms = time.time_ns() // 1_000_000
    stamp = time.strftime("%Y%m%d-%H%M%S", time.gmtime(now_ms // 1000))
    run = "%s.%03d-%s" % (stamp, now_ms % 1000, os.urandom(3).hex())
    chosen_ids.add(run)
    return run


def is_own_run(identity: Identity, place: Where, settings: Settings, request: Mapping[str, Any]) -> bool:
    """Whether the run is certainly new, and no other process can have begun it."""
    is_alone = identity.world_size == 1 and identity.role == DEFAULT_ROLE and not identity.pool
    may_continue = (
        settings.key is not None or "resume" in request or request.get("restarted") or place.earlier
    )
    if not is_alone or may_continue or place.root or place.verdict == "key" or is_bucket_dir(settings.dir):
        return False
    if place.source == "alone":
        return True
    if place.is_first or place.path is None or not (place.source in OF_A_LAUNCH or place.is_local):
        return False
    begun = _runs_of_job(place.path, place.scope)
    return begun is not None and place.meeting not in begun


def _runs_of_job(path: str, launch: str) -> set[str] | None:
    offset, runs = _read.get((path, launch), (0, set()))
    events, offset = read_job_log_from(path, launch, offset)
    for event in events:
        if runs is None or event.get("role"):
            runs = None
        elif "meeting" in event:
            runs.add(event["meeting"])
    _read[path, launch] = offset, runs
    return runs
