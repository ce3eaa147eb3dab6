"""Opens a run of this process: its journal, who looks after the agent, its first record."""
import json
import os
import sys
from importlib import import_module
from typing import Any, Callable, Dict, List, Mapping, NamedTuple, Optional

from .._base.find_command import cli_of, other_version
from .._base.format import json_bytes
from .._base.limits import (
    AGENT_PATIENCE_MS, BEAT_STALE_MS, CHILD_RING_BYTES, EXIT_TIMEOUT_MS, OVERFLOW_CAP_BYTES, RECORD_BYTES_MAX,
    RING_BYTES, STEP_MAX, TAGS_MAX,
)
from .._base.process import Facts, pid_namespace
from .._base.settings import Settings, read_settings
from .._base.texts import as_utf8
from .._base.values import plain
from .._journal.deferred import open_journal
from .._journal.files import JournalOptions
from .._journal.writer import now_ms
from .._media.assets import is_facts
from .._rank import pool_workers, select_run
from .._rank.detect import DEFAULT_ROLE, Identity, Owner, format_owner
from .._rank.launchers import POD_SOURCES
from .._rank.owner import leave_mark
from .._rank.peers import peer_meeting
from .._rank.rendezvous import elastic_launch_of, head_candidates
from .._rank.select_run import Where
from .._rank.supervisor_env import is_supervised
from ..errors import RankzeroError
from . import diagnosis, ended_runs, exit_hooks, output
from .agent import AgentKeeper, KeeperOptions
from .attach import Attached
from .forking import inherited_optimizer_steps
from .lifecycle import RunFacts
from .opened_runs import add_opened_run
from .own_id import choose_run_id, is_own_run
from .provenance import runtime
from .refusals import TOLD_MAX, placeholder_warning
from .run_state import KEY, Place, States, parse
from .worker_run import WorkerRun

Say = Callable[[str], None]

CONFIG_BYTES_MAX = RECORD_BYTES_MAX // 2
TOO_LARGE = "[too large]"


class Who(NamedTuple):
    """This process, as it was found at init()."""

    env: Dict[str, str]
    facts: Facts
    identity: Identity
    node: str
    named: str
    """See job.named_of."""
    say: Say


def _position(env: Mapping[str, str], identity: Identity, place: Where) -> dict[str, Any]:
    """The fields of a journal's origin that say where the process is in its job."""
    elastic = elastic_launch_of(env, identity)
    return {
        "rank": identity.rank, "worldSize": identity.world_size, "localRank": identity.local_rank,
        "localWorldSize": identity.local_world_size, **_traces(env, place),
        **_membership(identity.role, identity.pool), **identity.mesh,
        **head_candidates(env, identity.world_size, identity.local_world_size),
        **({} if elastic is None else {"elastic": elastic}),
    }


