"""Which run a process logs to, from the events of its job on this node. Pure.

A port of lib/rank/placement.ts, which explains it.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from .claim import RunClaim
from .continuing import History
from .job import part_of, trial_base
from .launch import Launch, Member, StartedRun, find_launch, find_retried
from .verdict import STAYING, is_retriable, judge, judge_later

LAUNCHES_COMPARED = 64


class Placement(NamedTuple):
    base: str
    nth: int
    verdict: str
    follows_training: bool = False
    labels: str = ""
    is_restart: bool = False
    launch_id: str = ""
    earlier: str = ""


def place(events: Sequence[Mapping[str, Any]]) -> dict[str, Placement]:
    """The placement of each claim."""
    job = _Job({one["decided"]: one["decision"] for one in reversed(events) if "decided" in one})
    placements = {}
    for event in events:
        if "trained" in event:
            job.trained.add(event["trained"])
        elif "home" in event:
            claim = RunClaim(**{name: event[name] for name in RunClaim._fields if name in event})
            placements[claim.claim] = job.admit(claim, event["exited"])
        elif "nth" in event:
            run = StartedRun(
                event["base"],
                event["nth"],
                event["named"],
                event.get("exit"),
                event["meeting"],
                "failed" in event,
            )
            job.update(event.get("claim", ""), run)
    return placements


class _Group:
    def __init__(self) -> None:
        self.launches: list[Launch] = []
        self.by_base: dict[str, list[Launch]] = {}
        self.newest = ""


class _Job:
    def __init__(self, decisions: Mapping[str, Mapping[str, Any] | None]) -> None:
        self._decisions = decisions
        self.trained: set[str] = set()
        self._opening: dict[str, RunClaim] = {}
        self._live: dict[str, Member] = {}
        self._groups: dict[tuple[str, str, str], _Group] = {}
        self._newest: dict[str, int] = {}
        self._counts: dict[str, int] = {}
        self._labels = ""

    def update(self, claim: str, run: StartedRun) -> None:
        member = self._live.get(claim)
        if member is not None and (member.run is None or run.nth >= member.run.nth):
            member.run = run
        self._newest[run.base] = max(run.nth, self._newest.get(run.base, 0))
        first = self._opening.pop(run.base, None)
        if first is not None:
            self._group_of(first).newest = run.base if is_retriable(first) else ""

    def admit(self, claim: RunClaim, exited: Iterable[str]) -> Placement:
        for gone in exited:
            if gone in self._live:
                self._live.pop(gone).has_exited = True
        self._labels = self._labels or claim.labels
        placed = self._decide(claim)
        decided = self._decisions.get(placed.launch_id)
        if decided:
            return placed._replace(labels=decided["labels"], follows_training=decided["followsTraining"])
        return placed._replace(labels=self._labels)

    def _decide(self, claim: RunClaim) -> Placement:
        home = self._home_of(claim)
        if claim.kind == "pool":
            return Placement(home, self._newest.get(home, 0), "joins")
        group = self._group_of(claim)
        launches = group.launches[-LAUNCHES_COMPARED:]
        keyed = _run_of_key(launches, claim) if claim.plain else None
        if keyed is not None:
            return Placement(keyed.base, keyed.nth, "key")
        member = self._live[claim.claim] = Member(claim)
        own = find_launch(launches, claim)
        if own is not None:
            own.members.append(member)
            return _placement_in(group, own, "joins", claim)
        base, verdict = self._choose(launches, home, claim)
        launch = Launch(member, base, find_retried(launches, claim) if claim.world > 1 else None)
        launch.follows_training = (
            verdict == "follows" and not (claim.role or claim.pinned) and home in self.trained
        )
        launch.is_restart = verdict == "restart"
        group.launches.append(launch)
        of_run = group.by_base.setdefault(base, [])
        of_run.append(launch)
        if len(of_run) > LAUNCHES_COMPARED:
            del of_run[1]
        return _placement_in(group, launch, verdict, claim)

    def _choose(self, launches: Sequence[Launch], home: str, claim: RunClaim) -> tuple[str, str]:
        group, decided = self._group_of(claim), self._decisions.get(claim.claim)
        if decided:
            if decided["base"] != home and decided["base"] not in group.by_base:
                self._opening[decided["base"]] = claim._replace(nodes=1)
            return decided["base"], decided["verdict"]

        def history_of(base: str) -> History:
            before = [one for one in group.by_base.get(base, ()) if _has_counted(one)]
            return History(launches, before, base in self.trained)

        retry = judge_later(history_of(group.newest), claim)
        if retry is not None:
            return group.newest, retry
        verdict = judge(history_of(home), claim)
        if verdict in STAYING:
            return home, verdict
        base = self._new_base(claim)
        self._opening[base] = claim
        return base, verdict

    def _home_of(self, claim: RunClaim) -> str:
        if (not claim.role and claim.kind != "pool") or claim.nodes != 1:
            return claim.home
        launches = self._group_of(claim._replace(role="")).launches
        live = [one for one in launches[-LAUNCHES_COMPARED:] if one.is_live]
        is_open = len(live) == 1 and any(one.exit is None for one in live[0].members)
        return live[0].base if is_open else claim.home

    def _group_of(self, claim: RunClaim) -> _Group:
        return self._groups.setdefault((claim.home, claim.under, claim.role), _Group())

    def _new_base(self, claim: RunClaim) -> str:
        if claim.nodes == 1:
            return trial_base(claim.home, claim.claim)
        port = claim.master.rpartition(":")[2]
        name = "%s %d %s %s" % (claim.role, claim.world, claim.id, port)
        count = self._counts[claim.home + name] = self._counts.get(claim.home + name, -1) + 1
        return trial_base(trial_base(claim.root or claim.home, name), str(count))


def _placement_in(group: _Group, launch: Launch, verdict: str, mine: RunClaim) -> Placement:
    launch_id, earlier = launch.members[0].claim.claim, _resumed_meeting(group, launch, mine)
    return Placement(
        launch.base, 0, verdict, launch.follows_training, "", launch.is_restart, launch_id, earlier
    )


def _resumed_meeting(group: _Group, own: Launch, mine: RunClaim) -> str:
    if mine.role or mine.resumes not in ("key", "first"):
        return ""
    launches = [*group.by_base.get(mine.home, ()), *group.launches[-LAUNCHES_COMPARED:]]
    runs: list[StartedRun] = [
        one.run for launch in launches if launch is not own for one in launch.members if one.run
    ]
    for run in reversed(runs):
        has_key = all(part_of(run.named, part) == part_of(mine.named, part) for part in ("key", "project"))
        if has_key if mine.resumes == "key" else run.meeting == mine.home:
            return run.meeting
    return ""


def _has_counted(launch: Launch) -> bool:
    return any(one.run is not None or not one.has_exited for one in launch.members)


def _run_of_key(launches: Sequence[Launch], mine: RunClaim) -> StartedRun | None:
    key = part_of(mine.named, "key")
    runs = (
        one.run or StartedRun(launch.base, 0, one.claim.named, None)
        for launch in (launches if key is not None else ())
        for one in launch.members
        if not one.has_exited
    )
    return next((run for run in runs if run.exit is None and part_of(run.named, "key") == key), None)
