"""Decides at interpreter start-up whether this process may be a rank.

Every Python process under `rankzero run` loads this file, so it imports nothing that takes time.
"""

from __future__ import annotations

import os

from .imports import when_imported

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

MARK = "RANKZERO_PROBE"
"""`<pid>|<signature>|<directory>` of the probe of this process or its nearest ancestor."""
RANK_VARIABLES = (
    "RANKZERO_RANK",
    "RANK",
    "LOCAL_RANK",
    "HOROVOD_RANK",
    "OMPI_COMM_WORLD_RANK",
    "JSM_NAMESPACE_RANK",
    "PALS_RANKID",
    "MV2_COMM_WORLD_RANK",
    "PMI_RANK",
    "FLUX_TASK_RANK",
    "SLURM_PROCID",
    "JAX_PROCESS_ID",
)
"""Every launcher of _rank/launchers.py sets one of these."""

report: Callable[[str, Exception], None] | None = None
"""Under `rankzero run`: tells the user and the supervisor that a part failed to load."""


def is_enabled(env: Mapping[str, str]) -> bool:
    return env.get("RANKZERO_DIAGNOSIS", "").strip().lower() not in ("no", "0", "false", "off")


def signature() -> str:
    """The rank variables of this process. A child with the same signature has only inherited them."""
    names = ("RANKZERO_SUPERVISOR", *RANK_VARIABLES)
    return ",".join(os.environ.get(name, "") for name in names).replace("|", "")


def read_mark() -> list[str]:
    """The three fields of MARK, which are empty without one."""
    return [*os.environ.get(MARK, "").split("|", 2), "", ""][:3]


def load_start() -> Any:
    # By name, because start.py imports this module.
    return __import__(__package__ + ".start", fromlist=["start"])


def report_failure(error: Exception) -> bool:
    """Reports that the probe cannot start. False without a supervisor."""
    if report is not None:
        report("probe", error)
    return report is not None


def _watch(torch: Any) -> None:
    try:
        load_start().start_clock()
        load_start().watch(torch)
    except Exception as error:
        from .._base.interrupts import raise_if_foreign  # Lazy, for a fast start-up.

        raise_if_foreign(error)
        report_failure(error)


def boot(on_failure: Callable[[str, Exception], None]) -> None:
    """Starts a probe if a launcher gave this process a rank. Any other process may become one with torch."""
    global report
    if not is_enabled(os.environ) or "RANKZERO_MEETING" not in os.environ:
        return
    report = on_failure
    pid, inherited, _ = read_mark()
    has_new_rank = inherited != signature() and any(name in os.environ for name in RANK_VARIABLES)
    if has_new_rank or pid == str(os.getpid()):
        load_start().at_startup()
    when_imported("torch", _watch)
