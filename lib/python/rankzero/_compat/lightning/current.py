"""Lets a drop-in see that Lightning is passing `self.log()` values to its loggers."""

import threading
from collections.abc import Callable


class _Current(threading.local):
    log: Callable[..., None] | None = None
    """Takes the place of `run.log()` meanwhile. See `Leader.log`."""


current = _Current()
