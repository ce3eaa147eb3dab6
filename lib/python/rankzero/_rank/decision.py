"""Waits for the decision that all nodes of a launch share. A port of lib/logger/selection/decision.ts."""

import json
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Any

from .._base.bounded_io import ask
from .._base.find_command import cli_of
from .._base.limits import JOB_LOG_POLL_MS, STEP_WAIT_MS
from .job_runs import add_to_job_log, read_job_log

UNDECIDED = (
    "the nodes of this step cannot agree on its run, because the runs directory is not known to be shared or "
    "did not respond. It may overwrite an earlier step. Put rankzero run in front of each srun."
)
UNANSWERED = (
    "this node did not log in an earlier launch, and rank 0 has not named the run of this one. Its values "
    "may go to an earlier run. Put rankzero run in front of each launcher."
)


def has_missed_launch(path: str, mine: Mapping[str, Any], events: Sequence[Mapping[str, Any]]) -> bool:
    if mine["root"] in ("", mine["home"]) or mine["role"] or mine["under"]:
        return False
    known = {one["pid"] for one in events if "home" in one}
    lines = read_job_log(path, mine["launch"] + " nodes")
    return any(
        "laterRun" in one or (one.get("rank") == mine["rank"] and one["pid"] not in known) for one in lines
    )


def needs_decision(
    env: Mapping[str, str], step: str, launch_id: str, events: Sequence[Mapping[str, Any]]
) -> bool:
    if step != "0" or env.get("SLURM_STEP_NUM_NODES") != env.get("SLURM_JOB_NUM_NODES"):
        return bool(step)
    claims = (event for event in events if "home" in event)
    earlier = takewhile(lambda claim: claim["claim"] != launch_id, claims)
    return any(claim["step"] not in ("", step) for claim in earlier)


def await_decision(env: Mapping[str, str], path: str, claim: Mapping[str, Any], launch_id: str) -> bool:
    """The first rank on each node asks. Returns False to that rank if there is no answer."""
    directory, until = env["RANKZERO_STEPS"] if claim["step"] else "", time.monotonic() + STEP_WAIT_MS / 1000
    launch, is_first = claim["launch"], claim["claim"] == launch_id
    if claim["step"] and not directory.startswith("/"):
        return not is_first
    if is_first:
        request = "--step=" + json.dumps([path, launch, directory, launch_id])
        with suppress(Exception):
            ask(["env", "NODE_OPTIONS=", *(cli_of(env) or ["rankzero"]), "attach", request], STEP_WAIT_MS)
    while not any(event.get("decided") == launch_id for event in read_job_log(path, launch)):
        if is_first or time.monotonic() >= until:
            add_to_job_log(path, {"launch": launch, "decided": launch_id, "decision": None})
            return False
        time.sleep(JOB_LOG_POLL_MS / 1000)
    return True
