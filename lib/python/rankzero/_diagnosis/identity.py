"""The identity of a probe: which rank of which job this process is."""

import itertools
import os
import re
import sys
import time
from collections.abc import Mapping
from typing import Any

from .._base.process import host_name, proc_file, read_facts
from .._rank.detect import DEFAULT_ROLE, SINGLE, identify
from .._rank.launchers import LAUNCHER_NAMES
from .._rank.role import role_of

Fields = dict[str, Any]

LAUNCHER_MODULES = re.compile(
    r"torch\.distributed\.(run|launch)|(accelerate\.commands|deepspeed\.launcher|horovod\.runner)\.[\w.]+"
)
FROM_ORIGIN = ("rank", "worldSize", "localRank", "meeting", "job", "dir", "mesh", "meshIndex")
"""The fields that a journal's origin and a probe's identity share."""


def from_environment(group: tuple[int, int] | None = None) -> tuple[Fields, bool]:
    """The identity of a process that has not called `init()`, and whether a launcher gave it a rank.

    Args:
        group: The rank and world size of the default process group. They win over a smaller world, since
            `torch.multiprocessing.spawn` starts several ranks with the variables of one task.
    """
    env: Mapping[str, str] = os.environ
    facts = read_facts()
    found = identify(env, facts)
    if group is not None and 0 <= group[0] < group[1] and group[1] > found.world_size:
        found = found._replace(rank=group[0], world_size=group[1], local_rank=group[0], local_world_size=None)
        if found.source == SINGLE:
            from .._rank.process_group import with_store_address  # Not needed at interpreter startup.

            env = with_store_address(env)
    fields = {
        "rank": found.rank,
        "worldSize": found.world_size,
        "localRank": found.local_rank,
        "role": role_of(None, env, None),
        "pool": False,
        "meeting": env.get("RANKZERO_MEETING"),
        "dir": env.get("RANKZERO_DIR"),
    }
    if "RANKZERO_UNDECLARED" in env and found.world_size != found.local_world_size:
        from .._rank import peers  # Jobs on one node start without it.

        if peers.PEER_OF in peers.with_head(env, facts, found, "never"):
            fields.update(job=fields["meeting"], meeting=peers.peer_meeting(env["RANKZERO_MEETING"]))
    return {**fields, **_launch(env)}, found.source != SINGLE


def from_origin(origin: Mapping[str, Any], env: Mapping[str, str]) -> Fields:
    """The identity that `init()` resolved."""
    return {
        **{name: origin[name] for name in FROM_ORIGIN if name in origin},
        **_launch(env),
        "role": origin.get("jobRole", DEFAULT_ROLE),
        "pool": origin.get("pool", False),
        "journal": origin["instance"],
    }


def of_new_group(known: Mapping[str, Any], group: tuple[int, int]) -> Fields | None:
    """What changes when a process that `init()` took for a whole job becomes a rank. None if nothing does."""
    rank, world_size = group
    is_whole_job = known["worldSize"] == 1 and known["role"] == DEFAULT_ROLE and not known["pool"]
    if not is_whole_job or not 0 <= rank < world_size or world_size == 1:
        return None
    return {"rank": rank, "worldSize": world_size, **_launch(os.environ)}


def of_process() -> Fields:
    """The fields that stay the same for the life of a probe."""
    facts = read_facts()
    return {
        "instance": os.urandom(16).hex(),
        "pid": facts.pid,
        "parentPid": next((one.pid for one in facts.ancestors if one.name in LAUNCHER_NAMES), os.getppid()),
        "procStart": facts.proc_start,
        "pidns": facts.pidns,
        "bootId": facts.boot_id,
        "node": host_name(),
        "startedAt": round(time.time() * 1000),
    }


def _launch(env: Mapping[str, str]) -> Fields:
    restart = env.get("TORCHELASTIC_RESTART_COUNT", "")
    supervisor = env.get("RANKZERO_SUPERVISOR")
    # Not the port of `init_method`, which ranks that are still joining their group do not know.
    port = os.environ.get("MASTER_PORT")
    return {
        "restart": int(restart) if restart.isascii() and restart.isdigit() else 0,
        **({"masterPort": port} if port else {}),
        **({"launch": supervisor} if supervisor else {}),
    }


def is_launcher() -> bool:
    """Whether this interpreter runs a known launcher. Under `srun`, one has rank variables of its own."""
    script = os.path.basename(getattr(sys, "argv", [""])[0])
    if script != "-m":
        return script in LAUNCHER_NAMES
    words = getattr(sys, "orig_argv", None) or proc_file("self/cmdline").split("\0")
    return any(flag == "-m" and LAUNCHER_MODULES.fullmatch(name) for flag, name in itertools.pairwise(words))
