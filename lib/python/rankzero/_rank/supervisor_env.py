"""What a supervisor above us has said to its children, where it did not reach us.

A cluster that stands already, a container's entry point or `env -i` starts workers with an environment of
their own. The environment with which a process began is in /proc, for its own user to read: the nearest
process above us that has our variables tells them.
"""
import re
from typing import Dict, Mapping

from .._base.process import Facts, boot_id, proc_file, proc_start

MARK = "RANKZERO_SUPERVISOR"
OF_ONE_PROCESS = frozenset((
    "RANKZERO_RANK", "RANKZERO_WORLD_SIZE", "RANKZERO_LOCAL_RANK", "RANKZERO_LOCAL_WORLD_SIZE",
    "RANKZERO_NODE_RANK", "RANKZERO_PARENT_PID", "RANKZERO_OWNER",
))
"""A rank is told to one process, not to all below it."""


def with_supervisor_above(env: Mapping[str, str], facts: Facts) -> Dict[str, str]:
    """`env`, and what is not in it of the nearest supervisor's variables. Never raises."""
    found = dict(env)
    if MARK in env or "RANKZERO_MEETING" in env or "RANKZERO_RUN" in env:
        return found
    for process in facts.ancestors:
        theirs = _environment_of(process.pid)
        if is_supervised(theirs):
            return {**{name: theirs[name] for name in theirs if name not in OF_ONE_PROCESS}, **found}
    return found


def is_supervised(env: Mapping[str, str]) -> bool:
    """Whether the supervisor of RANKZERO_SUPERVISOR (`<pid>:<start time>:<boot id>`) lives on this node."""
    match = re.fullmatch(r"([0-9]{1,15}):([1-9][0-9]{0,18}):(.*)", env.get(MARK, ""))
    if match is None or match.group(3) != boot_id():
        return False
    return proc_start(int(match.group(1))) == int(match.group(2))


def _environment_of(pid: int) -> Dict[str, str]:
    """Our own variables with which a process began; {} when it is not ours to read."""
    entries = proc_file("%d/environ" % pid).split("\0")
    texts = (entry.partition("=") for entry in entries if entry.startswith("RANKZERO_"))
    return {name: value for name, _, value in texts}
