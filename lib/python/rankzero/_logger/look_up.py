"""Finds an artifact version, and brings its files to this machine (lib/artifact/use.ts)."""

from typing import Any

from .._base.texts import as_native
from .._reader.frames import ask_json
from ..errors import RankzeroError
from ..types import Run
from .projects import project_of


def look_up(run: Run, directory: str, what: str, reference: str, as_run: bool = True) -> Any:
    """Raises LookupError if there is no such version, and RankzeroError if there may be one.

    With `as_run=False`, `latest` is the project's, and earlier calls of the run are not awaited.
    """
    project = project_of(run)
    scope = [] if project is None else ["--project=%s" % as_native(project)]
    caller: list[str] = getattr(run, "_caller_flags", list)() if as_run else []
    try:
        return ask_json(["--what", what, "--dir", directory, *scope, *caller, "--", as_native(reference)])
    except RankzeroError as error:
        if error.code == "USAGE":
            raise LookupError(str(error).rstrip(".")) from None
        raise
    except OSError as error:
        raise RankzeroError("UNAVAILABLE", "cannot get %s: %s" % (reference, error), "Try again.") from None
