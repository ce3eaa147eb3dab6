"""Validates `resume`, `fork_from` and `fork_step`. A port of lib/logger/resuming.ts."""
from typing import Any, Dict, Mapping

from .._base.settings import Settings
from .._base.values import step_of
from ..errors import RankzeroError

MODES = ("allow", "must", "never")


def resume_request(
    options: Mapping[str, Any], env: Mapping[str, str], settings: Settings, pool: bool
) -> Dict[str, Any]:
    """The fields of the `open` record that say which run to continue. Raises RankzeroError."""
    mode = options["resume"]
    if mode is not None and mode not in MODES:
        message = "init(resume=) is %s: not a resume mode" % repr(mode)[:200]
        raise RankzeroError("USAGE", message, 'Pass "allow", "must" or "never".')
    launched = bool(env.get("RANKZERO_RUN") or env.get("RANKZERO_MEETING"))
    # Any other value of the variable names a run, for `rankzero run`.
    if env.get("RANKZERO_RESUME") in MODES and (mode is None or launched):
        mode = env["RANKZERO_RESUME"]
    if mode is not None and settings.key is None and not launched:
        raise RankzeroError(
            "USAGE", "resume is '%s', but there is no run key to find the run by" % mode,
            "Pass key= to init(), or set RANKZERO_KEY.",
        )
    if mode is None and pool and settings.key is not None and not launched:
        mode = "allow"
    return {**({} if mode is None else {"resume": mode}), **_fork_request(options)}


def _fork_request(options: Mapping[str, Any]) -> Dict[str, Any]:
    parent, step = options["fork_from"], options["fork_step"]
    if parent is None and step is None:
        return {}
    if not isinstance(parent, str) or not parent or step_of(step) is None:
        raise RankzeroError(
            "USAGE", "init() got fork_from=%s and fork_step=%s" % (repr(parent)[:200], repr(step)[:200]),
            "Pass both: the ID, key or name of a run, and a non-negative integer step.",
        )
    return {"forkFrom": parent, "forkStep": step_of(step)}
