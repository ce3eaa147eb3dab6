"""The project of a run, to which bare artifact names belong."""

from ..types import Run, SilentRun
from .status_file import read_status


def project_of(run: Run | None) -> str | None:
    """Returns None if there is no run, or if it names no project and has not started yet.

    Raises RankzeroError if the run's disk does not respond: another project may have the same names.
    """
    if run is None or isinstance(run, SilentRun):
        return None
    named: str | None = dict(getattr(run, "_named", ())).get("project")
    if named is not None:
        return named
    # A configuration file, another rank or the run that was resumed may have set it.
    status = read_status(run.dir)
    return str(status["project"]) if "project" in status else None