def open_worker(
    who: Who, place: Where, settings: Settings, options: Mapping[str, Any], request: Mapping[str, Any],
    found: Attached, on_end: Callable[[], None],
) -> WorkerRun:
    env, facts, identity, node, named, say = who
    run = found.run or (env.get("RANKZERO_RUN") or None if place.is_first else None)
    is_own = run is None and options["purpose"].reads_id and is_own_run(identity, place, settings, request)
    run = choose_run_id() if is_own else run
    meeting = peer_meeting(place.job) if place.is_first and place.root else place.meeting
    is_pod = identity.launcher in POD_SOURCES and not place.root
    cli = _find_cli(env, say)
    if identity.rank == 0 and (stranger := other_version(cli)) is not None:
        say(stranger)
    origin = {
        **_origin(who, settings.dir, cli), "meeting": meeting, "run": run, **_position(env, identity, place),
        **({"pod": True} if is_pod else {}),
        **({"follows": found.continuation["follows"]} if "follows" in found.continuation else {}),
    }
    local_world = identity.local_world_size or identity.world_size
    # Short runs follow each other faster than they are delivered, and would fill the shared memory.
    ring = CHILD_RING_BYTES if is_own and ended_runs.has_backlog() else RING_BYTES
    journal = open_journal(JournalOptions(origin, env, settings.overflow_cap, local_world, ring, say))
    owner = Owner(
        facts.pid, identity.rank, identity.world_size, identity.local_rank, meeting,
        journal.instance, place.job, named, settings.dir, identity.role, identity.pool, found.last_step,
        place.config, _key_of(env, place, settings, found),
    )
    # Programs that this process starts belong to its active run.
    is_separate = bool(options.get("is_separate"))
    before = None if is_separate else leave_mark(format_owner(owner))
    select_run.tell_run(place, identity, named, found.run, None)
    add_opened_run(settings.dir, found.run)
    supervised = is_supervised(env)
    if not supervised:
        # The run's thread needs it at once. A fork during an import there would leave the child half of it.
        import_module("subprocess")
    keeper = AgentKeeper(journal, KeeperOptions(
        cli, place.job, run if meeting == place.job else None, settings.dir, env,
        now_ms() + (BEAT_STALE_MS if supervised else _agent_patience_ms(identity, place)), say,
        lambda: supervised and is_supervised(env), _announces(identity, place, env),
    ))

    def leave(exit: int) -> None:
        _release(opened, on_end)
        select_run.tell_run(place, identity, named, found.run, exit)

    body = {**_open_body(identity, settings, options["config"], say), **request, **found.labels}
    body.update(runtime(env))
    opened = WorkerRun(RunFacts(
        identity.rank, identity.world_size, identity.local_rank, node, settings.dir, run, body,
        _described(settings, options["tags"], say), settings.exit_timeout_ms, is_pod,
        lambda: supervised and is_supervised(env), leave,
    ), journal, keeper)
    opened.role, opened.key, opened._where, opened._has_own_id = identity.role, owner.key, place, is_own
    if meeting == env.get("RANKZERO_MEETING"):
        # The --name of `rankzero run` overrides the script's.
        opened._display_name = env.get("RANKZERO_RUN_NAME") or opened._display_name
    _continue(opened, found.resumed, found.last_step, request.get("forkStep"))
    _continue_states(opened, meeting if meeting == place.meeting else place.root, request, found)
    opened._dimensions = [name for name, _ in identity.mesh.get("mesh", ())]
    if is_separate:
        opened._separate = owner
    else:
        opened._mark_above, opened._mark = before, owner
        pool_workers.tell(owner)
        _follow_training(opened, origin, env, options["purpose"].is_lazy)
    capture = options["capture"]
    opened._lifecycle.start(bool(capture), capture is None and not is_separate and output.is_automatic(env))
    exit_hooks.watch(opened)
    return opened


def _key_of(env: Mapping[str, str], place: Where, settings: Settings, found: Attached) -> Optional[str]:
    """The --key of `rankzero run` overrides the script's."""
    flag = env.get("RANKZERO_RUN_KEY") if place.is_first else None
    return flag or found.labels.get("key") or settings.key or found.stored_key


def _follow_training(run: WorkerRun, origin: Mapping[str, Any], env: Dict[str, str], is_lazy: bool) -> None:
    diagnosis.join(run, origin, env)
    diagnosis.join_clock(1 if origin.get("pool") else run.world_size, env, is_lazy)
    if "elastic" in origin:
        import_module(".horovod_elastic", __package__).follow(run)


def _announces(identity: Identity, place: Where, env: Mapping[str, str]) -> bool:
    is_wrapped = bool(env.get("RANKZERO_MEETING") or env.get("RANKZERO_RUN"))
    return identity.rank == 0 and place.parent is None and not (identity.pool or is_wrapped)


def _agent_patience_ms(identity: Identity, place: Where) -> int:
    # The supervisor starts one itself; else local rank 0 does, the others only if it does not come to log.
    # The agent that served our last run finds this one by itself.
    has_parent = place.parent is not None and (identity.pool or identity.role != DEFAULT_ROLE)
    return AGENT_PATIENCE_MS if identity.local_rank > 0 or place.nth > 0 or has_parent else 0


def _release(run: WorkerRun, on_end: Callable[[], None]) -> None:
    if run._successor is not None:
        run._successor.end()
    if run._separate is None:
        on_end()
        leave_mark(run._mark_above)
    exit_hooks.forget_ended()


