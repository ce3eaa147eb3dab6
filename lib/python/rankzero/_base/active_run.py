"""The active run of this process. Only _logger/start.py sets it; every layer may read it."""

from typing import Any

opened: Any = None
"""The run that `init()` returned, until it ends."""
inherited: Any = None
"""In a child process, the view of the parent's run."""


def get() -> Any:
    return inherited if opened is None else opened
