"""Which run a process logs to, from the events of its job on this node. Pure.

A port of lib/rank/placement.ts, which explains it.
"""

from typing import Any, Dict, Iterable, List, Mapping, NamedTuple, Optional, Sequence, Set, Tuple

from .claim import RunClaim
from .job import part_of, trial_base
from .launch import Begun, Launch, Member, find_launch, find_retried
from .verdict import STAYING, History, judge

LAUNCHES_COMPARED = 64


class Placement(NamedTuple):
    base: str
    nth: int
    verdict: str
    follows_training: bool = False
    labels: str = ""


def place(events: Iterable[Mapping[str, Any]]) -> Dict[str, Placement]:
    """The placement of each claim."""
    job = _Job()
    placements = {}
    for event in events:
        if "trained" in event:
            job.trained.add(event["trained"])
        elif "home" in event:
            claim = RunClaim(*(event[name] for name in RunClaim._fields))
            placements[claim.claim] = job.admit(claim, event["exited"])
        else:
            run = Begun(event["base"], event["nth"], event["named"], event.get("exit"))
            job.update(event.get("claim", ""), run)
    return placements


class _Group:
    def __init__(self) -> None:
        self.launches: List[Launch] = []
        self.by_base: Dict[str, List[Launch]] = {}


class _Job:
    def __init__(self) -> None:
        self.trained: Set[str] = set()
        self._live: Dict[str, Member] = {}
        self._groups: Dict[Tuple[str, str, str], _Group] = {}
        self._newest: Dict[str, int] = {}
        self._counts: Dict[str, int] = {}
        self._labels = ""

    def update(self, claim: str, run: Begun) -> None:
        member = self._live.get(claim)
        if member is not None and (member.run is None or run.nth >= member.run.nth):
            member.run = run
        self._newest[run.base] = max(run.nth, self._newest.get(run.base, 0))

    def admit(self, claim: RunClaim, exited: Iterable[str]) -> Placement:
        for gone in exited:
            if gone in self._live:
                self._live.pop(gone).has_exited = True
        self._labels = self._labels or claim.labels
        return self._decide(claim)._replace(labels=self._labels)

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
            return Placement(own.base, 0, "joins", own.follows_training)
        before = [one for one in group.by_base.get(home, ()) if _has_counted(one)]
        verdict = judge(History(launches, before, home in self.trained), claim)
        base = home if verdict in STAYING else self._new_base(claim)
        launch = Launch(member, base, find_retried(launches, claim) if claim.world > 1 else None)
        launch.follows_training = (
            verdict == "follows" and not (claim.role or claim.pinned) and home in self.trained
        )
        group.launches.append(launch)
        group.by_base[base] = [*group.by_base.get(base, ()), launch][-LAUNCHES_COMPARED:]
        return Placement(base, 0, verdict, launch.follows_training)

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
        name = trial_base(claim.home, "%s %d %s %s" % (claim.role, claim.world, claim.id, port))
        count = self._counts[name] = self._counts.get(name, -1) + 1
        return trial_base(name, str(count))


def _has_counted(launch: Launch) -> bool:
    return any(one.run is not None or not one.has_exited for one in launch.members)


def _run_of_key(launches: Sequence[Launch], mine: RunClaim) -> Optional[Begun]:
    key = part_of(mine.named, "key")
    runs = (
        one.run or Begun(launch.base, 0, one.claim.named, None)
        for launch in (launches if key is not None else ())
        for one in launch.members
        if not one.has_exited
    )
    return next((run for run in runs if run.exit is None and part_of(run.named, "key") == key), None)
