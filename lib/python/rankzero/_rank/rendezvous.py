"""Which run do I belong to, and where may its head be? Pure. A port of lib/rank/meeting.ts and candidates.ts.

Meeting id: what the processes of one job know before they know the run id. 32 hex digits of sha256 over kind,
launcher, value and uid, so that two users never meet.
"""
import re
from typing import Any, Dict, List, NamedTuple, Optional, Tuple

from .._base.digest import digest_of
from .._base.process import Facts, ProcessFact
from .detect import ARGUMENT, Identity, parse_owner
from .launchers import JAX_ENV, LAUNCHER_NAMES, LAUNCHERS, LOOPBACK, Env, is_slurm_step, jax_coordinator

WRAPPERS = frozenset((
    "sh", "bash", "dash", "zsh", "fish", "ksh", "csh", "tcsh", "busybox", "env", "timeout", "nohup", "nice",
    "setsid", "numactl", "taskset", "stdbuf", "time", "strace",
))
"""Passed through on the way up: a wrapper says nothing about who launched the ranks."""
STRANGERS = frozenset((
    "init", "systemd", "cron", "crond", "atd", "sshd", "sshd-session", "login", "su", "sudo", "tmux",
    "screen", "tini", "docker-init", "dumb-init", "catatonit", "conmon", "containerd-shim",
    "supervisord", "make", "xargs", "parallel", "npm",
))
"""Never a launch of ours: they start unrelated jobs side by side."""
INTERPRETER = r"^(python[0-9.]*t?|pt_main_thread|node|(node-)?MainThread)$|\.py$"
"""PID 1 also adopts unrelated orphans, so it counts only under the name of a training script."""
UNNAMED_RENDEZVOUS = r"none|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
"""What torchrun uses without `--rdzv-id`, and with `--standalone`."""


class Meeting(NamedTuple):
    meeting: str
    source: str
    """What decided."""


def meeting_id(env: Env, facts: Facts, identity: Identity) -> Meeting:
    named = env.get("RANKZERO_MEETING", "")
    if re.fullmatch(r"[0-9a-f]{32}", named):
        return Meeting(named, "meeting")
    run = env.get("RANKZERO_RUN")
    if run:
        return Meeting(digest_of("run", run, str(facts.uid)), "run")
    owner = parse_owner(env, facts)
    if owner is not None and owner.world_size == identity.world_size:
        return Meeting(owner.meeting, "owner")
    source, value = _meeting_value(env, facts, identity)
    return Meeting(digest_of(source, identity.launcher, value, str(facts.uid)), source)


def meeting_of_role(meeting: Meeting, facts: Facts, identity: Identity, key: Optional[str]) -> Meeting:
    """For roles and pools that no launcher ties together: the run key does, or else their parent."""
    if meeting.source not in ("alone", "parent"):
        return meeting
    if key is not None:
        return Meeting(digest_of("key", "", key, str(facts.uid)), "key")
    if not facts.ancestors or not _is_program(facts.ancestors[0]):
        return meeting
    parent = _spelled(facts.ancestors[0], facts)
    return Meeting(digest_of("parent", identity.launcher, parent, str(facts.uid)), "parent")


def is_alone(meeting: Meeting, identity: Identity) -> bool:
    """Ranks of a larger world that nothing ties together: each will be a run of its own."""
    return meeting.source == "alone" and identity.world_size > 1


def _meeting_value(env: Env, facts: Facts, identity: Identity) -> Tuple[str, str]:
    alone = ("alone", _spelled(ProcessFact(facts.pid, facts.proc_start, ""), facts))
    if identity.launcher == "single" and identity.world_size == 1:
        return alone
    # Before Slurm: of mpirun in an allocation, only the daemons on the other nodes run in a step.
    launch = launch_of(identity.launcher, env)
    if launch is not None:
        return "launch", launch
    if env.get("SLURM_JOB_ID") and is_slurm_step(env):
        step = "%s.%s" % (env["SLURM_JOB_ID"], env["SLURM_STEP_ID"])
        inner = _standalone_launcher(env, facts, identity)
        return "slurm", step if inner is None else "%s %s" % (step, _spelled(inner, facts))
    if identity.launcher == "torchelastic" and env.get("TORCHELASTIC_RUN_ID") != "none":
        return "torchelastic", _elastic_id(env, facts, identity)
    if identity.world_size == 1:
        return alone

    address, port = env.get("MASTER_ADDR"), env.get("MASTER_PORT")
    if identity.launcher == JAX_ENV:
        address, port = jax_coordinator(env)
    master = master_address(address, port, facts) if address and port else None
    local = identity.local_world_size
    one_node = local == identity.world_size or (local is None and master is None)
    launcher = launcher_above(facts) if one_node else None
    if launcher is not None:
        return "launcher", _spelled(launcher, facts)
    if master is not None:
        return "master", master
    # Ranks that a program of the user's started, with nothing in the environment: their parent ties them.
    if facts.ancestors and _is_program(facts.ancestors[0]):
        return "parent", _spelled(facts.ancestors[0], facts)
    return alone


def _elastic_id(env: Env, facts: Facts, identity: Identity) -> str:
    """torchrun's ID. If `--max-restarts` is 0, with its process if that has all ranks, or else its port.

    An elastic job can still gain nodes, and then gets a second run. See `elasticId` in meeting.ts.
    """
    name, launcher = env.get("TORCHELASTIC_RUN_ID", ""), launcher_above(facts)
    if re.fullmatch(UNNAMED_RENDEZVOUS, name):
        return name
    if env.get("TORCHELASTIC_MAX_RESTARTS") != "0" and facts.rendezvous_port != "0":
        return "%s %s" % (name, facts.rendezvous_port) if facts.rendezvous_port else name
    if launcher is None or not _has_all_ranks(identity):
        return "%s %s" % (name, env.get("MASTER_PORT", ""))
    return "%s %s" % (name, _spelled(launcher, facts))