def open_child(
    who: Who, owner: Owner, options: Mapping[str, Any], more: Optional[Mapping[str, Any]] = None
) -> WorkerRun:
    """A further journal of the parent's run, for the parent's rank. Nobody waits for it at the exit.

    `more` has further fields of its origin.
    """
    env, _, identity, node, _, say = who
    cli = _find_cli(env, say)
    directory = owner.dir
    if options.get("dir") and read_settings({"dir": options["dir"]}, {}, lambda line: None).dir != directory:
        say("init(dir=) is ignored, because this process logs to its parent's run in %s. "
            "Pass another name for a separate run." % directory)
    job = owner.job
    origin = {
        **_origin(who, directory, cli), "meeting": owner.meeting, "run": None, "rank": owner.rank,
        "worldSize": owner.world_size, "localRank": owner.local_rank,
        # A pool has no fixed ranks to share, so the child of a pool process is one more member.
        **_membership(owner.role, owner.pool), **({} if owner.pool else {"shared": True}),
        **({"job": job} if job != owner.meeting else {}),
        "parent": owner.instance, **(more or {}),
        **({"launch": env["RANKZERO_SUPERVISOR"]} if is_supervised(env) else {}),
    }
    journal = open_journal(JournalOptions(origin, env, OVERFLOW_CAP_BYTES, 1, CHILD_RING_BYTES, say))
    keeper = AgentKeeper(journal, KeeperOptions(
        cli, job, None, directory, env, now_ms() + BEAT_STALE_MS, say, lambda: True,
    ))
    body: Dict[str, Any] = {"source": "child"}
    # Data loader workers repeat their parent's init(), which has warned already.
    config = _config_of(options.get("config"), lambda line: None)
    if config:
        body["config"] = config
    tags = _tags_of(options.get("tags"), say)
    opened = WorkerRun(RunFacts(
        owner.rank, owner.world_size, owner.local_rank, node, directory, None, body,
        {"tags": tags} if tags else {}, EXIT_TIMEOUT_MS, False, lambda: True,
        lambda exit: exit_hooks.forget_ended(),
    ), journal, keeper)
    opened.role, opened.key = owner.role, owner.key
    _continue(opened, owner.last_step is not None, owner.last_step, None)
    opened._states = States(Place(
        journal.instance, owner.meeting, owner.role, owner.rank, owner.world_size, directory
    ))
    opened._lifecycle.start(capture=False)
    exit_hooks.watch(opened)
    return opened


def _continue(run: WorkerRun, resumed: bool, last_step: Optional[int], fork_step: Optional[int]) -> None:
    """Calls without a step go on after the stored ones."""
    run.resumed, run.last_step = resumed, last_step
    first = fork_step if last_step is None else min(last_step + 1, STEP_MAX)
    if first is not None:
        run._step = run._first_step = first
        run._is_continued = True


def _continue_states(run: WorkerRun, meeting: str, request: Mapping[str, Any], found: Attached) -> None:
    """Tells the run which states are its own, and where its automatic metrics continue."""
    is_fork = "forkFrom" in request and not found.resumed
    jobs = found.continuation.get("jobs", {})
    parent, at = (request["forkFrom"], request.get("forkState")) if is_fork else (None, None)
    run._states = States(Place(
        run._journal.instance, meeting, run.role, run.rank, run.world_size, run._dir, jobs, parent, at
    ))
    start = parse({KEY: at})
    if start is not None and run._states.needs_ledger(start):
        run._unplaced = start
    run._optimizer_steps = found.continuation.get("optimizerSteps")
    if is_fork:
        run._parent_dir = request["forkFrom"]
        run._optimizer_steps = inherited_optimizer_steps(request, run.role)


def _origin(who: Who, directory: str, cli: Optional[List[str]]) -> Dict[str, Any]:
    """What is told of any process."""
    facts = who.facts
    return {
        "instance": os.urandom(16).hex(), "role": "worker", "node": who.node, "bootId": facts.boot_id,
        "pidns": pid_namespace(), "pid": facts.pid, "procStart": facts.proc_start, "startedAt": now_ms(),
        "dir": directory, "cli": json.dumps([as_utf8(part) for part in cli]) if cli is not None else "",
        "rewindRules": 4,
        "propagatesNonfinite": True,
        "mergeRules": 2,
    }


