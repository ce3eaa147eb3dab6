"""Validates `resume`, and rewinds runs for the framework integrations.

The validation is that of lib/logger/selection/resuming.ts.
"""

from collections.abc import Mapping
from typing import Any
from weakref import WeakSet

from .._base.settings import Settings
from ..errors import RankzeroError
from ..types import Run

MODES = ("allow", "must", "never")

_trained: "WeakSet[Run]" = WeakSet()


def resume_request(
    options: Mapping[str, Any], env: Mapping[str, str], settings: Settings, pool: bool
) -> dict[str, Any]:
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
            "USAGE",
            "resume is '%s', but there is no run key to find the run by" % mode,
            "Pass key= to init(), or set RANKZERO_KEY.",
        )
    if mode is None and pool and settings.key is not None and not launched:
        mode = "allow"
    return {} if mode is None else {"resume": mode}


def begin_training(run: Run, restored_step: int | None, state: Mapping[str, str] | None) -> None:
    """Rewinds a run to the checkpoint that its first training restored, if any. It may have no `state`.

    A later training in the process, such as fine-tuning the best checkpoint, must not hide the first one.
    """
    is_first = run not in _trained
    _trained.add(run)
    if is_first and state is not None and all(state.values()):
        run.load_state_dict(state)
    elif is_first and run.resumed and restored_step:
        run.resume(restored_step)
