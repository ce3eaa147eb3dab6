"""Which run this process begins, and with what it tells the others of its node (job.py has the rules)."""
import os
import sys
from typing import Dict, List, Mapping, NamedTuple, Optional

from .._base.process import Facts, is_running, proc_start
from .detect import DEFAULT_ROLE, SINGLE, Identity, Owner, identify, task_of
from .job import (
    JobRun, came_before, first_of, holders_of, holders_of_key, is_next_trial, is_own_program, later_meeting,
    newest_of, program_base, program_run, trial_base,
)
from .job_runs import job_runs_path, read_job_runs, add_job_run
from .rendezvous import Meeting, is_alone, launched_by, meeting_id, meeting_of_role
from .role import is_separate_from
from .supervisor_env import is_supervised

OF_FIRST_RUN = (
    "RANKZERO_NAME", "COMET_START_EXPERIMENT_NAME", "RANKZERO_KEY", "COMET_EXPERIMENT_KEY", "RANKZERO_RESUME",
)
"""They name the first run of a job; later ones are named by code."""
OF_A_LAUNCH = ("meeting", "run", "owner")
"""Sources of a meeting whose job has further runs. After any other, a trial is a job of its own."""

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
    config: str = ""
    """See job.JobRun."""
    is_trial: bool = False
    """The run is of this process alone, although it belongs to a job."""

    @property
    def is_first(self) -> bool:
        """The job's first run: flags and variables name it."""
        return self.meeting == self.job


def where_to(
    env: Mapping[str, str], facts: Facts, identity: Identity, named: str, owner: Optional[Owner],
    key: Optional[str] = None, config: str = "",
) -> Where:
    """`owner`: the logger above us, if we have a rank of our own. `key`: see `meeting_of_role`."""
    meeting = _meeting_of(env, facts, identity, owner, key)
    job = owner.job or owner.meeting if owner is not None and meeting.source == "owner" else meeting.meeting
    launch = env["RANKZERO_SUPERVISOR"] if is_supervised(env) else launched_by(meeting, facts)
    parent = owner.instance or None if owner is not None else None
    path = None if meeting.source == "alone" else job_runs_path(env, job)
    where = Where(job, meeting.meeting, 0, meeting.meeting, parent, launch, path, is_alone(meeting, identity))
    where = where._replace(source=meeting.source, config=config)
    if task_of(identity) > 0:
        where = _apart(env, where, "task %d" % task_of(identity))
    if identity.pool:
        nth = newest_of(read_job_runs(path, launch or "") if path else [], where.base)
        return where._replace(nth=nth, meeting=later_meeting(where.base, nth))
    _claim(where, identity, named)
    if identity.source == SINGLE and where.path is not None:
        # The first line decides whose name the run has, also when several begin at once.
        begun = _begun(where, identity)
        if any(proc_start(pid) for pid in holders_of_key(begun, named, facts.pid)):
            return where._replace(is_taken=True)
        if is_own_program(begun, where.base, named):
            return _as_program(env, facts, identity, named, where)
    return _numbered(env, facts, identity, named, where, False)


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


def _as_program(env: Mapping[str, str], facts: Facts, identity: Identity, named: str, where: Where) -> Where:
    where = where._replace(base=program_base(where.job, named))
    _claim(where, identity, named)
    return _numbered(env, facts, identity, named, where, True)


def _numbered(
    env: Mapping[str, str], facts: Facts, identity: Identity, named: str, where: Where, is_program: bool
) -> Where:
    mine = _line(where, identity, named)
    restarted = env.get("TORCHELASTIC_RESTART_COUNT", "0") != "0"
    begun = _begun(where, identity)
    holders = holders_of(begun, where.base, facts.pid) if _is_solo(identity) else []
    if _is_held(holders, mine, restarted or is_program):
        return _next_of(_apart(env, where, _name_of(facts)))
    nth = _counts.get(where.base)
    again = False
    if nth is None and is_program:
        nth = program_run(begun, where.base, identity.rank, facts.pid)
    elif nth is None:
        nth, again = first_of(begun, where.base, identity.rank, facts.pid, restarted)
    meeting = later_meeting(where.base, nth)
    before = came_before(begun, meeting, mine, restarted)
    return where._replace(nth=nth, meeting=meeting, again=again, came_before=before)