def _has_all_ranks(identity: Identity) -> bool:
    return identity.local_world_size == identity.world_size and identity.source != ARGUMENT


def _standalone_launcher(env: Env, facts: Facts, identity: Identity) -> Optional[ProcessFact]:
    """A launcher within a Slurm step that has all ranks of its job. A named rendezvous may gain nodes."""
    launcher = launcher_above(facts)
    is_unnamed = re.fullmatch(UNNAMED_RENDEZVOUS, env.get("TORCHELASTIC_RUN_ID", "none"))
    is_whole = _has_all_ranks(identity)
    return launcher if is_whole and is_unnamed and launcher and launcher.name != "slurmstepd" else None


def launched_by(meeting: Meeting, facts: Facts) -> Optional[str]:
    """The launcher process of a meeting whose id a next job may use again (a job name, a port).

    With it, an aggregator tells the two jobs apart: `<pid>:<start time>:<boot id>`.
    """
    launcher = launcher_above(facts) if meeting.source in ("torchelastic", "master") else None
    return None if launcher is None else "%d:%d:%s" % (launcher.pid, launcher.start, facts.boot_id)


def launch_of(source: str, env: Env) -> Optional[str]:
    names = next((launcher.launch for launcher in LAUNCHERS if launcher.source == source), ())
    values = [env[name] for name in names if env.get(name)]
    return " ".join(values) if values else None


def elastic_launch_of(env: Env, identity: Identity) -> Optional[str]:
    """The ID of an elastic Horovod launch, if the process is one of its workers."""
    is_launched = identity.source == identity.launcher or identity.world_size > 1
    is_worker = identity.launcher == "horovod" and not identity.pool and is_launched
    return launch_of(identity.launcher, env) if is_worker and env.get("HOROVOD_ELASTIC") == "1" else None


def launcher_above(facts: Facts) -> Optional[ProcessFact]:
    """The nearest launcher above, looking through shells and other wrappers only."""
    for process in facts.ancestors:
        if process.name in LAUNCHER_NAMES:
            return process
        if process.name not in WRAPPERS:
            return None
    return None


def _is_program(process: ProcessFact) -> bool:
    """Whether it may be one that starts ranks; names such as `tmux: server` count by their first word."""
    first = re.split("[ :]", process.name)[0]
    if process.pid <= 1:
        return re.search(INTERPRETER, process.name) is not None
    return process.name not in WRAPPERS and first not in STRANGERS


def _spelled(process: ProcessFact, facts: Facts) -> str:
    name = "%s %d %d" % (facts.boot_id, process.pid, process.start)
    return "%s %d" % (name, facts.pidns) if facts.pidns else name


def master_address(host: str, port: str, facts: Facts) -> str:
    """`localhost:29500` is a different job on each host and container, even with a shared lock directory."""
    if facts.netns and re.fullmatch(LOOPBACK, host):
        return "%s:%s %s %d" % (host, port, facts.boot_id, facts.netns)
    return "%s:%s" % (host, port)


# --- where the head may be

HOST = r"[A-Za-z0-9]([A-Za-z0-9._:%-]*[A-Za-z0-9.])?"
IPV6 = r"[0-9A-Fa-f]*:[0-9A-Fa-f:.%]*:[0-9A-Fa-f:.%]*"
HOST_LENGTH_MAX = 253


def head_candidates(env: Env, world_size: int, local_world_size: Optional[int]) -> Dict[str, Any]:
    """`head` (RANKZERO_HEAD: there and nowhere else) and `candidates`, as far as there are any."""
    found: Dict[str, Any] = {}
    head = env.get("RANKZERO_HEAD", "").strip()
    if head and is_host(head):
        found["head"] = head
    if world_size <= (1 if local_world_size is None else local_world_size):
        return found
    names = (env.get("MASTER_ADDR", "").strip(), first_host(env.get("SLURM_STEP_NODELIST", "").strip()))
    useful: List[str] = []
    for name in (*names, jax_coordinator(env)[0]):
        # A loopback address names every node's own self.
        if re.fullmatch(HOST, name) and not re.fullmatch(LOOPBACK, name) and name not in useful:
            useful.append(name)
    if useful:
        found["candidates"] = useful
    return found


def is_host(text: str) -> bool:
    """`host`, `host:port`, `[v6]:port` or a bare IPv6 address."""
    match = (
        re.fullmatch(r"\[([0-9A-Fa-f:.%]+)\](?::([0-9]{1,5}))?", text)
        or re.fullmatch(r"([^:]+)(?::([0-9]{1,5}))?", text)
    )
    if match is None:
        return re.fullmatch(IPV6, text) is not None and len(text) <= HOST_LENGTH_MAX
    host, port = match.group(1), match.group(2)
    if port is not None and not 1 <= int(port) <= 65_535:
        return False
    return (re.fullmatch(HOST, host) is not None or ":" in host) and len(host) <= HOST_LENGTH_MAX


def first_host(nodes: str) -> str:
    """The first host of a Slurm list such as `node[03-05,7],login`: `node03`."""
    match = re.match(r"(?:[^,\[\]]|\[[^\[\]]*\])*", nodes)
    return re.sub(r"\[([^\],-]*)[^\]]*\]", r"\1", match.group(0) if match is not None else "")