def _membership(role: str, pool: bool) -> Dict[str, Any]:
    return {**({} if role == DEFAULT_ROLE else {"jobRole": role}), **({"pool": True} if pool else {})}


def _traces(env: Mapping[str, str], place: Where) -> Dict[str, Any]:
    """Whose process it was, and what may tell of it when it is gone."""
    process = sys.modules.get("multiprocessing.process")
    traces = {
        "job": None if place.is_first and not place.root else place.job, "parent": place.parent,
        "launch": place.launch, "errorFile": env.get("TORCHELASTIC_ERROR_FILE"),
        "terminable": process is not None and "PoolWorker" in process.current_process().name,
    }
    # An empty list of GPUs differs from none, which means all.
    gpus = {"gpus": env["CUDA_VISIBLE_DEVICES"]} if "CUDA_VISIBLE_DEVICES" in env else {}
    return {**{name: value for name, value in traces.items() if value}, **gpus}


def _find_cli(env: Dict[str, str], say: Say) -> Optional[List[str]]:
    try:
        return cli_of(env)
    except RankzeroError as error:
        if error.code != "USAGE":
            say("%s. %s" % (error.message, error.remedy))
            return None
        say("%s; ignored. %s" % (error.message, error.remedy))
        ignored = ("RANKZERO_CLI", "RANKZERO_NODE")
        return _find_cli({name: value for name, value in env.items() if name not in ignored}, say)


def _open_body(identity: Identity, settings: Settings, config: Any, say: Say) -> Dict[str, Any]:
    body: Dict[str, Any] = {"source": identity.source}
    named = (("project", settings.project), ("name", settings.name), ("key", settings.key))
    body.update((name, value) for name, value in named if value is not None)
    copy = _config_of(config, say)
    return body if copy is None else {**body, "config": copy}


def _config_of(config: Any, say: Say) -> Optional[Dict[str, Any]]:
    """The config as JSON that fits into the first record; None if there is none."""
    if config is None:
        return None
    reasons: List[str] = []
    copy = plain(config, reasons.append)
    if not isinstance(copy, dict):
        say("init(config=) is not a readable dict, so the config is not logged. Pass a dict.")
        return None
    excess = len(json_bytes(copy)) - CONFIG_BYTES_MAX
    if excess > 0:
        sizes = {name: len(json_bytes(each)) for name, each in copy.items()}
        for name in sorted(sizes, key=sizes.__getitem__, reverse=True):
            saved = sizes[name] - len(json_bytes(TOO_LARGE))
            if excess > 0 and saved > 0:
                copy[name] = TOO_LARGE
                excess -= saved
                reasons.append("'%s' exceeds the config size limit of %d bytes" % (name, CONFIG_BYTES_MAX))
    if excess > 0:
        say("init(config=) is larger than %d bytes, so the config is not logged. "
            "Log it in parts with run.params()."
            % CONFIG_BYTES_MAX)
        return None
    for why in list(dict.fromkeys(reasons))[:TOLD_MAX]:
        say(placeholder_warning("init(config=)", why))
    return copy


def _described(settings: Settings, tags: Any, say: Say) -> Dict[str, Any]:
    """Group, notes and tags, as far as there are any."""
    all_tags = list(dict.fromkeys([*settings.tags, *_tags_of(tags, say)]))
    body = {"group": settings.group, "notes": settings.notes, "tags": all_tags}
    return {name: value for name, value in body.items() if value}


def _tags_of(given: Any, say: Say) -> List[str]:
    tags = plain([] if given is None else [given] if isinstance(given, str) else given)
    if isinstance(tags, list) and is_facts({"tags": tags}) and len(json_bytes(tags)) <= RECORD_BYTES_MAX // 2:
        return tags
    say("init(tags=) is not a list of at most %d strings, so the tags are ignored. Pass a list of str."
        % TAGS_MAX)
    return []
