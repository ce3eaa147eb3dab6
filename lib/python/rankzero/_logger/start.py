"""init(): who am I, and which run is this? A process has one active run at a time.

After `end()`, init() begins the next run (job.py). A child that inherited its parent's rank logs into its
parent's run (child.py), unless it names another experiment or runs a trial (trials.py). So does a thread.
"""
import copyreg
import json
import os
import re
import sys
import threading
from typing import Any, Callable, Dict, Mapping, Optional, Sequence, TypeGuard, Union

from .._base import active_run
from .._base.messages import say_line
from .._base.process import host_name, pin_host_name, read_facts
from .._base.settings import is_disabled, read_settings
from .._base.texts import as_utf8
from .._base.values import plain
from .._journal import forks
from .._rank import pool_workers, select_run
from .._rank.detect import (
    ARGUMENT, DEFAULT_ROLE, SINGLE, TOO_LARGE, Explicit, Identity, Owner, identify, is_owned_tuple,
    parse_owner, unexplained_conflicts,
)
from .._rank.job import named_of, names_another, names_another_key
from .._rank.launchers import NO_PALS_SIZE, TORCH_ENV
from .._rank.owner import VARIABLE as OWNER_VARIABLE
from .._rank.owner import leave_mark, with_mark
from .._rank.peers import with_head
from .._rank.process_group import ask_initialised, with_store_address
from .._rank.rendezvous import meeting_id
from .._rank.role import is_pool, is_separate_from, role_of
from .._rank.supervisor_env import is_supervised, with_supervisor_above
from ..types import Run, SilentRun
from . import exit_hooks, late_arguments, purpose, trials
from .agent import NATIVE_VARIABLES
from ..errors import RankzeroError
from .arguments import explaining_wandb_arguments
from .attach import Request, is_restarted
from .forking import find_parent, fork_request
from .child import ChildRun
from .config import Config
from .disabled_run import DisabledRun
from .launch_key import attach_with_launch
from .opening import Say, Who, open_child, open_worker
from .placement_notes import placement_note
from .resuming import resume_request
from .stages import Stage
from .status_file import read_status
from .worker_run import AUTOMATIC, WorkerRun

OF_A_RUN = ("RANKZERO_RUN", "RANKZERO_MEETING", "RANKZERO_SUPERVISOR", "RANKZERO_HEAD")
"""What a supervisor tells its children of its run: void together."""
NAMED = ("project", "name", "key", "group", "notes", "dir")
"""What init() may be given, and the launch may say otherwise."""

_has_superseded = False
_opening = threading.RLock()


