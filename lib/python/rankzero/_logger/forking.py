"""Validates `fork_from` and `fork_step`, and finds the parent run. A port of lib/logger/selection/fork.ts."""

import os
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._base.texts import as_native
from .._base.values import step_of
from ..errors import RankzeroError
from . import run_state
from .attach import ask

VARIABLES = ("RANKZERO_FORK_FROM", "RANKZERO_FORK_STEP")


class Fork(NamedTuple):
    parent: str
    step: int
    is_state: bool = False
    """`parent` is the string of a state."""


def _is_launched(env: Mapping[str, str]) -> bool:
    return bool(env.get("RANKZERO_RUN") or env.get("RANKZERO_MEETING"))


def fork_request(options: Mapping[str, Any], env: Mapping[str, str]) -> Fork | None:
    """From the arguments, or else from the variables. Raises RankzeroError."""
    names, parent, step = ("fork_from", "fork_step"), options["fork_from"], options["fork_step"]
    if (parent is None and step is None) or (_is_launched(env) and env.get(VARIABLES[0])):
        names = VARIABLES
        parent, step = (env.get(name) or None for name in names)
        if step is not None and step.isascii() and step.isdigit() and len(step) <= 16:
            step = int(step)
    if parent is None and step is None:
        return None
    state = run_state.parse(parent) if step is None else None
    if state is not None:
        return Fork(str(state), state.step or 0, True)
    number = None if isinstance(step, str) else step_of(step)
    if not isinstance(parent, str) or not parent or number is None:
        raise RankzeroError(
            "USAGE",
            "init() got %s=%s and %s=%s" % (names[0], repr(parent)[:200], names[1], repr(step)[:200]),
            "Pass both: the ID, key or name of a run, and a non-negative integer step. Or pass only a state.",
        )
    return Fork(parent, number)


def find_parent(
    fork: Fork | None, env: Mapping[str, str], directory: str, may_resume: bool
) -> str | RankzeroError | None:
    """The parent's directory.

    If this may be a resumed fork, whose parent can be gone, the error is returned instead of raised.
    """
    if fork is None:
        return None
    if _is_launched(env) and fork.parent == env.get(VARIABLES[0]) and os.path.isabs(fork.parent):
        return fork.parent  # `rankzero run` has looked it up.
    try:
        answer = ask(env, ["fork-parent", "--dir=%s" % directory, "--from=%s" % as_native(fork.parent)])
        return str(answer["dir"])
    except RankzeroError as error:
        if may_resume or _is_launched(env):
            return error
        raise


def inherited_optimizer_steps(request: Mapping[str, Any], role: str) -> int | None:
    """Where the automatic metrics of a fork continue, so that they replace none of the copied ones."""
    state = run_state.parse({run_state.KEY: request.get("forkState")})
    if state is not None:
        return state.optimizer_steps
    return run_state.continuation_in(request["forkFrom"], role)[1].get("optimizerSteps")
