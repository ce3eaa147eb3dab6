"""Lets a drop-in read back what it has logged to an open run."""

import os
from contextlib import suppress
from time import monotonic, sleep
from typing import Any

from ..errors import RankzeroError
from ..types import Run
from .child import ChildRun
from .marks import NO_STEP
from .status_file import read_status
from .worker_run import WorkerRun

SETTLE_S = 10.0
"""What was logged is read back once it has arrived: normally within half a second."""
RELEASE_AFTER_S = 4.0
"""Calls that wait for a lower rank are then decided without it. That and the status take another 4 s."""
POLL_S = 0.02
STATUS_POLL_S = 0.1


def settle(run: Run | None, in_status: bool = False) -> None:
    """Until what this process has logged can be read, or SETTLE_S.

    Args:
        run: The open run, if there is one.
        in_status: Also until `status.json` shows it. That file lists the metrics, and lags behind the ledger.
    """
    began = monotonic()
    until = began + SETTLE_S
    target = run._target if isinstance(run, ChildRun) else run
    journal: Any | None = target._journal if isinstance(target, WorkerRun) else None
    if journal is None:
        return
    while journal.acked() < journal.seq() and monotonic() < until:
        sleep(POLL_S)
    if not isinstance(target, WorkerRun) or journal.logged == 0 or monotonic() >= until:
        return
    with suppress(RankzeroError):  # The read that follows reports a hung disk.
        if target.rank > 0 and target._marked_step != NO_STEP:
            _wait_for_matching(target, journal, began)
        elif in_status:
            _wait_for_status(target.dir, journal, until)


def _wait_for_matching(run: WorkerRun, journal: Any, began: float) -> None:
    """Calls without a step are acknowledged while they, and all later records, wait for a lower rank."""
    logged, has_asked = journal.logged, False
    while monotonic() < began + SETTLE_S:
        if _shows(read_status(run.dir), journal.instance, logged) or not _has_ledger(run.dir):
            return
        if not has_asked and monotonic() >= began + RELEASE_AFTER_S:
            run._step_facts.note_reading()
            has_asked = True
        sleep(STATUS_POLL_S)


def _has_ledger(run_dir: str | None) -> bool:
    return run_dir is not None and os.path.exists(os.path.join(run_dir, "ledger.sqlite"))


def _shows(status: Any, instance: str, logged: int) -> bool:
    own = [one for one in status.get("members", ()) if one["instance"] == instance]
    return any(one["admitted"] + one["lost"] >= logged for one in own)


def _wait_for_status(run_dir: str | None, journal: Any, until: float) -> None:
    first = status = read_status(run_dir)
    if not _has_ledger(run_dir):
        return
    # Any later status is recent enough. After a takeover, the counts never match.
    while status.get("updatedAt") == first.get("updatedAt") and monotonic() < until:
        if _shows(status, journal.instance, journal.logged):
            return
        sleep(STATUS_POLL_S)
        status = read_status(run_dir)
