"""Which run this process begins: its claim, and the job's log. A port of lib/logger/selection/where.ts."""
import os
from typing import Any, Dict, List, Mapping, NamedTuple, Optional, Tuple

from .._base.messages import say_line
from .._base.process import Facts, host_name, is_running
from .claim import command_digests, start_of, step_of
from .command import RAY, command_words, spawner_pid
from .decision import UNANSWERED, UNDECIDED, await_decision, has_missed_launch, needs_decision
from .detect import DEFAULT_ROLE, SINGLE, Identity, Owner, identify, task_of
from .job import later_meeting, named_of, part_of, program_base, trial_base
from .job_runs import add_to_job_log, job_runs_path, read_job_log
from .peers import PEER_OF, node_claim_of, peer_meeting
from .placement import Placement, place
from .program import describe_program
from .rendezvous import Meeting, is_alone, launched_by, meeting_id, meeting_of_role
from .role import is_separate_from
from .supervisor_env import MARK, is_supervised

LABELS = {
    "project": ("RANKZERO_PROJECT", "COMET_PROJECT_NAME", "MLFLOW_EXPERIMENT_NAME"),
    "name": ("RANKZERO_NAME", "COMET_START_EXPERIMENT_NAME"),
    "key": ("RANKZERO_KEY", "COMET_EXPERIMENT_KEY"),
}
RESUMING = ("allow", "must")
OF_A_LAUNCH = ("meeting", "run", "owner")
"""Sources of a meeting whose job has further runs. After any other, a trial is a job of its own."""
REUSED = ("master", "parent", "key")
"""Sources of a meeting that an unrelated job may have had before."""


class Caller(NamedTuple):
    """This process, and what its init() was given."""

    env: Mapping[str, str]
    facts: Facts
    identity: Identity
    named: str
    config: str
    kind: str
    given: Mapping[str, Any]
    """`key`, `resume`, and `config` as plain JSON."""


class Where(NamedTuple):
    """See `Where` in lib/logger/selection/where.ts."""

    job: str
    home: str
    base: str
    meeting: str
    launch: Optional[str]
    scope: str
    path: Optional[str]
    config: str
    nth: int = 0
    parent: Optional[str] = None
    alone: bool = False
    source: str = "owner"
    claim: str = ""
    verdict: str = "joins"
    is_local: bool = False
    is_side: bool = False
    follows_training: bool = False
    labels: Optional[str] = None
    is_restart: bool = False
    launch_id: str = ""
    earlier: str = ""
    root: str = ""

    @property
    def is_first(self) -> bool:
        """The job's first run: flags and variables name it."""
        return self.meeting == self.job

    def with_meeting(self) -> "Where":
        base = self.root or self.job if self.base == self.job and self.nth > 0 else self.base
        return self._replace(meeting=later_meeting(base, self.nth))


_next: Dict[str, Where] = {}
"""The next run of this process, by `home`. Only its first one needs a decision."""
_ended: List[Tuple[str, Dict[str, Any]]] = []
"""The log and last line of this process, if that ends a run without an error."""


def where_to(me: Caller, owner: Optional[Owner], key: Optional[str] = None) -> Where:
    """`owner`: the logger above us, if we have a rank of our own. `key`: see `meeting_of_role`."""
    meeting = _meeting_of(me, owner, key)
    job = owner.job if owner is not None and meeting.source == "owner" else meeting.meeting
    where = _in_job(me, job, meeting.meeting)._replace(
        parent=owner.instance if owner is not None else None,
        alone=is_alone(meeting, me.identity), source=meeting.source,
    )
    if where.launch is None:
        launch = launched_by(meeting, me.facts)
        where = where._replace(launch=launch, scope=launch or where.scope)
    if meeting.source == "alone":
        where = where._replace(path=None)
    if task_of(me.identity) > 0:
        home = trial_base(job, "task %d" % task_of(me.identity))
        where = _apart(me, where, home)._replace(home=home, is_side=True)
    return _placed(me, where)


def program_of(me: Caller, owner: Owner) -> Where:
    """A program that a logger's process started, and that names an experiment of its own."""
    job = owner.job
    return _placed(me, _in_job(me, job, program_base(job, me.named))._replace(is_side=True))


def trial_of(me: Caller, owner: Owner) -> Where:
    """A child or thread of a logger that runs a trial."""
    job, facts = owner.job, me.facts
    home = trial_base(job, "%s %d %d %d" % (facts.boot_id, facts.pidns, facts.pid, facts.proc_start))
    where = _next.get(home) or _in_job(me, job, home)
    return where._replace(config=me.config, is_side=True, is_local=True)


