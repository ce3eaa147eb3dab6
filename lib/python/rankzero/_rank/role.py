"""The role of a process, and whether it belongs to a pool. Pure. A port of lib/rank/role.ts."""

import re
from typing import Any

from .._base.limits import ROLE_CHARS_MAX
from ..errors import RankzeroError
from .detect import DEFAULT_ROLE, Explicit, Identity, Owner
from .launchers import Env

AUTO = "auto"
"""The `rank` of a pool process."""
NAME = r"[A-Za-z0-9][A-Za-z0-9_.-]*"


def is_pool(given: Explicit) -> bool:
    """Whether `rank` is "auto". Raises RankzeroError if it comes with a world size or a local rank."""
    if not (isinstance(given.rank, str) and given.rank == AUTO):
        return False
    if given.world_size is not None or given.local_rank is not None:
        raise RankzeroError(
            "USAGE",
            'init(rank="auto") cannot be combined with world_size or local_rank',
            "A pool has no fixed size. Omit them, or pass an integer rank.",
        )
    return True


def role_of(given: Any, env: Env, owner: Owner | None) -> str:
    """The argument, else RANKZERO_ROLE, else the parent's role. Raises RankzeroError for an invalid name."""
    place, role = "init(role=)", given
    if given is None:
        place, role = "RANKZERO_ROLE", env.get("RANKZERO_ROLE") or (owner.role if owner else DEFAULT_ROLE)
    if isinstance(role, str) and len(role) <= ROLE_CHARS_MAX and re.fullmatch(NAME, role):
        return str.__str__(role)
    raise RankzeroError(
        "USAGE",
        "%s is %s: not a valid role name" % (place, repr(role)[:200]),
        "Use up to %d letters, digits, '_', '.' and '-', starting with a letter or digit." % ROLE_CHARS_MAX,
    )


def is_separate_from(owner: Owner, identity: Identity) -> bool:
    """Whether a child is a member of its parent's run in its own right, whatever rank it inherited."""
    return identity.pool or identity.role != owner.role