@explaining_wandb_arguments
def init(
    project: Optional[str] = None,
    name: Optional[str] = None,
    config: Any = None,
    key: Optional[str] = None,
    rank: Union[int, str, None] = None,
    world_size: Optional[int] = None,
    local_rank: Optional[int] = None,
    capture: Optional[bool] = None,
    tags: Optional[Sequence[str]] = None,
    group: Optional[str] = None,
    notes: Optional[str] = None,
    role: Optional[str] = None,
    resume: Optional[str] = None,
    fork_from: Union[str, Mapping[str, str], None] = None,
    fork_step: Optional[int] = None,
    mesh: Any = None,
    mode: Optional[str] = None,
    dir: Union[str, "os.PathLike[str]", None] = None,
) -> Run:
    """Starts a run, or returns the active one. Call it on every rank.

    After `end()`, the next call starts a new run. With a world size of 1, so does a call from the same line
    with another `config` or `name`, once the script has logged values. Under `rankzero run`, flags and
    environment variables override `project`, `name`, `key`, `group`, `notes` and `dir`; otherwise these
    arguments win.

    In a child process, such as a data loader worker, it returns the parent's run, and values count for the
    parent's rank. A child or thread that passes a different `project`, `name`, `key` or `config` gets its own
    run. So does each of several processes or threads of world size 1 that run at the same time.

    If no directory can hold the journal, it warns, counts values as lost, and retries every 2 s.

    Args:
        project: The project that the run belongs to. Defaults to `RANKZERO_PROJECT`.
        name: The display name of the run. Defaults to `RANKZERO_NAME`.
        config: Hyperparameters, as a mapping, dataclass, OmegaConf config, pydantic model, attrs object or
            `argparse.Namespace`. Available afterwards as `run.config`.
        key: The run key, which only one run in a project can hold at a time. Defaults to `RANKZERO_KEY`,
            or a generated key.
        rank: The rank of this process within its role. Detected from the launcher by default; `rankzero
            doctor` shows the result. With `"auto"`, the process joins a pool of workers that come and go.
        world_size: The number of ranks in the role. Detected by default.
        local_rank: The rank within this node. Detected by default.
        capture: Whether to record the output of `sys.stdout` and `sys.stderr` as text, which trackers also
            receive. By default, it is recorded under `rankzero run`, only for the console and the Logs tab.
        tags: Labels for finding the run, in addition to those in `RANKZERO_TAGS`.
        group: A name shared by related runs, such as a sweep. Defaults to `RANKZERO_GROUP`.
        notes: A free-text description. Defaults to `RANKZERO_NOTES`.
        role: The group of processes that this one belongs to, such as `rollout` or `eval`. Each role has its
            own ranks, world size and steps. Defaults to `RANKZERO_ROLE`, the parent's role, or `default`.
        resume: What to do if a run with this `key` exists: `allow` continues it or creates it, `must`
            continues it or raises, and `never` raises if it exists. Defaults to `RANKZERO_RESUME`.
        fork_from: The history that the new run starts with: a state from `state_dict()`, or the ID, key or
            name of a run.
        fork_step: The first step that is not copied from the run that `fork_from` names. Omit it with a
            state.
        mesh: A torch `DeviceMesh` with named dimensions, or their sizes, outermost first, such as
            `{"pp": 2, "dp": 2, "tp": 2}`. It must cover all ranks. Enables `define(over=...)` and
            `rows(by=...)`.
        mode: With `disabled`, every call succeeds without starting a process or writing a file. Defaults to
            `RANKZERO_MODE`, or `enabled`.
        dir: The directory or `s3://BUCKET/PREFIX` that contains the runs. Defaults to `RANKZERO_DIR`, or
            `./rankzero`.

    Raises:
        RankzeroError: `rank`, `world_size` and `local_rank` are inconsistent, `world_size` exceeds 2^20,
            `role` is not a valid name, `mesh` does not match the world size, or `resume` cannot be satisfied.
    """
    return _active_or_new(dict(locals()), trials.site_of_caller())


def _active_or_new(options: Dict[str, Any], site: Optional[trials.Site] = None) -> Run:
    forks.check()
    with _opening:
        _follow_parent()
        run: Optional[Run] = active_run.of_thread() or active_run.opened
        if run is None:
            run = active_run.opened = _opened(options, site)
        elif run._call is not None and trials.is_thread_trial(options, run._call, run.world_size):
            run = init_trial(**options)
            run._call = run._call._replace(site=site)
        elif trials.repeats(options, site, run._call) and _is_single_training(run):
            _supersede(run)
            run = _active_or_new(options, site)
        elif run._is_anonymous and isinstance(run, WorkerRun) and _given(options) != _given({}):
            run._is_anonymous, run._given = False, _given(options)
            late_arguments.apply(run, options)
        elif run._given is not None and _given(options) not in (run._given, _given({})):
            run._given = None
            say_line(run.rank, late_arguments.why_ignored())
        return run


def _is_single_training(run: Run) -> TypeGuard[WorkerRun]:
    """Whether this process is the run's only rank, and its script has logged or assigned a value."""
    if not isinstance(run, WorkerRun) or run.world_size > 1 or run._call.options["rank"] == "auto":
        return False
    has_metrics = run._shapes.steps.has_any(AUTOMATIC) or bool(run._pending.calls)
    return has_metrics or run._attachments.steps.has_any() or bool(run._attachments.assigned)


def _supersede(run: WorkerRun) -> None:
    """Ends a run that the script has not ended, and so may still log to."""
    global _has_superseded
    if not _has_superseded:
        say_line(0, "init() was called from the same line with another config or name, so it starts a new "
                 "run. To continue the open run instead, use rankzero.run.")
    _has_superseded, owner = True, run._separate or run._mark
    run.end()

    def begin() -> Run:
        assert owner is not None, "the run of a rank has a mark"
        late = open_child(_who({}, Explicit()), owner, {})
        late._separate = owner
        return late

    heir = ChildRun(run.rank, run.world_size, run.local_rank, run.node, begin, exit_hooks.forget_ended)
    heir._parent, heir._assigned, run._heir = run, dict(run._attachments.assigned), heir


