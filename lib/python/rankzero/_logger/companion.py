"""Lets a rank that has not called `init()` add values to the run of rank 0, wherever that has chosen it.

Its journal is like a child's: it has no say in the run's status, and does not conflict with a later `init()`.
"""

import os
from typing import Any

from .._base.settings import read_settings
from .._rank.detect import Explicit, Owner
from .._rank.rendezvous import head_candidates
from ..types import Run
from . import start
from .opening import open_child
from .worker_run import WorkerRun

Invitation = list[str]
"""The meeting, the job, the instance and the role of rank 0's journal."""

_open: dict[int, tuple[Invitation, Run]] = {}
"""By process ID."""


def invitation_to(run: Any) -> Invitation | None:
    """None if the run stores nothing, or has no fixed ranks."""
    run = getattr(run, "_target", run)
    options = run._journal._place.options if isinstance(run, WorkerRun) and run._recorder.is_open else None
    if options is None or options.origin.get("pool") or run.rank != 0:
        return None
    origin = options.origin
    return [origin["meeting"], origin.get("job", origin["meeting"]), run._journal.instance, run.role]


def companion_in(invitation: Invitation | None, rank: int, world_size: int, local_rank: int) -> Run | None:
    """This rank's journal in that run. It stays open until the next invitation, or the end of the process."""
    if invitation is None:
        return None
    known, run = _open.get(os.getpid(), (None, None))
    if known == invitation:
        return run
    if run is not None:
        run.end()
    meeting, job, instance, role = invitation
    who = start._who({}, Explicit())
    directory = read_settings({}, who.env, lambda line: None).dir
    owner = Owner(0, rank, world_size, local_rank, meeting, instance, job, "", directory, role)
    head = head_candidates(who.env, world_size, who.identity.local_world_size)
    run = open_child(who, owner, {}, {"companion": True, **head})
    _open[os.getpid()] = invitation, run
    return run
