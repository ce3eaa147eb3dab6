"""Opens the run of an experiment."""

import os
from typing import Any, Dict, NamedTuple, Optional, Set

from ..._logger import purpose
from ..._logger.agent import NO_API_KEY
from ..._logger.start import init
from ...types import Run
from ..shims import environment, say_once
from . import keys
from .settings import logged_in

KEY = "COMET_EXPERIMENT_KEY"

_used_keys: Set[Optional[str]] = set()


class Request(NamedTuple):
    key: Optional[str]
    resumes: bool
    project: Optional[str]
    api_key: Optional[str]
    workspace: Optional[str]
    is_offline: bool
    capture: bool


def key_of(given: Optional[str], mode: Optional[str]) -> Optional[str]:
    """The key in the environment is that of one experiment, and not of each that a loop creates."""
    default = logged_in.get(KEY) or os.environ.get(KEY) or None
    return given or (None if mode in (None, "create") and default in _used_keys else default)


def open_run(request: Request) -> Run:
    """Raises RankzeroError."""
    api_key = request.api_key or logged_in.get("COMET_API_KEY")
    for_daemons = {
        "RANKZERO_BACKEND": "comet",
        "RANKZERO_OFFLINE": "yes" if request.is_offline else None,
        "COMET_API_KEY": None if api_key == NO_API_KEY else api_key,
        "COMET_WORKSPACE": request.workspace or logged_in.get("COMET_WORKSPACE"),
    }
    project = request.project or logged_in.get("COMET_PROJECT_NAME")
    options: Dict[str, Any] = {"key": request.key, "project": project}
    if request.key is not None and request.resumes:
        options = keys.options_for(request.key, project or os.environ.get("COMET_PROJECT_NAME"))
    _used_keys.add(request.key)
    kind = "side" if purpose.current().kind == "side" else "id" if request.key else "drop-in"
    # Under `rankzero run`, these variables would override the key and project of the run that was found.
    names = (KEY, "COMET_PROJECT_NAME") if options["key"] != request.key else ()
    hidden = {name: os.environ.pop(name) for name in names if name in os.environ}
    try:
        with environment(for_daemons), purpose.opening_for(kind, alias=options["key"]):
            run = init(**options, capture=request.capture)
    finally:
        os.environ.update(hidden)
    if (
        os.environ.get("RANKZERO_RUN")
        and for_daemons["COMET_API_KEY"]
        and not os.environ.get("COMET_API_KEY")
    ):
        why = "an API key in code is ignored under rankzero run: set COMET_API_KEY in its environment"
        say_once("comet", "api_key", why)
    return run
