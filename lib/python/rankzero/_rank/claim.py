"""What a process tells the others of its node when it first calls `init()`. Pure.

A port of lib/rank/claim.ts, which explains the fields.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .._base.digest import digest_of
from .._base.process import Facts, ProcessFact
from .detect import Identity
from .launchers import LOOPBACK, POD_SOURCES, Env, is_slurm_step, jax_coordinator
from .rendezvous import elastic_launch_of, head_candidates, launch_of, launcher_above

COMMAND_WORDS_MAX = 128


class RunClaim(NamedTuple):
    id: str
    master: str
    launcher: str
    node: int | None
    nodes: int
    restarts: int | None
    worker: str
    claim: str
    home: str
    under: str
    role: str
    rank: int
    world: int
    kind: str
    plain: bool
    pinned: bool
    spawner: int
    command: list[str]
    named: str
    labels: str
    config: str
    program: Mapping[str, Any]
    resumes: str
    step: str
    root: str
    managed: bool = False
    elastic: bool = False
    undeclared: bool = False


def command_digests(words: Sequence[str]) -> list[str]:
    """A digest of each word, because arguments may hold secrets."""
    rest = ["\0".join(words[COMMAND_WORDS_MAX:])] if len(words) > COMMAND_WORDS_MAX else []
    return [digest_of(word)[:8] for word in (*words[:COMMAND_WORDS_MAX], *rest)]


def start_of(env: Env, facts: Facts, identity: Identity, is_supervised: bool) -> dict[str, Any]:
    """The fields of a claim that say who started the process."""
    is_elastic = identity.launcher == "torchelastic"
    is_launched = all(other.source != identity.launcher for other in identity.conflicts)
    launch_id = _launch_id_of(env, identity.launcher) if is_launched else ""
    local = None if identity.source in POD_SOURCES else identity.local_world_size
    above = launcher_above(facts)
    process = "%d %d" % (above.pid, above.start) if above and above.name != "slurmstepd" else ""
    directory = env.get("TORCHELASTIC_ERROR_FILE", "").rpartition("/attempt_")[0] if is_elastic else ""
    count = env.get("TORCHELASTIC_RESTART_COUNT", "")
    # With --virtual-local-rank, LOCAL_RANK is always 0. RANK changes when torchrun numbers its nodes anew.
    slot = identity.rank % (local or identity.world_size)
    return {
        "id": launch_id,
        "master": "" if launch_id else master_of(env),
        "launcher": directory or process,
        "node": 0 if local == identity.world_size else identity.node_rank,
        "nodes": _nodes_of(env, identity._replace(local_world_size=local), is_supervised),
        "restarts": int(count) if re.fullmatch("[0-9]{1,9}", count) else 0 if is_elastic else None,
        "worker": f"{slot} {_worker_below(above, facts)}" if is_elastic and above else "",
        "elastic": bool(launch_id) and elastic_launch_of(env, identity) is not None,
    }


def _worker_below(launcher: ProcessFact, facts: Facts) -> str:
    between = facts.ancestors[: facts.ancestors.index(launcher)]
    return "%d %d" % ((between[-1].pid, between[-1].start) if between else (facts.pid, facts.proc_start))


def step_of(env: Env, identity: Identity, start: Mapping[str, Any]) -> str:
    """The Slurm step that a wrapped script has started, if it has all ranks of the launch."""
    step = env.get("SLURM_STEP_ID", "")
    if not env.get("RANKZERO_STEPS") or not is_slurm_step(env) or step == env.get("RANKZERO_UNDECLARED"):
        return ""
    is_on_one_node = start["nodes"] == 1 or start["master"].startswith("127.")
    has_all_nodes = env.get("SLURM_STEP_NUM_NODES") != "1" and identity.launcher != "openmpi"
    has_all_tasks = env.get("SLURM_STEP_NUM_TASKS") == str(identity.world_size)
    return step if is_on_one_node or has_all_nodes or has_all_tasks else ""


def _launch_id_of(env: Env, launcher: str) -> str:
    if launcher.startswith("slurm"):
        return "%s.%s" % (env.get("SLURM_JOB_ID", ""), env.get("SLURM_STEP_ID", ""))
    found = env.get("TORCHELASTIC_RUN_ID") if launcher == "torchelastic" else launch_of(launcher, env)
    return "" if found is None or found == "none" else found


def master_of(env: Env) -> str:
    host, port = env.get("MASTER_ADDR"), env.get("MASTER_PORT")
    if not port:
        host, port = jax_coordinator(env)
    if not host or not port:
        return ""
    return "%s:%s" % ("127.0.0.1" if host in ("localhost", "0.0.0.0", "::1") else host, port)


def _nodes_of(env: Env, identity: Identity, is_supervised: bool) -> int:
    world, local = identity.world_size, identity.local_world_size
    if world <= (1 if local is None else local):
        return 1
    is_wide = env.get("RANKZERO_SECRET_FILE") or head_candidates(env, world, local)
    may_be_here = local is None or re.fullmatch(LOOPBACK, env.get("MASTER_ADDR", ""))
    if is_supervised and not is_wide and may_be_here:
        return 1
    if (identity.launcher == "openmpi" and not env.get("SLURM_JOB_ID")) or "CROSS_RANK" in env:
        return 0
    return -(-world // (local or 1))