def _follow_parent() -> bool:
    """Returns whether this is a pool's worker whose parent has just begun another run."""
    view: Optional[ChildRun] = active_run.inherited
    if active_run.get() is not view or (mark := pool_workers.newer_mark()) is None:
        return False
    with _opening:
        if view is not None:
            view._let_go()
        active_run.opened = active_run.inherited = None
        leave_mark(mark)
    return True


def _opened(given: Mapping[str, Any], site: Optional[trials.Site] = None) -> Run:
    code = init.__wrapped__.__code__  # type: ignore[attr-defined]
    options = {**dict.fromkeys(code.co_varnames[:code.co_argcount]), **given}
    call = trials.call_of(options)._replace(site=site)
    run = _start({**options, "purpose": purpose.current()}, call.config)
    if options["config"] is not None:
        run._config = Config(options["config"], run.params)
    if not isinstance(run, WorkerRun) and not run._known_name():
        run._display_name = read_settings({"name": options["name"]}, os.environ, lambda line: None).name or ""
    run._call, run._given = call, _given(options)
    exit_hooks.at_fork(_forget)
    return run


def init_separate(**given: Any) -> Run:
    """Starts a further run beside the open ones, for drop-ins whose tracker allows several at once.

    It takes the arguments of `init()`. The run does not become the active one: `init()`, automatic logging
    and programs that this process starts do not use it. All ranks must start their runs in the same order.
    """
    forks.check()
    with _opening:
        return _opened({**given, "is_separate": True})


def init_trial(**given: Any) -> Run:
    """Like `init_separate()`, for this rank alone. The run becomes the active one of this thread."""
    run = active_run.thread.run = init_separate(**given, is_trial=True)
    run._given = _given(given)
    return run


def init_successor(run: WorkerRun, **given: Any) -> Run:
    """Starts the next active run, and leaves `run` open for the script that holds it."""
    with _opening:
        if run is active_run.opened:
            if run._lifecycle.autolog is not None:
                run._lifecycle.autolog.flush(run._recorder)
            run._separate, active_run.opened = run._mark, None
            leave_mark(run._mark_above)
        run._successor = init(**given)
        return run._successor


def current() -> Optional[Run]:
    """The open run of this process, or of its parent if that forked it; None: there is none."""
    forks.check()
    run: Optional[Run] = active_run.get()
    return of_parent() if run is active_run.inherited and _follow_parent() else run


def of_parent() -> Optional[Run]:
    """The run of the parent whose rank this process shares, also if it was not forked; None without one."""
    if OWNER_VARIABLE not in with_mark(os.environ):
        return None
    with _opening:
        who = _who({}, Explicit())
        owner = parse_owner(who.env, who.facts)
        if owner is None or owner.pid == who.facts.pid or is_disabled(None, who.env, who.say):
            return None
        is_child = _has_its_rank(owner, who.identity) and not is_separate_from(owner, who.identity)
        return _child_of(who, owner, {}, "") if is_child else None


def in_child(rank: int, world_size: int, local_rank: int, node: str, name: str = "") -> Run:
    """A run that was sent to another process: there it is the child's view of it, if that is a child."""
    forks.check()
    with _opening:
        _follow_parent()
        run: Optional[Run] = active_run.opened
        if run is not None:
            return run
        who = _who({}, Explicit())
        owner = parse_owner(who.env, who.facts)
        if owner is None or owner.pid == who.facts.pid or is_disabled(None, who.env, who.say):
            run = DisabledRun(rank, world_size, local_rank, node)
        else:
            run = _child_of(who, owner, {}, "")
        run._display_name = name or run._display_name
        return run


def _pickled(run: Run) -> Any:
    return in_child, (run.rank, run.world_size, run.local_rank, run.node, run._known_name())


for _kind in (WorkerRun, ChildRun, SilentRun, DisabledRun):
    copyreg.pickle(_kind, _pickled)


def _given(options: Dict[str, Any]) -> str:
    try:
        return json.dumps(plain({name: value for name, value in options.items() if value}), sort_keys=True)
    except Exception:
        return ""


def _close() -> None:
    active_run.opened = active_run.inherited = None
    exit_hooks.forget_ended()


def _closer(options: Mapping[str, Any]) -> Callable[[], None]:
    return exit_hooks.forget_ended if options.get("is_separate") else _close


