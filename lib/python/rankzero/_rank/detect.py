"""Who am I? Pure: environment and process facts are arguments. A port of lib/rank/index.ts.

Invariants: a tuple comes from one source as a whole; 0 <= rank < world size. Conflicts and rejected sources
are data, nothing is printed.
"""
import re
import operator
from typing import Any, List, Mapping, NamedTuple, Optional, Tuple, Union

from .._base.limits import WORLD_SIZE_MAX
from .._base.process import Facts
from ..errors import RankzeroError
from .launchers import LAUNCHERS, TRIPLE, Env, Launcher, whole_number

SINGLE = "single"
"""The source of a process that nobody launched as one of several."""
ARGUMENT = "argument"
"""The source of a tuple given to init()."""
DEFAULT_ROLE = "default"
"""The role of a process that names none."""
TOO_LARGE = "more than %d ranks" % WORLD_SIZE_MAX
"""How the reason begins for which a world was rejected that no aggregator takes."""


class Claim(NamedTuple):
    """One source's tuple; `variables` made it."""

    source: str
    variables: List[str]
    rank: int
    world_size: int
    local_rank: int
    local_world_size: Optional[int]
    node_rank: Optional[int]


class Rejected(NamedTuple):
    """A source that began a tuple and did not complete it."""

    source: str
    variables: List[str]
    why: str


class Identity(NamedTuple):
    source: str
    variables: List[str]
    rank: int
    world_size: int
    local_rank: int
    local_world_size: Optional[int]
    node_rank: Optional[int]
    launcher: str
    """Whose environment this is, also where an argument gave the tuple."""
    conflicts: List[Claim]
    """Complete tuples of other sources that say something else."""
    rejected: List[Rejected]
    role: str = DEFAULT_ROLE
    pool: bool = False
    """`rank="auto"`: the process reports rank 0 of 1, and the aggregator assigns its rank."""
    mesh: Mapping[str, Any] = {}
    """The origin's `mesh` and `meshIndex` fields."""


class Explicit(NamedTuple):
    """What init() was given. rank and world_size go together."""

    rank: Any = None
    world_size: Any = None
    local_rank: Any = None


def identify(env: Env, facts: Facts, explicit: Explicit = Explicit()) -> Identity:
    """An explicit argument, else the first launcher of the table with a complete tuple.

    The bare triple stands behind a launcher's own row unless its world is larger (else it leaked in). Raises
    RankzeroError when explicit arguments contradict themselves, or world_size is above WORLD_SIZE_MAX; the
    environment never raises.
    """
    tuples: List[Claim] = []
    rejected: List[Rejected] = []
    for launcher in LAUNCHERS:
        read = _read_tuple(launcher, env, facts)
        if isinstance(read, Rejected):
            rejected.append(read)
        elif read is not None:
            tuples.append(read)
    launched = _innermost(tuples) or Claim(SINGLE, [], 0, 1, 0, 1, None)
    chosen = _explicit_tuple(explicit, tuples) or launched
    conflicts = [
        other for other in tuples if (other.rank, other.world_size) != (chosen.rank, chosen.world_size)
    ]
    return Identity(*chosen, launched.source, conflicts, rejected)


def unexplained_conflicts(env: Env, identity: Identity) -> List[Claim]:
    """The conflicts that deserve a warning. In `srun torchrun`, the outer launcher only numbers the nodes."""
    if identity.source not in ("torchelastic", TRIPLE) or not identity.local_world_size:
        return list(identity.conflicts)
    nodes = whole_number(env.get("GROUP_WORLD_SIZE")) or identity.world_size / identity.local_world_size
    return [outer for outer in identity.conflicts if outer.world_size not in (nodes, 1)]


def task_of(identity: Identity) -> int:
    """The launcher's rank of a process that has left its job with `init(rank=0, world_size=1)`; else 0."""
    has_left = identity.source == ARGUMENT and identity.world_size == 1 and identity.role == DEFAULT_ROLE
    ranks = [claim.rank for claim in identity.conflicts if claim.source == identity.launcher]
    return ranks[0] if has_left and not identity.pool and ranks else 0


def _innermost(tuples: List[Claim]) -> Optional[Claim]:
    if not tuples:
        return None
    if tuples[0].source != TRIPLE or len(tuples) == 1:
        return tuples[0]
    return tuples[0] if tuples[0].world_size > tuples[1].world_size else tuples[1]


def _explicit_tuple(explicit: Explicit, tuples: List[Claim]) -> Optional[Claim]:
    if explicit == Explicit():
        return None
    remedy = "Pass rank and world_size together, 0 <= rank < world_size, or neither."
    numbers: List[Optional[int]] = []
    for name, value in zip(Explicit._fields, explicit):
        number = _index(value)
        if number is None and not (value is None and name == "local_rank"):
            message = "init(%s=) is %s: not a non-negative integer" % (name, repr(value)[:200])
            raise RankzeroError("USAGE", message, remedy)
        numbers.append(number)
    rank, world, local = numbers
    assert rank is not None and world is not None
    if world > WORLD_SIZE_MAX:
        raise RankzeroError("USAGE", "init(world_size=) is %d: %s" % (world, TOO_LARGE), remedy)
    if rank >= world:
        raise RankzeroError("USAGE", "init(rank=) is %d, but world_size is %d" % (rank, world), remedy)
    same = next((each for each in tuples if (each.rank, each.world_size) == (rank, world)), None)
    if local is None:
        local = same.local_rank if same is not None else rank
    local_world = same.local_world_size if same is not None else None
    if local_world is None and world == 1:
        local_world = 1
    return Claim(ARGUMENT, [], rank, world, local, local_world, same.node_rank if same is not None else None)


