"""The runs whose IDs `init()` has reserved for this process. A port of lib/logger/opened-runs.ts.

Such a run has an empty directory until its aggregator has started, so `read()` waits for it.
"""

import os
from contextlib import suppress
from time import monotonic, sleep

from .._base.limits import ID_WAIT_MS, READ_OWN_POLL_MS
from ..errors import RankzeroError
from .status_file import read_status

_opened: dict[str, str] = {}
"""Run directories by ID."""


def add_opened_run(parent: str, run: str | None) -> None:
    if run is not None:
        _opened[run] = os.path.join(parent, run)


def wait_until_created(run: str) -> None:
    """Returns at once unless `run` is the ID or directory of such a run. Waits only once for each."""
    name = os.path.basename(run)
    directory = _opened.get(name)
    if directory is None:
        return
    until = monotonic() + ID_WAIT_MS / 1000
    with suppress(RankzeroError):  # The read that follows reports a hung disk.
        # A node that shares no disk with the head has no directory to wait for.
        while not read_status(directory) and os.path.exists(directory) and monotonic() < until:
            sleep(READ_OWN_POLL_MS / 1000)
    _opened.pop(name, None)
