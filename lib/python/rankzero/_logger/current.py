"""For scripts that keep no handle: the calls of the package that belong to the open run of this process.

In: what the methods of a run take. Invariant: like these, they raise nothing; without an open run the first
call says what to do, and the others are silent.
"""
from typing import Any

from .._base.interrupts import suppress_own
from .._base.messages import say_line
from ..types import Run
from . import start

_told = False


def run() -> Run | None:
    active = start.current()
    if active is None:
        with suppress_own(Exception):
            return start.of_parent()
    return active


def log(*given: Any, **named: Any) -> None:
    global _told
    # The search for a parent reads /proc, which is too slow to repeat in every call.
    active = start.current() if _told else run()
    if active is not None:
        return active.log(*given, **named)
    if not _told:
        _told = True
        say_line(None, "log() was called with no active run, so nothing is recorded. "
                 "Call it after rankzero.init() and before rankzero.end().")


def end() -> None:
    run = start.current()
    if run is not None:
        run.end()
