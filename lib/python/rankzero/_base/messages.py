"""Warnings on stderr."""

import os
import threading

from . import active_run

_told: set[str] = set()
_lock = threading.Lock()


def say_line(rank: int | None, line: str) -> None:
    """Writes one line to file descriptor 2, bypassing `sys.stderr`, which may be captured."""
    who = "" if rank is None else "rank %d: " % rank
    try:  # noqa: SIM105 (importing contextlib would slow down start-up)
        os.write(2, ("rankzero: %s%s\n" % (who, line)).encode("utf-8", "replace"))
    except OSError:
        pass  # A closed or full stderr must not stop training.


def say_once(tracker: str, what: str, why: str) -> None:
    """Warns once per process about the call or value `what`."""
    with _lock:
        if (tracker + what) in _told:
            return
        _told.add(tracker + what)
    subject = what if tracker == "rankzero" else "%s: %s" % (tracker, what)
    line = "%s: %s. Training continues; this warning is shown once." % (subject, why)
    say_line(getattr(active_run.get(), "rank", None), line)
