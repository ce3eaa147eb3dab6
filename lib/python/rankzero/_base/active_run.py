"""The active run of this process. Only _logger/start.py sets it; every layer may read it."""

import threading
from typing import Any


class _Thread(threading.local):
    run: Any = None
    """A trial that this thread has started beside the active run of the process."""


opened: Any = None
"""The run that `init()` returned, until it ends."""
inherited: Any = None
"""In a child process, the view of the parent's run."""
thread = _Thread()


def of_thread() -> Any:
    """Any thread may have ended it."""
    run = thread.run
    if run is not None and (run._state() == "ended" or getattr(run, "_has_ended", False)):
        run = thread.run = None
    return run


def get() -> Any:
    return of_thread() or (inherited if opened is None else opened)
