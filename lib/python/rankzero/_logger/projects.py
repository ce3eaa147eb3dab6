"""The project of a run, in which bare artifact names are looked up first."""
import json
import os
from typing import Optional

from ..types import Run, SilentRun


def project_of(run: Optional[Run]) -> Optional[str]:
    """Returns None if there is no run, or if it names no project and has not started yet."""
    if run is None or isinstance(run, SilentRun):
        return None
    named: Optional[str] = dict(getattr(run, "_named", ())).get("project")
    if named is not None:
        return named
    directory = run.dir
    if directory is None:
        return None
    try:
        # A configuration file, another rank or the run that was resumed may have set it.
        with open(os.path.join(directory, "status.json"), encoding="utf-8") as file:
            return str(json.load(file)["project"])
    except (OSError, ValueError, KeyError):
        return None