def _index(value: Any) -> Optional[int]:
    """A whole number from 0, of any integer type; None for anything else."""
    try:
        number = operator.index(value)
    except TypeError:
        return None
    return number if not isinstance(value, bool) and 0 <= number < 2**53 else None


def _read_tuple(launcher: Launcher, env: Env, facts: Facts) -> Union[Claim, Rejected, None]:
    """The tuple of one launcher; None when it is not there at all."""
    if launcher.when is not None and not launcher.when(env):
        return None
    if launcher.rank is not None and launcher.rank not in env:
        return None
    local_name = next((name for name in launcher.local if name in env), None)
    local_world_name = next((name for name in launcher.local_world if name in env), None)
    names = (launcher.rank, launcher.world, local_name, local_world_name)
    variables = [name for name in names if name is not None]
    objection = launcher.objection(env, facts) if launcher.objection is not None else None
    if objection is not None:
        return Rejected(launcher.source, variables, objection)

    world = whole_number(env.get(launcher.world))
    if launcher.world not in env and launcher.world_from is not None:
        world = launcher.world_from(env, facts)
    node = whole_number(env.get(launcher.node)) if launcher.node is not None else None
    local = whole_number(env[local_name]) if local_name is not None else None
    if launcher.rank is None:
        rank = _computed_rank(launcher, env, world, node, local)
    else:
        rank = whole_number(env[launcher.rank])
    is_local_wrong = local_name is not None and not _below(local, world)
    shown = " ".join("%s=%s" % (name, env.get(name, "")) for name in variables)
    if rank is None or world is None or rank >= world or is_local_wrong:
        return Rejected(launcher.source, variables, "invalid rank or world size: " + shown)
    if world > WORLD_SIZE_MAX:
        return Rejected(launcher.source, variables, "%s: %s" % (TOO_LARGE, shown))
    local_world = launcher.local_world_from(env) if launcher.local_world_from is not None else None
    if local_world is None and local_world_name is not None:
        local_world = whole_number(env[local_world_name])
    if local is None and launcher.local_from is not None:
        local = launcher.local_from(env)
    return Claim(
        launcher.source, variables, rank, world, rank if local is None else local,
        1 if world == 1 else local_world, node,
    )


def _below(number: Optional[int], size: Optional[int]) -> bool:
    return number is not None and size is not None and number < size


def _computed_rank(
    launcher: Launcher, env: Env, world: Optional[int], node: Optional[int], local: Optional[int]
) -> Optional[int]:
    """Lightning fills its nodes equally; on node 0 the number of nodes does not matter."""
    if node is None or local is None:
        return None
    if node == 0:
        return local
    name = next((name for name in launcher.nodes if name in env), "")
    nodes = whole_number(env.get(name))
    if not nodes or world is None or world % nodes != 0:
        return None
    return node * (world // nodes) + local


class Owner(NamedTuple):
    """The mark that a logger leaves in its environment: its children log into its run, for its rank."""

    pid: int
    rank: int
    world_size: int
    local_rank: int
    meeting: str
    """Of its present run."""
    instance: str
    job: str
    named: str
    """See job.named_of."""
    dir: str
    """Parent of the run directories; the last field, as it may have colons."""
    role: str = DEFAULT_ROLE
    pool: bool = False
    last_step: Optional[int] = None
    """Of the run that it resumed."""
    config: str = ""
    """A digest of `init(config=)`."""
    key: Optional[str] = None
    """`run.key`."""


def format_owner(owner: Owner) -> str:
    """See lib/rank/owner.ts for the format."""
    role = "" if owner.role == DEFAULT_ROLE else owner.role
    last = "" if owner.last_step is None else str(owner.last_step)
    key = (owner.key or "").encode("utf-8", "replace").hex()
    member = "@".join((owner.instance, role, "pool" * owner.pool, last, owner.config, key))
    owner = owner._replace(instance=member.rstrip("@"))
    return "%d:%d:%d:%d:%s:%s:%s:%s:%s" % owner[:9]


def parse_owner(env: Env, facts: Facts) -> Optional[Owner]:
    """The owner of a logger above us, or in our own process; None when there is none."""
    parts = (env.get("RANKZERO_OWNER", "").split(":", 8) + [""] * 9)[:9]
    pid, rank, world, local = (whole_number(part) for part in parts[:4])
    if rank is None or world is None or rank >= world or local is None or pid is None or parts[8] == "":
        return None
    near = pid == facts.pid or any(process.pid == pid for process in facts.ancestors)
    if not near:
        return None
    meeting, member, job, named, directory = parts[4:]
    instance, role, pool, last, config, key = (member.split("@") + [""] * 5)[:6]
    return Owner(
        pid, rank, world, local, meeting, instance, job, named, directory, role or DEFAULT_ROLE,
        pool == "pool", int(last) if last.isascii() and last.isdigit() and len(last) <= 16 else None, config,
        bytes.fromhex(key).decode("utf-8", "replace") if re.fullmatch("([0-9a-f]{2})+", key) else None,
    )


def is_owned_tuple(owner: Owner, mine: Tuple[int, int, int]) -> bool:
    """Whether this tuple (rank, world size, local rank) is the owner's own, inherited and not given anew."""
    return (owner.rank, owner.world_size, owner.local_rank) == mine
