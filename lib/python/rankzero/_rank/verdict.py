"""Whether a new launch continues the job's first or newest run. Pure. A port of lib/rank/verdict.ts."""

from collections.abc import Sequence

from .claim import RunClaim
from .continuing import History, compare, is_declared, is_retry, repeats_failure
from .launch import Launch

STAYING = ("first", "restart", "retry", "resume", "follows", "nodes")


def is_retriable(claim: RunClaim) -> bool:
    return claim.kind != "side" and claim.nodes == 1 and (claim.spawner == 0 or claim.world > 1)


def judge_later(history: History, mine: RunClaim) -> str | None:
    before = history.before
    if not (before and before[-1].has_failed and is_retriable(mine)) or _has_several_runs(before):
        return None
    verdict = _judge_after(before[-1], history, mine)
    return verdict if verdict in ("restart", "retry") else None


def _has_several_runs(launches: Sequence[Launch]) -> bool:
    return any(one.run is not None and one.run.nth > 0 for launch in launches for one in launch.members)


def judge(history: History, mine: RunClaim) -> str:
    shared = [one for one in history.before if mine.nodes == 1 or one.members[0].claim.nodes != 1]
    before = shared or history.before
    if not before or (mine.root and not shared):
        return "first"
    if _has_several_runs(before):
        return "several"
    last = before[-1]
    verdict = _judge_after(last, history._replace(before=before), mine)
    if verdict in STAYING:
        return verdict
    if mine.pinned:
        member = last.member_of_rank(mine.rank)
        return "follows" if member is not None and member.exit == 0 else "restart"
    return verdict if mine.undeclared or _is_known_to_all(last, mine) else "nodes"


def _is_known_to_all(last: Launch, mine: RunClaim) -> bool:
    first = last.members[0].claim
    is_all_here = first.nodes != 1 and first.world == mine.world == len(last.members)
    was_rank_zero_only = mine.rank > 0 and all(one.claim.rank == 0 for one in last.members)
    return mine.nodes == 1 or is_all_here or (0 < mine.nodes <= first.nodes and not was_rank_zero_only)


def _judge_after(last: Launch, history: History, mine: RunClaim) -> str:
    restarted = _find_restarted(history.all, mine)
    if restarted:
        return "restart" if all(one.base == last.base for one in restarted) else "several"
    peer = last.peer_of(mine)
    is_running = any(
        not one.has_exited and (one.claim.rank == mine.rank or not launch.has_same_start(mine))
        for launch in history.before
        for one in launch.members
    )
    if is_running and mine.role and mine.world > 1:
        return "first"
    is_spawned = mine.spawner != 0 and (mine.world == 1 or mine.spawner == peer.claim.spawner)
    is_of_trainer = mine.kind in ("evaluation", "continuation") and mine.world > 1
    if mine.kind == "side" or (is_spawned and not (mine.role or mine.under or is_of_trainer)):
        return "trial"
    if is_running:
        return "running"
    if not is_spawned and is_retry(history, mine):
        return "restart" if mine.managed else "retry"
    verdict = "resume" if is_declared(history, mine) else compare(history, last, mine)
    return "failed" if verdict not in STAYING and repeats_failure(history, mine) else verdict


def _find_restarted(launches: Sequence[Launch], mine: RunClaim) -> list[Launch]:
    if mine.restarts is None:
        return []
    own = [
        launch
        for launch in launches
        if any(one.claim.id == mine.id and one.claim.launcher == mine.launcher for one in launch.members)
    ]
    last = own[-1].members[0].claim if own else mine
    is_resized = mine.launcher != "" and last.world != mine.world
    is_replaced = any(_replaces(mine.worker, one.claim.worker) for each in own[-1:] for one in each.members)
    return own if mine.restarts > (last.restarts or 0) or is_resized or is_replaced else []


def _replaces(worker: str, earlier: str) -> bool:
    return worker != earlier and worker.split(" ")[0] == earlier.split(" ")[0]