def _forget(run: Optional[Run]) -> Optional[Run]:
    """In a forked child, where another thread may have been opening: its view of its parent's run."""
    global _opening
    _opening = threading.RLock()
    active_run.opened = None
    select_run.forget()
    parent = os.getppid()
    separate: Optional[Owner] = getattr(run, "_separate", None)
    mark: Optional[Owner] = getattr(run, "_mark", None)

    def begin() -> Run:
        who = _who({}, Explicit())
        # The parent may be gone by now.
        owner = separate or mark or parse_owner(who.env, who.facts._replace(pid=parent))
        return SilentRun(0, 1, 0, "") if owner is None else open_child(who, owner, {})

    heir: Optional[Run] = active_run.inherited
    if run is not None:
        close = _closer({"is_separate": separate})
        heir = ChildRun(run.rank, run.world_size, run.local_rank, run.node, begin, close)
        heir.role, heir.key, heir.resumed, heir.last_step = run.role, run.key, run.resumed, run.last_step
        heir._display_name = run._known_name()
        heir._parent, heir._config = run, Config(run._config, heir.params)
        if separate is None:
            active_run.inherited = heir
        if run is active_run.thread.run:
            active_run.thread.run = heir
    return heir


def _start(options: Dict[str, Any], config: str) -> Run:
    """`config`: see `trials.config_digest`."""
    if sys.platform == "win32":
        say_line(None, "Windows is not supported: nothing is recorded. Use Linux or macOS, or WSL.")
        return DisabledRun(0, 1, 0, "", _closer(options))
    who = _who(options, Explicit(options["rank"], options["world_size"], options["local_rank"]))
    if is_disabled(options["mode"], who.env, who.say):
        return _disabled(who, options)
    owner = parse_owner(who.env, who.facts)
    if options.get("is_guest"):
        identity = trials.alone(who.identity)._replace(pool=who.identity.pool)
        who = who._replace(identity=identity, env=select_run.without_labels(who.env))
        return _begin(who, select_run.guest_of(_caller(who, options, config), owner), options)
    if options.get("is_trial"):
        who = who._replace(identity=trials.alone(who.identity))
        if owner is not None:
            return _begin(who, select_run.trial_of(_caller(who, options, config), owner), options)
    # Our own mark is of a run that is over.
    if owner is not None and owner.pid == who.facts.pid:
        owner = None
    if owner is not None and is_separate_from(owner, who.identity):
        if names_another_key(who.named, owner.named):
            who = _with_mesh(who, options["mesh"])
            place = select_run.program_of(_caller(who, options, config), owner)
            return _begin(who, place, options)
    elif owner is not None and _has_its_rank(owner, who.identity):
        return _child_of(who, owner, options, config)
    who = _with_mesh(who, options["mesh"])
    directory = read_settings({"dir": options["dir"]}, who.env, lambda line: None).dir
    _forget_ended_run(who.env, directory, who.say)
    waits = "later" if options["resume"] is None else "always"
    who = who._replace(env=with_head(who.env, who.facts, who.identity, waits))
    key = _shared_key(who, options)
    place = select_run.where_to(_caller(who, options, config), owner, key)
    if place.verdict == "key":
        # As a second rank 0 its values would be rejected.
        who = who._replace(identity=who.identity._replace(pool=True, source=ARGUMENT))
    return _begin(who, place, options)


def _caller(who: Who, options: Mapping[str, Any], config: str) -> select_run.Caller:
    why = options["purpose"]
    described = trials.plain_config(options["config"] if config else why.config)
    given = {"config": described, "key": options["key"], "resume": options["resume"]}
    config = config or trials.config_digest(described)
    return select_run.Caller(who.env, who.facts, who.identity, who.named, config, why.kind, given)


def _disabled(who: Who, options: Mapping[str, Any]) -> Run:
    identity = who.identity
    job = meeting_id(who.env, who.facts, identity).meeting
    place = (identity.rank, identity.world_size, identity.local_rank, who.node)
    run = DisabledRun(*place, _closer(options), job)
    run.role, run.key = identity.role, _key_of(who, options)
    return run


def _key_of(who: Who, options: Mapping[str, Any]) -> Optional[str]:
    return read_settings({"key": options.get("key")}, who.env, lambda line: None).key


def _with_mesh(who: Who, mesh: Any) -> Who:
    if mesh is None:
        return who
    from .._rank.mesh import parse_mesh

    identity = who.identity
    fields = parse_mesh(mesh, identity.rank, None if identity.pool else identity.world_size)
    return who._replace(identity=identity._replace(mesh=fields))


