"""A launch: the ranks of one program on this node. Pure. A port of lib/rank/launch.ts, which explains it."""

from collections.abc import Sequence
from typing import NamedTuple, Optional

from .claim import RunClaim


class StartedRun(NamedTuple):
    base: str
    nth: int
    named: str
    exit: int | None
    meeting: str = ""
    failed: bool = False


class Member:
    def __init__(self, claim: RunClaim) -> None:
        self.claim = claim
        self.run: StartedRun | None = None
        self.has_exited = False

    @property
    def exit(self) -> int | None:
        return None if self.run is None else self.run.exit

    @property
    def has_failed(self) -> bool:
        return self.has_exited and self.run is not None and (self.run.exit != 0 or self.run.failed)


class Launch:
    def __init__(self, first: Member, base: str, retries: Optional["Launch"]) -> None:
        self.members = [first]
        self.base = base
        self.retries = retries
        self.follows_training = False
        self.is_restart = False

    @property
    def has_failed(self) -> bool:
        return any(one.has_failed for one in self.members)

    @property
    def is_live(self) -> bool:
        return not all(one.has_exited for one in self.members)

    def member_of_rank(self, rank: int) -> Member | None:
        return next((one for one in self.members if one.claim.rank == rank), None)

    def peer_of(self, mine: RunClaim) -> Member:
        return self.member_of_rank(mine.rank) or self.member_of_rank(0) or self.members[0]

    def has_same_start(self, mine: RunClaim) -> bool:
        """Nothing shows that another launcher has started the claim's process."""
        claims = (one.claim for one in self.members)
        return all(_is_same_start(one, mine) and _agree(one.step, mine.step) for one in claims)

    def similarity(self, mine: RunClaim) -> int:
        is_same_command = any(one.claim.command == mine.command for one in self.members)
        return is_same_command + any(_describe_same_run(one.claim, mine) for one in self.members)


def repeats(earlier: RunClaim, mine: RunClaim) -> bool:
    """The same command, perhaps with added arguments."""
    words = iter(mine.command)
    is_same_script = bool(mine.command) and mine.command[:1] == earlier.command[:1]
    return is_same_script and all(word in words for word in earlier.command)


def find_launch(launches: Sequence[Launch], mine: RunClaim) -> Launch | None:
    """The launch that a rank belongs to, or None if it begins the next one."""
    if mine.elastic:
        return next((one for one in reversed(launches) if one.members[0].claim.id == mine.id), None)
    started = [] if mine.world == 1 else [one for one in launches if one.has_same_start(mine)]
    vacant = [one for one in started if one.member_of_rank(mine.rank) is None and _awaits(one, mine)]
    if vacant:
        return max(vacant, key=lambda one: one.similarity(mine))
    return next((one for one in started if _is_duplicate(one.member_of_rank(mine.rank), mine)), None)


def find_retried(launches: Sequence[Launch], mine: RunClaim) -> Launch | None:
    for launch in reversed(launches):
        member = launch.member_of_rank(mine.rank)
        if member is not None and launch.has_same_start(mine):
            return launch if member.has_failed and _is_retry(member, mine) else None
    return None


def _agree(a: str, b: str) -> bool:
    return a == b or not a or not b


def _is_same_start(a: RunClaim, b: RunClaim) -> bool:
    is_same_node = a.node is not None and a.node == b.node
    if is_same_node and not (_agree(a.launcher, b.launcher) and a.restarts == b.restarts):
        return False
    return a.world == b.world and a.id == b.id and _agree(a.master, b.master)


def _describe_same_run(a: RunClaim, b: RunClaim) -> bool:
    return a.config == b.config and a.named == b.named


def _is_retry(member: Member, mine: RunClaim) -> bool:
    return repeats(member.claim, mine) or member.claim.config == mine.config


def _awaits(launch: Launch, mine: RunClaim) -> bool:
    replaced = None if launch.retries is None else launch.retries.member_of_rank(mine.rank)
    return replaced is None or _is_retry(replaced, mine) or launch.similarity(mine) > 0


def _is_duplicate(member: Member | None, mine: RunClaim) -> bool:
    if member is None or member.has_exited:
        return False
    return member.exit is None and _describe_same_run(member.claim, mine)
