"""Keeps the ranks of a launch in one run if only some of them pass a key to resume.

A port of lib/logger/selection/launch-key.ts, which explains it.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .._rank.detect import DEFAULT_ROLE
from .._rank.job_runs import add_to_job_log, read_job_log
from ..errors import RankzeroError
from .attach import Attached, Request, attach

TOO_LATE = (
    "another rank has begun a run without the key to resume, so %s. "
    "Pass key and resume to init() on every rank."
)

Wanted = dict[str, Any] | None


def attach_with_launch(request: Request, say: Callable[[str], None]) -> Attached:
    """Raises RankzeroError as `attach` does."""
    place, settings, mode = request.place, request.settings, request.mode
    mine = {"key": settings.key, "project": settings.project, "mode": mode} if settings.key and mode else None
    first = _first_of_launch(request, mine)
    if mine is None and first is not None:
        theirs = settings._replace(key=first["key"], project=first["project"])
        with suppress(RankzeroError):
            return attach(request._replace(settings=theirs, mode=first["mode"]), say)
    if mine is None or first is not None:
        return attach(request, say)
    if not place.is_first and place.earlier != place.meeting:
        if request.identity.rank == 0:
            say(TOO_LATE % "this launch continues no earlier run")
        return attach(request._replace(mode=None), say)
    found = attach(request, say)
    if found.meeting != place.meeting:
        say(TOO_LATE % ("its values are not in run %s" % found.run))
    return found


def _first_of_launch(request: Request, wanted: Wanted) -> Wanted:
    place, identity = request.place, request.identity
    if identity.world_size == 1 or identity.role != DEFAULT_ROLE:
        return wanted
    if place.path is None or not place.launch_id or not request.env.get("RANKZERO_MEETING"):
        return wanted
    launch = "%s.%d" % (place.launch_id, place.nth)
    add_to_job_log(place.path, {"launch": launch, "rank": identity.rank, "wanted": wanted})
    lines = read_job_log(place.path, launch)
    return next((line["wanted"] for line in reversed(lines) if line["rank"] == lines[0]["rank"]), wanted)
