"""Lets each stage of a resumed job continue its own run. A port of lib/logger/selection/stages.ts."""

from collections.abc import Callable
from typing import Any

from .._base.digest import digest_of
from .._rank.command import command_words
from .._rank.detect import DEFAULT_ROLE
from .attach import Attached, Request, ask_for_run, told_by_supervisor

DIGEST_CHARS = 6

_first: dict[str, Attached] = {}
"""What this process has found as the first run, by job."""


class Stage:
    """One `init()` of the job's own ranks. `found`: the run that it would get if the job had only one."""

    def __init__(self, request: Request, named: str, found: Attached) -> None:
        place, words = request.place, command_words(request.identity.world_size)
        if place.is_first:
            _first[place.job] = found
        first = _first.get(place.job) or told_by_supervisor(request)
        digests = (place.config, digest_of(*words), digest_of(*words[:1]))
        self._request = request
        self._since = first.stages_since
        self._of = first.run or request.env.get("RANKZERO_RUN")
        self._label = ":".join((named, *(digest[:DIGEST_CHARS] for digest in digests)))
        identity = request.identity
        if place.is_side or place.parent or identity.pool or identity.role != DEFAULT_ROLE:
            self._of = None

    def fields(self) -> dict[str, Any]:
        """For the `open` record."""
        return {"stage": {"of": self._of, "label": self._label}} if self._of else {}

    def find(self, state: str | None, say: Callable[[str], None]) -> Attached | None:
        """The run to use instead of `found`, if any. `state`: that of the checkpoint that was loaded."""
        if not self._of or self._since is None:
            return None
        flags = {"stage": self._label, "of": self._of, "since": self._since, "state": state}
        other = ask_for_run(self._request._replace(mode=None), say, flags)
        return None if other.meeting == self._request.place.meeting else other