def _shared_key(who: Who, options: Mapping[str, Any]) -> Optional[str]:
    """What unrelated processes of a role or pool have in common: directory, project and run key."""
    if who.identity.role == DEFAULT_ROLE and not who.identity.pool:
        return None
    settings = read_settings({name: options[name] for name in NAMED}, who.env, lambda line: None)
    return settings.key and "\0".join((settings.dir, settings.project or "default", settings.key))


def _who(options: Mapping[str, Any], explicit: Explicit) -> Who:
    pin_host_name()
    facts = read_facts()
    env = with_mark(with_supervisor_above(_environment(), facts))
    is_beside = options.get("is_separate") and not options.get("is_trial")
    if is_beside and getattr(active_run.opened, "_mark_above", None):
        env[OWNER_VARIABLE] = active_run.opened._mark_above
    pool = is_pool(explicit)
    role = role_of(options.get("role"), env, parse_owner(env, facts))
    identity = identify(env, facts, Explicit(0, 1) if pool else explicit)._replace(role=role, pool=pool)
    # Of a pod's variables, too: torch.multiprocessing.spawn may have started several ranks in it.
    is_guess = identity.source == "pals" and "PMI_SIZE" not in env
    known = ask_initialised() if is_guess or identity.source in (SINGLE, TORCH_ENV) else None
    if known is not None and not (is_guess and known.world_size == identity.world_size):
        local = known.rank if known.local_rank is None else known.local_rank
        identity = identity._replace(
            source=known.source, launcher=known.source, rank=known.rank, world_size=known.world_size,
            local_rank=local, local_world_size=None,
        )
        env = with_store_address(env)

    def say(line: str) -> None:
        say_line(identity.rank, line)

    return Who(env, facts, identity, host_name(), named_of(options), say)


def _has_its_rank(owner: Owner, identity: Identity) -> bool:
    """Whether a child inherited the rank of its parent: data loaders, pools, scripts that it starts.

    One that nothing gives a rank has none of its own, whatever rank init() gave its parent.
    """
    mine = (identity.rank, identity.world_size, identity.local_rank)
    return is_owned_tuple(owner, mine) or identity.source == SINGLE


def _child_of(who: Who, owner: Owner, options: Mapping[str, Any], config: str) -> Run:
    """Opens nothing before it logs: a data loader imports the program again, and calls init(), too."""
    heir: Optional[Run] = active_run.inherited
    is_program = bool(options.get("is_separate")) or names_another(who.named, owner.named)
    is_trial = not is_program and trials.is_child_trial(config, owner.config)
    is_parents = not is_program and not is_trial
    if is_parents and heir is not None:
        return heir

    def begin() -> Run:
        # A fork may have come since.
        me = who if who.facts.pid == os.getpid() else _who(options, Explicit())
        if is_parents:
            return open_child(me, owner, options)
        me.say("this process specifies a different run than its parent process, "
               "so it logs to a separate run.")
        if is_trial:
            me = me._replace(identity=trials.alone(me.identity))
            return _begin(me, select_run.trial_of(_caller(me, options, config), owner), options)
        place = select_run.program_of(_caller(me, options, config), owner)
        return _begin(me, place, options)

    continues = any(options.get(name) is not None for name in ("resume", "fork_from", "fork_step"))
    if is_trial or (is_program and continues):
        return begin()  # It may raise, which log() must not. A trial has a rank of its own.
    child = ChildRun(owner.rank, owner.world_size, owner.local_rank, who.node, begin, _closer(options))
    child.role, child.key = owner.role, owner.key if is_parents else _key_of(who, options)
    if is_parents:
        child.resumed, child.last_step = owner.last_step is not None, owner.last_step
        child._first_step = 0 if owner.last_step is None else owner.last_step + 1
        active_run.inherited = child
    return child


