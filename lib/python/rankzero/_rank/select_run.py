"""Which run this process begins, and with what it tells the others of its node (job.py has the rules)."""
import os
from typing import Dict, List, Mapping, NamedTuple, Optional

from .._base.process import Facts, proc_start
from .detect import DEFAULT_ROLE, SINGLE, Identity, Owner, identify
from .job import (
    JobRun, came_before, first_of, holders_of_key, is_own_program, later_meeting, newest_of, program_base,
    program_run,
)
from .job_runs import job_runs_path, read_job_runs, add_job_run
from .rendezvous import Meeting, is_alone, launched_by, meeting_id, meeting_of_role
from .role import is_separate_from
from .supervisor_env import is_supervised

OF_FIRST_RUN = (
    "RANKZERO_NAME", "COMET_START_EXPERIMENT_NAME", "RANKZERO_KEY", "COMET_EXPERIMENT_KEY", "RANKZERO_RESUME",
)
"""They name the first run of a job; later ones are named by code."""

_counts: Dict[str, int] = {}
"""Runs that this process has begun, by base."""


class Where(NamedTuple):
    job: str
    base: str
    nth: int
    meeting: str
    parent: Optional[str]
    """Instance of the logger above us, whose rank we may share."""
    launch: Optional[str]
    """What started us, where it tells jobs apart that meet by the same id."""
    path: Optional[str]
    """Where the processes of the job on this node say what they have begun; None: there are no others."""
    alone: bool = False
    """Nothing says which run this rank of several belongs to."""
    again: bool = False
    """See job.JobRun."""
    came_before: bool = False
    """See job.came_before."""
    source: str = "owner"
    """What decided the meeting."""
    is_taken: bool = False
    """The process has no rank of its own, and a live process of its job already logs to its run key."""

    @property
    def is_first(self) -> bool:
        """The job's first run: flags and variables name it."""
        return self.meeting == self.job


def where_to(
    env: Mapping[str, str], facts: Facts, identity: Identity, named: str, owner: Optional[Owner],
    key: Optional[str] = None,
) -> Where:
    """`owner`: the logger above us, if we have a rank of our own. `key`: see `meeting_of_role`."""
    meeting = _meeting_of(env, facts, identity, owner, key)
    job = owner.job or owner.meeting if owner is not None and meeting.source == "owner" else meeting.meeting
    supervised = is_supervised(env)
    launch = env["RANKZERO_SUPERVISOR"] if supervised else launched_by(meeting, facts)
    base = meeting.meeting
    begun: List[JobRun] = []
    is_taken = False
    path = None if meeting.source == "alone" else job_runs_path(env, job)
    if path is not None:
        mine = JobRun(base, 0, "", identity.rank, identity.world_size, facts.pid, launch or "", named)
        mine = mine._replace(role=identity.role)
        if identity.source == SINGLE:
            # The first line decides whose name the run has, also when several begin at once.
            add_job_run(path, mine)
        begun = read_job_runs(path, launch or "")
        if not identity.pool:
            begun = [one for one in begun if one.role == identity.role]
        if identity.source == SINGLE:
            is_taken = any(proc_start(pid) for pid in holders_of_key(begun, named, facts.pid))
        if identity.source == SINGLE and not is_taken and is_own_program(begun, base, named):
            base = program_base(job, named)
    parent = owner.instance or None if owner is not None else None
    where = Where(job, base, 0, base, parent, launch, path, is_alone(meeting, identity))
    where = where._replace(source=meeting.source, is_taken=is_taken)
    if identity.pool:
        nth = newest_of(begun, base)
        return where._replace(nth=nth, meeting=later_meeting(base, nth))
    return _numbered(env, facts, identity, begun, where, base != meeting.meeting)


def _meeting_of(
    env: Mapping[str, str], facts: Facts, identity: Identity, owner: Optional[Owner], key: Optional[str]
) -> Meeting:
    """A rank that a logger started (Lightning, torch.multiprocessing.spawn) is one of its present run."""
    if owner is not None and owner.instance:
        if owner.world_size in (1, identity.world_size) or is_separate_from(owner, identity):
            return Meeting(owner.meeting, "owner")
    meeting = meeting_id(env, facts, identify(env, facts) if identity.pool else identity)
    if identity.pool or identity.role != DEFAULT_ROLE:
        return meeting_of_role(meeting, facts, identity, key)
    return meeting


def _numbered(
    env: Mapping[str, str], facts: Facts, identity: Identity, begun: List[JobRun], where: Where,
    is_program: bool,
) -> Where:
    nth = _counts.get(where.base)
    again = False
    if nth is None and is_program:
        nth = program_run(begun, where.base, identity.rank, facts.pid)
    elif nth is None:
        restarted = env.get("TORCHELASTIC_RESTART_COUNT", "0") != "0"
        nth, again = first_of(begun, where.base, identity.rank, facts.pid, restarted)
    meeting = later_meeting(where.base, nth)
    before = came_before(begun, meeting, identity.rank, facts.pid)
    return where._replace(nth=nth, meeting=meeting, again=again, came_before=before)


def program_of(env: Mapping[str, str], facts: Facts, owner: Owner, named: str) -> Where:
    """A program that a logger's process started, and that names an experiment of its own."""
    job = owner.job or owner.meeting
    base = program_base(job, named)
    launch = env["RANKZERO_SUPERVISOR"] if is_supervised(env) else None
    path = job_runs_path(env, job)
    nth = _counts.get(base)
    if nth is None:
        nth = program_run(read_job_runs(path, launch or ""), base, owner.rank, facts.pid)
    return Where(job, base, nth, later_meeting(base, nth), None, launch, path)


def begin(where: Where, identity: Identity, named: str) -> None:
    """The run is open: the next one of this process is another."""
    _counts[where.base] = where.nth + 1
    _tell(where, identity, named, None)


def end(where: Where, identity: Identity, named: str, exit: int) -> None:
    _tell(where, identity, named, exit)


def _tell(where: Where, identity: Identity, named: str, exit: Optional[int]) -> None:
    if where.path is None or (identity.pool and where.is_first):
        return
    add_job_run(where.path, JobRun(
        where.base, where.nth, where.meeting, identity.rank, identity.world_size, os.getpid(),
        where.launch or "", named, where.again, exit, identity.role,
    ))


def forget() -> None:
    """In a forked child: it has begun nothing yet."""
    _counts.clear()
