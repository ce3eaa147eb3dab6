"""Which run of its job a process belongs to. Pure: what others have begun is an argument. A port of
lib/rank/job.ts, where the rules are explained.

A job is what its processes meet by (rendezvous.py): its base. Its first run has the base for its meeting id,
each further one a meeting id made from the base and its number. A program that names an experiment of its own
has a base of its own, and so has a trial.
"""
from itertools import takewhile
from typing import Any, List, Mapping, NamedTuple, Optional, Sequence, Tuple

from .._base.digest import digest_of
from .detect import DEFAULT_ROLE

NONE = "-"
"""In place of the digest of what was not named."""


class JobRun(NamedTuple):
    """A run that a process of this node has begun, or is about to (`meeting` '')."""

    base: str
    nth: int
    meeting: str
    rank: int
    world: int
    pid: int
    launch: str
    """What started the process: a next job may have the same base."""
    named: str
    again: bool = False
    """JobRun by a process that was started again in the middle of several runs."""
    exit: Optional[int] = None
    """The process has ended its run, with this status; None: it begins it."""
    role: str = DEFAULT_ROLE
    """Each role numbers its ranks from 0, so the rules below see the lines of one role."""
    config: str = ""
    """A digest of `init(config=)`."""
    thread: int = 0
    """A worker thread of Node."""


def named_of(code: Mapping[str, Any]) -> str:
    """What init() calls the experiment: a short digest each of project, name and key."""
    texts = [code.get(part) for part in ("project", "name", "key")]
    return ".".join(NONE if text is None else digest_of("named", str(text).strip())[:8] for text in texts)


def names_another(mine: str, theirs: str) -> bool:
    """Whether `mine` names something that `theirs` does not, or calls otherwise."""
    others = (theirs.split(".") + [NONE] * 3)[:3]
    return any(part not in (NONE, other) for part, other in zip(mine.split("."), others))


def names_another_key(mine: str, theirs: str) -> bool:
    """Whether both name a key, and not the same one."""
    keys = {named.rpartition(".")[2] for named in (mine, theirs)}
    return len(keys - {NONE, ""}) == 2


def holders_of_key(begun: Sequence[JobRun], named: str, pid: int) -> List[int]:
    """The processes that named the same run key before `pid` did, and have not ended their run."""
    key = named.rpartition(".")[2]
    earlier = takewhile(lambda one: one.pid != pid, begun)
    same = {one.pid for one in earlier if key != NONE and one.named.rpartition(".")[2] == key}
    exits = {one.pid: one.exit for one in begun}
    return [holder for holder in sorted(same) if exits[holder] is None]


def newest_of(begun: Sequence[JobRun], base: str) -> int:
    """Number of the run that a pool process joins: it never begins another."""
    return max((one.nth for one in begun if one.base == base), default=0)


def later_meeting(base: str, nth: int) -> str:
    """The meeting id of run number `nth`, from 0, of a base."""
    return base if nth == 0 else digest_of("next", base, str(nth))


def program_base(job: str, named: str) -> str:
    return digest_of("program", job, named)


def trial_base(job: str, who: str) -> str:
    return digest_of("trial", job, who)


def holders_of(lines: Sequence[JobRun], base: str, pid: int) -> List[JobRun]:
    """The last line of each other process that has begun rank 0 of `base`, or has claimed it before `pid`."""
    mine = max((at for at, one in enumerate(lines) if one.pid == pid and not one.meeting), default=len(lines))
    # A claim is void once its process has gone elsewhere.
    newest = {(one.pid, one.thread): at for at, one in enumerate(lines)}
    held = {
        (one.pid, one.thread): one for at, one in enumerate(lines)
        if one.base == base and one.rank == 0 and one.pid != pid
        and (one.meeting or (at < mine and newest[one.pid, one.thread] == at))
    }
    return list(held.values())


def is_next_trial(last: JobRun, mine: JobRun) -> bool:
    """Whether a process that has exited ran another trial. Otherwise `mine` may be its restart."""
    return last.exit == 0 and (mine.config != last.config or names_another(mine.named, last.named))


def is_own_program(begun: Sequence[JobRun], base: str, named: str) -> bool:
    """Whether a process without a rank of its own names another experiment than the first of its base."""
    first = next((one for one in begun if one.base == base), None)
    return first is not None and names_another(named, first.named)


def first_of(
    begun: Sequence[JobRun], base: str, rank: int, pid: int, restarted: bool
) -> Tuple[int, bool]:
    """Number of the run that a process begins with, and whether it goes on in the middle of several."""
    runs = [one for one in begun if one.base == base and one.meeting and one.exit is None]
    newest = max((one.nth for one in runs), default=0)
    mine = [at for at, one in enumerate(runs) if one.rank == rank and one.pid != pid]
    if newest == 0 or not (mine or restarted):
        return 0, False
    since = mine[-1] if mine else -1
    wave: Optional[int] = next((one.nth for one in runs[since + 1:] if one.again), None)
    return (newest + 1 if wave is None else wave), True


def program_run(begun: Sequence[JobRun], base: str, rank: int, pid: int) -> int:
    """Number of the run with which a program of its own begins: after one that ended well, the next."""
    runs = [one for one in begun if one.base == base and one.meeting and one.rank == rank and one.pid != pid]
    if not runs:
        return 0
    return runs[-1].nth + 1 if runs[-1].exit == 0 else runs[-1].nth


def came_before(begun: Sequence[JobRun], meeting: str, mine: JobRun, restarted: bool) -> bool:
    """Whether another process of this rank has logged to this run, and `mine` may not be its restart."""
    last = [one for one in begun if one.meeting == meeting and one.rank == mine.rank and one.pid != mine.pid]
    may_be_trial = mine.world == 1 and not restarted
    return bool(last) and (last[-1].exit == 0 or (may_be_trial and last[-1].config != mine.config))
