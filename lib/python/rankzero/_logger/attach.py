"""Asks which stored run this process continues, and after which step.

A port of lib/logger/selection/attach.ts.

The `rankzero attach` command decides, once for all ranks of a launch. Jobs that resume nothing never call it.
"""

import json
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .._base.bucket_dir import is_bucket_dir
from .._base.find_command import cli_of
from .._base.settings import Settings
from .._base.texts import as_native
from .._rank.detect import DEFAULT_ROLE, Identity
from .._rank.rendezvous import elastic_launch_of
from .._rank.select_run import Where
from ..errors import RankzeroError
from .agent import NATIVE_VARIABLES, NO_API_KEY, NOT_FOR_DAEMONS

REFUSALS = ("USAGE", "NO_SUCH_RUN", "COLLISION", "NOT_READABLE", "NOT_WRITABLE", "UNAVAILABLE")
"""The errors that init() raises. After any other, training goes on."""


class Attached(NamedTuple):
    meeting: str
    run: str | None = None
    resumed: bool = False
    last_step: int | None = None
    labels: Mapping[str, str] = {}
    """The key and name that `rankzero run` was given, if it did not open this run under them."""
    continuation: Mapping[str, Any] = {}
    """See `Continuation` in lib/record/run-state.ts."""
    stages_since: int | None = None
    """See `Attached` in lib/launch/selection/attach.ts."""
    stored_key: str | None = None
    """The key of a run that was found without one, as by its ID."""


class Request(NamedTuple):
    env: Mapping[str, str]
    pid: int
    identity: Identity
    place: Where
    settings: Settings
    mode: str | None
    """The resume mode, from init() or the environment."""


def attach(request: Request, say: Callable[[str], None]) -> Attached:
    """Raises RankzeroError if the resume mode cannot be satisfied."""
    env, place = request.env, request.place
    told = _from_supervisor(request)
    # A bucket that rejects the credentials would store nothing. A supervisor has checked that.
    is_unchecked = (
        is_bucket_dir(request.settings.dir) and request.identity.rank == 0 and "RANKZERO_MEETING" not in env
    )
    if told is None and (
        request.mode is not None or (place.is_first and (is_unchecked or _may_continue(env)))
    ):
        return ask_for_run(request, say, {})
    return _attached_of(told or {}, request)


def ask_for_run(request: Request, say: Callable[[str], None], flags: Mapping[str, Any]) -> Attached:
    """`flags`: further options of the command. Raises as `attach` does."""
    try:
        return _attached_of(ask(request.env, _arguments(request, flags)), request)
    except RankzeroError as error:
        if error.code in REFUSALS or request.mode == "must":
            raise
        say(
            "cannot look up the run to resume: %s. Steps start at 0, and the values may go to a new run. "
            "%s" % (error.message, error.remedy)
        )
        return _attached_of({}, request)


def told_by_supervisor(request: Request) -> Attached:
    return _attached_of(_object_of(request.env.get("RANKZERO_ATTACHED", "")) or {}, request)


def _attached_of(answer: Mapping[str, Any], request: Request) -> Attached:
    return Attached(
        answer.get("meeting") or request.place.meeting,
        answer.get("run"),
        answer.get("resumed") is True,
        answer.get("lastStep"),
        answer.get("labels") or {},
        answer.get("continuation") or {},
        answer.get("stagesSince"),
        stored_key=answer.get("storedKey"),
    )


def _was_restarted(env: Mapping[str, str], counter: str) -> bool:
    return env.get(counter, "0") not in ("", "0")


def _has_restart_count(env: Mapping[str, str]) -> bool:
    return _was_restarted(env, "SLURM_RESTART_COUNT") or _was_restarted(env, "TORCHELASTIC_RESTART_COUNT")


def is_restarted(request: Request) -> bool:
    """By a launcher or a requeue."""
    return request.place.is_restart or _has_restart_count(request.env)


def _may_continue(env: Mapping[str, str]) -> bool:
    return bool(env.get("RANKZERO_RESUME") or env.get("RANKZERO_ATTACHED")) or _has_restart_count(env)


def _from_supervisor(request: Request) -> dict[str, Any] | None:
    """What `rankzero run` found when it started, if that still holds for this process."""
    place = request.place
    if not place.is_first or place.earlier or _was_restarted(request.env, "TORCHELASTIC_RESTART_COUNT"):
        return None
    told = _object_of(request.env.get("RANKZERO_ATTACHED", ""))
    if told is None or (told.get("role") or DEFAULT_ROLE) != request.identity.role:
        return None
    provisional, project = told.get("provisional") or {}, request.settings.project
    if project is None and provisional.get("leavesProject") and request.identity.rank > 0:
        project = provisional["project"]
    if provisional and (told.get("run") is None or provisional.get("project") != project):
        return None
    if request.mode is not None and request.settings.key not in (None, told.get("key")):
        return None
    return None if request.mode == ("never" if told.get("resumed") else "must") else told


def _arguments(request: Request, flags: Mapping[str, Any]) -> list[str]:
    env, pid, identity, place, settings, mode = request
    options = {
        "dir": settings.dir,
        "meeting": place.meeting,
        "source": place.source,
        "rank": identity.rank,
        "world-size": identity.world_size,
        "pid": pid,
        "key": settings.key,
        "project": settings.project,
        "role": None if identity.role == DEFAULT_ROLE else identity.role,
        "resume": mode or env.get("RANKZERO_RESUME") or None,
        "earlier": place.earlier or None,
        "elastic": elastic_launch_of(env, identity),
        **flags,
    }
    given = [
        "--%s=%s" % (name, value if name == "dir" else as_native(str(value)))
        for name, value in options.items()
        if value is not None
    ]
    return ["attach", *given, *["--pool"] * identity.pool, *["--later"] * (not place.is_first)]


def ask(given: Mapping[str, str], words: list[str]) -> dict[str, Any]:
    """Runs a hidden command that answers with one line of JSON. Raises RankzeroError."""
    import subprocess  # Under `rankzero run`, trainers start without it.

    remedy = "Run rankzero doctor to check the installation."
    cli = cli_of(given)
    if cli is None:
        raise RankzeroError("INTERNAL", "the rankzero command was not found", remedy)
    env = {
        name: value if name in NATIVE_VARIABLES else as_native(value)
        for name, value in given.items()
        if name not in NOT_FOR_DAEMONS and value != NO_API_KEY
    }
    try:
        done = subprocess.run(
            cli + words, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=False
        )
    except (OSError, ValueError) as error:
        raise RankzeroError("INTERNAL", "the rankzero command did not start: %s" % error, remedy) from None
    answer = _object_of(done.stdout.decode("utf-8", "replace"))
    if answer is None:
        message = "rankzero %s exited with status %d" % (words[0], done.returncode)
        raise RankzeroError("INTERNAL", message, remedy)
    if "error" in answer:
        raise RankzeroError(*(str(answer["error"].get(part, "")) for part in ("code", "message", "remedy")))
    return answer


def _object_of(text: str) -> dict[str, Any] | None:
    try:
        value = json.loads(text)
    except ValueError:
        return None
    return value if isinstance(value, dict) else None