def guest_of(me: Caller, owner: Optional[Owner]) -> Where:
    """A process that adds to an existing run, outside the sequence of its job's runs."""
    job = owner.job if owner else meeting_id(me.env, me.facts, me.identity).meeting
    return _in_job(me, job, trial_base(job, os.urandom(8).hex()))._replace(is_side=True, is_local=True)


def without_labels(env: Mapping[str, str]) -> Dict[str, str]:
    """The labels of a guest's job do not describe the run that it adds to."""
    labels = {name for names in LABELS.values() for name in names} | {"COMET_START_EXPERIMENT_TAGS"}
    labels.update("RANKZERO_" + name for name in ("TAGS", "GROUP", "NOTES", "RESUME"))
    return {name: value for name, value in env.items() if name not in labels}


def _meeting_of(me: Caller, owner: Optional[Owner], key: Optional[str]) -> Meeting:
    """A rank that a logger started (Lightning, torch.multiprocessing.spawn) is one of its present run."""
    env, facts, identity = me.env, me.facts, me.identity
    if owner and (owner.world_size in (1, identity.world_size) or is_separate_from(owner, identity)):
        return Meeting(owner.job if owner.meeting == peer_meeting(owner.job) else owner.meeting, "owner")
    meeting = meeting_id(env, facts, identify(env, facts) if identity.pool else identity)
    if identity.pool or identity.role != DEFAULT_ROLE:
        return meeting_of_role(meeting, facts, identity, key)
    return meeting


def _in_job(me: Caller, job: str, home: str) -> Where:
    launch = me.env[MARK] if is_supervised(me.env) else None
    scope, path = me.env.get(MARK, ""), job_runs_path(me.env, job)
    return Where(job, home, home, home, launch, scope, path, me.config, root=me.env.get(PEER_OF, ""))


def _apart(me: Caller, where: Where, base: str) -> Where:
    where = where._replace(base=base, meeting=base, parent=None)
    if where.source in OF_A_LAUNCH or me.identity.world_size > 1:
        return where
    return where._replace(job=base, path=job_runs_path(me.env, base))


def _placed(me: Caller, where: Where) -> Where:
    known = None if me.identity.pool else _next.get(where.home)
    if known is not None:
        key = part_of(me.named, "key")
        ended = (line["meeting"] for _, line in _ended if key and part_of(line["named"], "key") == key)
        earlier = next(ended, known.earlier)
        return known._replace(config=me.config, earlier=earlier, root=where.root).with_meeting()
    if where.path is None:
        return where
    claim = _claim_of(me, where)
    found = _decide(me.env, where.path, claim)
    is_pool = me.identity.pool or found.verdict == "key"
    if found.base != where.home:
        where = _apart(me, where, found.base)._replace(labels=found.labels)
    where = where._replace(
        nth=found.nth, claim=claim["claim"],
        verdict=found.verdict, follows_training=found.follows_training, is_restart=found.is_restart,
        launch_id=found.launch_id, earlier=found.earlier,
        is_local=claim["nodes"] == 1 and not is_pool and (where.is_side or found.base != where.home),
    ).with_meeting()
    if not is_pool:
        _next[where.home] = where
    return where


def _claim_of(me: Caller, where: Where) -> Dict[str, Any]:
    env, facts, identity = me.env, me.facts, me.identity
    start = start_of(env, facts, identity, is_supervised(env))
    is_unsure = where.source in REUSED or (start["nodes"] != 1 and where.source not in OF_A_LAUNCH)
    words = command_words(identity.world_size)
    is_main = identity.role == DEFAULT_ROLE and not (identity.pool or where.is_side or where.parent)
    return {
        **start, "claim": os.urandom(8).hex(), "home": where.home, "under": where.parent or "",
        "role": "" if identity.role == DEFAULT_ROLE else identity.role,
        "rank": identity.rank, "world": identity.world_size,
        "kind": "pool" if identity.pool else "side" if where.is_side else me.kind,
        "plain": identity.source == SINGLE and not where.is_side,
        "pinned": identity.world_size > 1 and is_unsure, "spawner": spawner_pid(),
        "command": command_digests(words), "program": describe_program(words, me.given["config"]),
        "resumes": _resumes_of(me, where), "managed": words[:1] == [RAY],
        "named": me.named, "labels": _labels_of(env), "config": me.config,
        "launch": where.scope, "pid": facts.pid, "start": facts.proc_start, "thread": 0,
        "root": where.root if where.is_first else "",
        "undeclared": bool((node_claim_of(env, facts, identity, lambda _: False) or {}).get("host")),
        "step": step_of(env, identity, start) if is_main else "",
    }


