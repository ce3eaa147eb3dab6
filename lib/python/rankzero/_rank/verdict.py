"""Whether a new launch logs to the job's first run. Pure. A port of lib/rank/verdict.ts."""

from typing import NamedTuple, Optional, Sequence

from .claim import RunClaim
from .job import names_another, names_another_key, part_of
from .launch import Launch, repeats

STAYING = ("first", "restart", "follows", "nodes")


class History(NamedTuple):
    all: Sequence[Launch]
    before: Sequence[Launch]
    is_trained: bool


def judge(history: History, mine: RunClaim) -> str:
    shared = [one for one in history.before if mine.nodes == 1 or one.members[0].claim.nodes != 1]
    before = shared or history.before
    if not before:
        return "first"
    if any(one.run is not None and one.run.nth > 0 for launch in before for one in launch.members):
        return "several"
    last = before[-1]
    verdict = _judge_after(last, history._replace(before=before), mine)
    if verdict in STAYING:
        return verdict
    if mine.pinned:
        seat = last.seat_of(mine.rank)
        return "follows" if seat is not None and seat.exit == 0 else "restart"
    return verdict if _is_known_to_all(last, mine) else "nodes"


def _is_known_to_all(last: Launch, mine: RunClaim) -> bool:
    first = last.members[0].claim
    is_all_here = first.nodes != 1 and first.world == mine.world == len(last.members)
    was_rank_zero_only = mine.rank > 0 and all(one.claim.rank == 0 for one in last.members)
    return mine.nodes == 1 or is_all_here or (0 < mine.nodes <= first.nodes and not was_rank_zero_only)


def _judge_after(last: Launch, history: History, mine: RunClaim) -> str:
    restarted = _find_restarted(history.all, mine)
    if restarted is not None:
        return "restart" if restarted.base == last.base else "several"
    peer = last.seat_of(mine.rank) or last.seat_of(0) or last.members[0]
    is_running = any(
        not one.has_exited and (one.claim.rank == mine.rank or not launch.has_same_start(mine))
        for launch in history.before
        for one in launch.members
    )
    if is_running and mine.role and mine.world > 1:
        return "first"
    is_spawned = mine.spawner != 0 and (mine.world == 1 or mine.spawner == peer.claim.spawner)
    is_evaluation = mine.kind == "evaluation" and mine.world > 1
    if mine.kind == "side" or (is_spawned and not (mine.role or mine.under or is_evaluation)):
        return "trial"
    if is_running:
        return "running"
    if not is_spawned and any(one.has_failed for one in last.members) and _is_retry_of(peer.claim, mine):
        return "restart"
    return _difference_from(last, peer.claim, history, mine) or ("restart" if peer.has_failed else "follows")


def _find_restarted(launches: Sequence[Launch], mine: RunClaim) -> Optional[Launch]:
    if mine.restarts is None:
        return None
    for launch in reversed(launches):
        if any(one.claim.id == mine.id and one.claim.launcher == mine.launcher for one in launch.members):
            first = launch.members[0].claim
            is_resized = mine.launcher != "" and first.world != mine.world
            return launch if mine.restarts > (first.restarts or 0) or is_resized else None
    return None


def _is_retry_of(failed: RunClaim, mine: RunClaim) -> bool:
    return repeats(failed, mine) and all(
        not names_another_key(new, old) and part_of(new, "project") == part_of(old, "project")
        for new, old in ((mine.named, failed.named), (mine.labels, failed.labels))
    )


def _difference_from(last: Launch, theirs: RunClaim, history: History, mine: RunClaim) -> Optional[str]:
    if names_another(mine.named, theirs.named) or names_another(mine.labels, theirs.labels):
        return "name"
    if mine.role:
        return None
    if mine.kind == "drop-in":
        return "drop-in"
    is_later_test = mine.kind == "evaluation" and history.all[-1] is not last
    if history.is_trained and (mine.kind == "training" or is_later_test):
        return "training"
    if mine.config != theirs.config and (mine.config or not mine.under):
        return "config"
    return "config" if any(_given_by(one.claim) > _given_by(theirs) for one in last.members) else None


def _given_by(claim: RunClaim) -> int:
    return len(claim.named) + len(claim.config)
