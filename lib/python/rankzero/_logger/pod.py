"""Says it when the run of a pod turns out to be its own: the agent marks the journal (core-pod.ts)."""
import os
from typing import Callable

from .._base.format import APART_AT
from .._journal.writer import Journal

OWN_RUN = (
    "cannot find the other pods of this job, so this pod logs to a separate run. To log to one run, "
    "give all pods a shared volume for --dir (RANKZERO_DIR), or the same secret in RANKZERO_SECRET_FILE"
)


class PodNews:
    def __init__(self, journal: Journal, say: Callable[[str], None]) -> None:
        self._journal = journal
        self._say = say
        self._fd = -1
        self._told = False
        self.look()

    def look(self) -> None:
        """Holds the journal as well: it may be delivered and gone at the next look."""
        if self._told:
            return
        try:
            if self._fd < 0 and self._journal.path:
                self._fd = os.open(self._journal.path, os.O_RDONLY | os.O_CLOEXEC)
            if self._fd < 0 or os.pread(self._fd, 1, APART_AT) != b"\1":
                return
        except OSError:
            return  # It may have another place at the next look.
        self._told = True
        self._say(OWN_RUN)

    def end(self) -> None:
        self.look()
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