def _resumes_of(me: Caller, where: Where) -> str:
    env, key, mode = me.env, me.given["key"], me.given["resume"]
    if mode in RESUMING and key is not None:
        return "first" if key == env.get("RANKZERO_RUN") and where.is_first else "key"
    is_resumed = env.get("RANKZERO_RESUME") in RESUMING or env.get("RANKZERO_RESUMES") == where.job
    return "job" if is_resumed or mode in RESUMING else ""


def _decide(env: Mapping[str, str], path: str, claim: Dict[str, Any]) -> Placement:
    events = read_job_log(path, claim["launch"])
    mine = {**claim, "exited": _newly_exited(events)}
    # A pool may have thousands of members, and none decides anything.
    if claim["kind"] != "pool":
        add_to_job_log(path, mine)
        events = read_job_log(path, claim["launch"])
    is_logged = any(event.get("claim") == claim["claim"] for event in events)
    alone = place(events if is_logged else [*events, mine])[claim["claim"]]
    if not is_logged or alone.verdict == "key":
        return alone
    is_shared = needs_decision(env, claim["step"], alone.launch_id, events)
    if not is_shared and not has_missed_launch(path, claim, events):
        return alone
    if not await_decision(env, path, claim, alone.launch_id) and claim["step"] != "0":
        say_line(claim["rank"], UNDECIDED if claim["step"] else UNANSWERED)
    return place(read_job_log(path, claim["launch"])).get(claim["claim"], alone)


def _newly_exited(events: List[Dict[str, Any]]) -> List[str]:
    claims = [event for event in events if "home" in event]
    known = {gone for one in claims for gone in one["exited"]} | {one.claim for one in _next.values()}
    # Any other claim with this PID is of a program that exec has replaced.
    return [
        one["claim"] for one in claims
        if one["claim"] not in known
        and (one["pid"] == os.getpid() or not is_running(one["pid"], one["start"]))
    ]


def _labels_of(env: Mapping[str, str]) -> str:
    return named_of({part: next(filter(None, map(env.get, names)), None) for part, names in LABELS.items()})


def environment_of(where: Where, env: Mapping[str, str], identity: Identity) -> Dict[str, str]:
    """`env` without what holds only for the job's first run."""
    own, labels = dict(env), _labels_of(env)
    for part, more in () if where.is_first else (("name", ()), ("key", ("RANKZERO_RESUME",))):
        if part_of(labels, part) in (None, part_of(where.labels or labels, part)):
            for name in (*LABELS[part], *more):
                own.pop(name, None)
    if where.is_local:
        own.pop("RANKZERO_HEAD", None)
    elif where.base != where.home and where.launch is None and identity.rank == identity.local_rank:
        # The supervisor's node may have no rank, and would then never hear of this run.
        own.update({"RANKZERO_HEAD": host_name()} if "RANKZERO_HEAD" in own else {})
    return own


def tell_run(where: Where, identity: Identity, named: str, run: Optional[str], exit: Optional[int]) -> None:
    """The run is open, so the next one of this process is another; or it has ended with `exit`."""
    if exit is None and not identity.pool:
        _next[where.home] = where._replace(
            nth=where.nth + 1, meeting=later_meeting(where.base, where.nth + 1), verdict="joins",
            follows_training=False, labels=None, earlier="",
        )
    if where.path is not None and not (identity.pool and where.is_first):
        line = {
            "claim": where.claim, "base": where.base, "nth": where.nth, "meeting": where.meeting,
            "rank": identity.rank, "world": identity.world_size, "pid": os.getpid(), "launch": where.scope,
            "runId": run, "named": named, "exit": exit, "local": where.is_local,
            "guest": not where.is_local and where.root not in ("", where.job),
        }
        add_to_job_log(where.path, line)
        _ended[:] = [(where.path, line)] if exit == 0 else []


def tell_failed() -> None:
    """The process exits with an error. If it has ended its run well, its command may still be retried."""
    for path, line in _ended:
        add_to_job_log(path, {**line, "failed": True})


def tell_trained(where: Where) -> None:
    """A framework integration has begun to train in the run, so that of a later launch needs another."""
    if where.path is not None and where.nth == 0:
        add_to_job_log(where.path, {"trained": where.base, "launch": where.scope})


def forget() -> None:
    """In a forked child: it has begun nothing yet."""
    _next.clear()
    _ended.clear()
