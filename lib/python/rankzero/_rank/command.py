"""Which program this process runs, so that a retry of a failed one can be recognized."""

import sys
from contextlib import suppress
from typing import Any

from .._base.process import proc_file

RAY = "ray"


def command_words(world_size: int) -> list[str]:
    """The script and its arguments; empty if the code came from standard input."""
    words = [str(word) for word in getattr(sys, "argv", ())]
    # The arguments of a Ray worker change with each start, but its training keeps its name.
    if "ray.train" in sys.modules and "".join(words[:1]).endswith("default_worker.py"):
        with suppress(Exception):
            context = sys.modules["ray.train"].get_context()
            if context.get_world_size() == world_size:
                return [RAY, str(context.get_experiment_name()), *_ray_trial(context)]
    if words[:1] == ["-c"]:
        return list(getattr(sys, "orig_argv", None) or proc_file("self/cmdline").split("\0")[:-1])[1:]
    return [] if words[:1] in ([""], ["-"]) else words


def _ray_trial(context: Any) -> list[str]:
    """Only before Ray Train 2 do the trials of a search share an experiment name."""
    with suppress(Exception):
        return [str(context.get_trial_id())]
    return []


def spawner_pid() -> int:
    """The process that started this one through `multiprocessing`, or 0."""
    process = sys.modules.get("multiprocessing.process")
    parent = None if process is None else process.parent_process()
    return 0 if parent is None else int(parent.pid)
