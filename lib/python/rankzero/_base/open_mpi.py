"""Restores the variables that `rankzero run` passes through Open MPI.

A port of lib/logger/selection/open-mpi.ts.
"""

from collections.abc import MutableMapping

from .process import boot_id


def restore_copies(env: MutableMapping[str, str]) -> None:
    """The copies are removed, so that a variable that is withheld from a child stays unset."""
    if "OMPI_COMM_WORLD_RANK" not in env:
        return
    mark = env.get("RANKZERO_SUPERVISOR")
    # On the supervisor's host, a missing variable was unset on purpose. Another job's copies do not apply.
    is_inherited = mark is not None and (
        mark != env.get("OMPI_RANKZERO_SUPERVISOR") or mark.endswith(":" + boot_id())
    )
    for name in list(env):
        if name.startswith("OMPI_RANKZERO_") or name == "OMPI_COMET_API_KEY":
            value = env.pop(name)
            if not is_inherited:
                env.setdefault(name[len("OMPI_") :], value)
