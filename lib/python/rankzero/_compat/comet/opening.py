"""Opens the run of an experiment."""

import os
import sys
from contextlib import suppress
from typing import Any, NamedTuple

from ..._logger import purpose
from ..._logger.agent import NO_API_KEY
from ..._logger.start import init, init_separate
from ..._logger.status_file import read_status
from ...types import Run
from ..destinations import add_choices
from ..shims import environment, say_once
from . import keys
from .config_files import entries
from .settings import get_config, logged_in, warn_of_readable_key

KEY = "COMET_EXPERIMENT_KEY"

_used_keys: set[str | None] = set()


class Request(NamedTuple):
    key: str | None
    resumes: bool
    project: str | None
    api_key: str | None
    choices: dict[str, Any]
    """See `TrackerChoices` in lib/record/destination.ts."""
    is_offline: bool
    capture: bool


def key_of(given: str | None, mode: str | None) -> str | None:
    """The key in the environment is that of one experiment, and not of each that a loop creates."""
    default = get_config("comet.experiment_key") or None
    return given or (None if mode in (None, "create") and default in _used_keys else default)


def _for_daemons(api_key: str | None, is_offline: bool) -> dict[str, str | None]:
    api_key = api_key or logged_in.get("COMET_API_KEY")
    return {
        "RANKZERO_BACKEND": "comet",
        "RANKZERO_OFFLINE": "yes" if is_offline else None,
        "COMET_API_KEY": None if api_key == NO_API_KEY else api_key,
    }


def has_comet_backend(run: Run | None) -> bool:
    """A resumed run keeps the backends that it had."""
    default = "" if os.environ.get("RANKZERO_MEETING") else "comet"
    if "comet" in (name.strip() for name in (os.environ.get("RANKZERO_BACKEND") or default).split(",")):
        return True
    if run is not None and run.resumed:
        with suppress(ValueError, KeyError, TypeError):
            status = read_status(run.dir)
            return any(one["name"] == "comet" for one in status["backends"])
    return False


def note_disabled() -> None:
    """Tells `rankzero run --take comet` why its run may stay empty. See take/sitecustomize.py."""
    with suppress(Exception):
        vars(sys)["_rankzero_tell_supervisor"]("disabled", "comet")


def join_run(key: str, project: str, api_key: str | None) -> Run:
    """Joins as an evaluation job does, whose role has no say in the status. Raises RankzeroError."""
    # The run keeps its backends. Adding Comet would upload the whole history of a local run.
    with environment({**_for_daemons(api_key, False), "RANKZERO_BACKEND": None}):
        return init_separate(
            key=key, project=project, role="api", resume="must", capture=False, is_guest=True
        )


def open_run(request: Request) -> Run:
    """Raises RankzeroError."""
    for_daemons = _for_daemons(request.api_key, request.is_offline)
    project = request.project or logged_in.get("COMET_PROJECT_NAME")
    options: dict[str, Any] = {"key": request.key, "project": project}
    kind = "drop-in"
    if request.key is not None and request.resumes:
        kind = "id"
        options = keys.options_for(request.key, project or os.environ.get("COMET_PROJECT_NAME"))
    _used_keys.add(request.key)
    if purpose.current().kind == "side":
        kind = "side"
    # Under `rankzero run`, these variables would override the key and project of the run that was found.
    names = (KEY, "COMET_PROJECT_NAME") if options["key"] != request.key else ()
    hidden = {name: os.environ.pop(name) for name in names if name in os.environ}
    try:
        opening = purpose.opening_for(kind, alias=options["key"], choices=request.choices)
        with environment(for_daemons), opening:
            run = init(**options, capture=request.capture)
    finally:
        os.environ.update(hidden)
    if run.rank == 0 and not os.environ.get("RANKZERO_MEETING"):
        warn_of_readable_key()
    if (
        os.environ.get("RANKZERO_RUN")
        and for_daemons["COMET_API_KEY"]
        and not os.environ.get("COMET_API_KEY")
        and for_daemons["COMET_API_KEY"] != getattr(entries().get("COMET_API_KEY"), "value", None)
    ):
        why = "an API key in code is ignored under rankzero run: set COMET_API_KEY in its environment"
        say_once("comet", "api_key", why)
    add_choices(run, "comet", request.choices)
    return run