def _is_held(holders: List[JobRun], mine: JobRun, may_follow: bool) -> bool:
    """Whether this process must leave the base to others. `may_follow`: one that has exited is no reason."""
    if not holders or mine.base in _counts:
        return False
    if any(is_running(one.pid) for one in holders):
        return True
    if may_follow or mine.role != DEFAULT_ROLE:
        return False
    process = sys.modules.get("multiprocessing.process")
    is_worker = process is not None and process.parent_process() is not None
    return is_worker or bool(_counts) or is_next_trial(holders[-1], mine)


def _is_solo(identity: Identity) -> bool:
    return identity.world_size == 1 and not identity.pool


def _claim(where: Where, identity: Identity, named: str) -> None:
    """Call it once per base: after a second claim, two processes could each find the other one ahead."""
    if where.path is not None and _is_solo(identity):
        add_job_run(where.path, _line(where, identity, named)._replace(meeting=""))


def _begun(where: Where, identity: Identity) -> List[JobRun]:
    lines = [] if where.path is None else read_job_runs(where.path, where.launch or "")
    return [one for one in lines if one.role == identity.role]


def _apart(env: Mapping[str, str], where: Where, who: str) -> Where:
    base = trial_base(where.job, who)
    where = where._replace(base=base, meeting=base, parent=None, is_trial=True)
    if where.source in OF_A_LAUNCH:
        return where
    return where._replace(job=base, path=job_runs_path(env, base))


def _name_of(facts: Facts) -> str:
    return "%s %d %d %d" % (facts.boot_id, facts.pidns, facts.pid, facts.proc_start)


def _next_of(where: Where) -> Where:
    nth = _counts.get(where.base, 0)
    return where._replace(nth=nth, meeting=later_meeting(where.base, nth))


def _below(env: Mapping[str, str], owner: Owner, config: str) -> Where:
    job = owner.job or owner.meeting
    launch = env["RANKZERO_SUPERVISOR"] if is_supervised(env) else None
    return Where(job, job, 0, job, None, launch, job_runs_path(env, job), config=config)


def program_of(
    env: Mapping[str, str], facts: Facts, identity: Identity, owner: Owner, named: str, config: str
) -> Where:
    """A program that a logger's process started, and that names an experiment of its own."""
    return _as_program(env, facts, identity, named, _below(env, owner, config))


def trial_of(env: Mapping[str, str], facts: Facts, owner: Owner, config: str) -> Where:
    """A child or thread of a logger that runs a trial."""
    return _next_of(_apart(env, _below(env, owner, config), _name_of(facts)))


def begin(where: Where, identity: Identity, named: str) -> None:
    """The run is open: the next one of this process is another."""
    _counts[where.base] = where.nth + 1
    _tell(where, identity, named, None)


def end(where: Where, identity: Identity, named: str, exit: int) -> None:
    _tell(where, identity, named, exit)


def _tell(where: Where, identity: Identity, named: str, exit: Optional[int]) -> None:
    if where.path is not None and not (identity.pool and where.is_first):
        add_job_run(where.path, _line(where, identity, named)._replace(exit=exit))


def _line(where: Where, identity: Identity, named: str) -> JobRun:
    return JobRun(
        where.base, where.nth, where.meeting, identity.rank, identity.world_size, os.getpid(),
        where.launch or "", named, where.again, None, identity.role, where.config,
    )


def forget() -> None:
    """In a forked child: it has begun nothing yet."""
    _counts.clear()