def _begin(who: Who, place: select_run.Where, options: Mapping[str, Any]) -> Run:
    say, identity = who.say, who.identity
    env = select_run.environment_of(place, who.env, identity)
    if place.is_first and not place.earlier and options["key"] == env.get("RANKZERO_RUN", ""):
        # Another rank has sent it the ID of the run that both are beginning.
        options = {**options, "key": None, "resume": None}
    if place.root == place.job and not place.is_first:
        # This run has only the ranks of a node that has not found its head, whose run the key belongs to.
        options = {**options, "key": None, "resume": None}
    settings = read_settings({name: options[name] for name in NAMED}, env, say)
    if settings.overruled and env.get("RANKZERO_RANK", "0") == "0":
        say("%s from init(): under rankzero run, flags and environment variables take precedence."
            % "; ".join(settings.overruled))
    if place.alone:
        say("cannot determine which run this rank belongs to (world size %d), "
            "so it logs to a separate run. Start the ranks with rankzero run, "
            "or set MASTER_ADDR and MASTER_PORT for all of them." % identity.world_size)
    if identity.source != ARGUMENT:
        _tell_ignored(identity, say)
    if identity.rank == 0 and identity.source != ARGUMENT:
        _tell_conflicts(env, identity, say)
    request = resume_request(options, env, settings, identity.pool)
    fork = fork_request(options, env if place.is_first else {})
    # Before `attach`, which may create the run.
    parent = find_parent(fork, env, settings.dir, "resume" in request)
    asked = Request(env, who.facts.pid, identity, place, settings, request.get("resume"))
    found = attach_with_launch(asked, say)
    stage, why = Stage(asked, named_of({**options, "key": None}), found), options["purpose"]
    # An integration gives its key only to the first training, as a flag does.
    is_declared = options["key"] is not None and not why.is_integration
    other = None if (is_declared if place.is_first else settings.key or fork) else stage.find(why.state, say)
    note = placement_note(place.verdict, identity.role, why.kind)
    if note is not None and (place.is_first or not (other or found).resumed):
        say(note)
    if other is not None:
        found, fork, parent, request = other, None, None, {}
        env = select_run.environment_of(place._replace(meeting=other.meeting), env, identity)
        code = {name: options[name] for name in NAMED if name != "key"}
        settings = read_settings(code, env, lambda line: None)
    request.update(stage.fields(), restarted=is_restarted(asked))
    if why.alias is not None:
        request["alias"] = why.alias
    if why.choices:
        request["choices"] = why.choices
    if why.drop_in:
        request["dropIn"] = why.drop_in
    if isinstance(parent, RankzeroError) and not found.resumed:
        raise parent
    if fork is not None:
        request.update({"forkStep": fork.step}, **({"forkFrom": parent} if isinstance(parent, str) else {}))
        request.update({"forkState": fork.parent} if fork.is_state else {})
    place = place._replace(meeting=found.meeting)
    return open_worker(who._replace(env=env), place, settings, options, request, found, _closer(options))


def _environment() -> Dict[str, str]:
    """Values as Node reads them, except for paths, which this process must be able to open."""
    return {name: value if name in NATIVE_VARIABLES else as_utf8(value) for name, value in os.environ.items()}


def _forget_ended_run(env: Dict[str, str], directory: str, say: Say) -> None:
    """A RANKZERO_RUN that leaked in from a shell or an earlier job must not bring its run back to life."""
    run = env.get("RANKZERO_RUN")
    if not run:
        return
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}", run) is None:
        why = "that is not a valid run ID"
    elif is_supervised(env):
        return  # It has not ended, and its directory need not be asked.
    elif _has_ended(os.path.join(directory, run)):
        why = "that run has ended"
    else:
        return
    say("RANKZERO_RUN is '%s', but %s. Ignoring it and starting a new run; "
        "unset RANKZERO_RUN to avoid this warning."
        % (run[:128], why))
    for name in OF_A_RUN:
        env.pop(name, None)


def _has_ended(directory: str) -> bool:
    try:
        return read_status(directory).get("state") == "ended"
    except RankzeroError:
        return False


def _tell_conflicts(env: Mapping[str, str], identity: Identity, say: Say) -> None:
    conflicts = unexplained_conflicts(env, identity)
    if not conflicts:
        return
    others = "; ".join(
        "%s (%s) indicate rank %d of %d"
        % (", ".join(claim.variables), claim.source, claim.rank, claim.world_size)
        for claim in conflicts
    )
    say("using rank %d of %d from %s, but %s. If that is wrong, pass rank and world_size to init(); "
        "run rankzero doctor for details." % (identity.rank, identity.world_size, identity.source, others))


def _tell_ignored(identity: Identity, say: Say) -> None:
    """A world without a size, or one that the aggregator would refuse together with the node's agent."""
    for rejected in identity.rejected:
        if rejected.why.startswith(TOO_LARGE) or (rejected.why == NO_PALS_SIZE and identity.world_size == 1):
            say("%s: %s. These variables are ignored, so this is rank %d of %d. "
                "Correct them, or pass rank and world_size to init()."
                % (rejected.source, rejected.why, identity.rank, identity.world_size))
