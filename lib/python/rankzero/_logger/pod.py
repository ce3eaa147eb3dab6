"""Warns when the agent marks the journal: a pod has a run of its own (core-pod.ts), or the rank is taken."""
import os
from typing import Callable

from .._base.format import APART_AT, CONFLICT_AT
from .._journal.writer import Journal

OWN_RUN = (
    "cannot find the other pods of this job, so this pod logs to a separate run. To log to one run, "
    "give all pods a shared volume for --dir (RANKZERO_DIR), or the same secret in RANKZERO_SECRET_FILE"
)
CONFLICT = (
    "rank conflict: another live process already logs as this rank, so the points of this one are excluded "
    "from the rows. Give each torchrun job a unique --rdzv-id. Within one job, give each group of processes "
    'its own role, as in init(role="rollout"), or use rank="auto" for a pool'
)


class PodNews:
    def __init__(self, journal: Journal, say: Callable[[str], None], is_pod: bool) -> None:
        self._journal = journal
        self._say = say
        self._fd = -1
        self._warnings = {CONFLICT_AT: CONFLICT, **({APART_AT: OWN_RUN} if is_pod else {})}
        self.look()

    def look(self) -> None:
        """Holds the journal as well: it may be delivered and gone at the next look."""
        try:
            if self._fd < 0 and self._journal.path:
                self._fd = os.open(self._journal.path, os.O_RDONLY | os.O_CLOEXEC)
            marked = [at for at in list(self._warnings) if os.pread(self._fd, 1, at) == b"\1"]
        except OSError:
            return  # It may have another place at the next look.
        for at in marked:
            warning = self._warnings.pop(at, None)
            if warning is not None:
                self._say(warning)

    def end(self) -> None:
        self.look()
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
