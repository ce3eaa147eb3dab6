"""Lets the ranks of a launch log to one run if each node has its own `rankzero run`.

A port of lib/rank/peers.ts and lib/logger/selection/peers.ts, which explain it.
"""

import os
import re
import time
from collections.abc import Callable, Mapping
from typing import Any

from .._base.digest import digest_of
from .._base.limits import HEAD_WAIT_MS, JOB_LOG_POLL_MS
from .._base.process import Facts, host_name, proc_file
from .claim import master_of
from .detect import Identity, identify, parse_owner
from .job import trial_base
from .job_runs import add_to_job_log, job_runs_path, read_job_log
from .launchers import LOOPBACK
from .rendezvous import launcher_above, master_address
from .supervisor_env import MARK

PEER_OF = "RANKZERO_PEER_OF"
CLUSTER_RANKS = (
    "OMPI_COMM_WORLD_RANK",
    "PMI_RANK",
    "MV2_COMM_WORLD_RANK",
    "HOROVOD_RANK",
    "JSM_NAMESPACE_RANK",
    "PALS_RANKID",
    "FLUX_TASK_RANK",
)


def peer_meeting(job: str) -> str:
    return trial_base(job, "peer")


def node_claim_of(
    env: Mapping[str, str], facts: Facts, identity: Identity, is_own_host: Callable[[str], bool]
) -> dict[str, Any] | None:
    rank, world, local = identity.rank, identity.world_size, identity.local_world_size
    if env.get("RANKZERO_UNDECLARED") != (env.get("SLURM_STEP_ID") or "none") or world <= (local or 1):
        return None
    host, _, port = master_of(env).rpartition(":")
    mark = env.get(MARK, "")
    # On another host, an ancestor may have the supervisor's PID.
    is_same_host = mark.endswith(":" + facts.boot_id)
    is_below = is_same_host and any(mark.startswith("%d:" % one.pid) for one in facts.ancestors)
    if not is_below:
        return None
    launcher = launcher_above(facts)
    own = {
        "rank": rank,
        "world": world,
        "first": rank if local is None else rank - identity.local_rank,
        "count": local or 1,
        "pid": facts.pid,
        "holder": [launcher.pid, launcher.start] if launcher else [facts.pid, facts.proc_start],
    }
    # In a Slurm allocation of several nodes, the run accepts them from the start.
    if "OMPI_COMM_WORLD_RANK" in env and not env.get("RANKZERO_STEPS"):
        rendezvous = digest_of("master", "openmpi", mark, str(facts.uid))
        return {**own, "rendezvous": rendezvous, "host": "", "isHead": True, "isOpenMpi": True}
    if not host or (local is None and re.fullmatch(LOOPBACK, host)):
        return None
    if any(name in env for name in CLUSTER_RANKS):
        return None
    address = "%s %d" % (master_address(host, port, facts), world)
    return {
        **own,
        "rendezvous": digest_of("master", env.get("TORCHELASTIC_RUN_ID", ""), address, str(facts.uid)),
        "host": host,
        "isHead": rank == 0 or (is_own_host(host) if local is None else rank == identity.local_rank),
    }


def with_head(env: Mapping[str, str], facts: Facts, identity: Identity, waits: str) -> dict[str, str]:
    """Reports the launch to the supervisor. On a peer, returns `env` with the head's run in place of its own.

    `waits` says when to wait for the head: `never`, `always`, or `later` for any but the rank's first run.
    """
    own = dict(env)
    if "RANKZERO_UNDECLARED" not in env:
        return own
    job, mark, owner = env.get("RANKZERO_MEETING", ""), env.get(MARK, ""), parse_owner(env, facts)
    path, scope = job_runs_path(env, job), mark + " nodes"
    claims = (node_claim_of(env, facts, one, _is_own_host) for one in (identify(env, facts), identity))
    claim = next(filter(None, claims), None)
    if owner is not None and identity.pool:
        claim = None
    if claim is not None:
        add_to_job_log(path, {**claim, "launch": scope, "at": round(time.time() * 1000)})
    elif owner is None or owner.meeting != peer_meeting(job):
        return own
    if waits == "later" and any(one.get("rank") == identity.rank for one in read_job_log(path, mark)):
        waits = "always"
    run = _head_run(path, scope, waits == "always", env.get("RANKZERO_RUN", ""), identity.rank)
    if run == env.get("RANKZERO_RUN", ""):
        return own
    if own.get("RANKZERO_HEAD") == host_name():
        del own["RANKZERO_HEAD"]
    return {**own, "RANKZERO_RUN": run or "", PEER_OF: digest_of("run", run, str(facts.uid)) if run else job}


def _head_run(path: str, scope: str, waits: bool, own: str, rank: int) -> str | None:
    while True:
        lines = read_job_log(path, scope)
        joined: str | None = next((one["run"] for one in lines if "run" in one), None)
        is_first_launch = all(one.get("rank") != rank or one["pid"] == os.getpid() for one in lines)
        if is_first_launch and not waits and any("laterRun" in one for one in lines):
            return None
        if joined or not lines or any(one["isHead"] for one in lines):
            return joined or own
        if not waits or abs(time.time() * 1000 - lines[0]["at"]) >= HEAD_WAIT_MS:
            return None
        time.sleep(JOB_LOG_POLL_MS / 1000)


def _is_own_host(host: str) -> bool:
    """Knows its name and IPv4 addresses. If that hides the head node, the supervisor notices its rank 0."""
    if host.split(".", maxsplit=1)[0] == host_name().split(".", maxsplit=1)[0]:
        return True
    return host in re.findall(r"-- (\S+)\n\s+/32 host LOCAL", proc_file("net/fib_trie"))
