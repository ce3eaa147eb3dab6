"""Lets a rank see, without waiting, that a lower rank on its node has an experiment in the same run.

This only saves records. The aggregator chooses among the ranks that do write (lib/state/metadata/
comet-writers.ts), so any failure here leaves the rank a candidate.
"""

import hashlib
import os
import struct
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

OFD_GETLK, OFD_SETLK = 36, 37
"""Linux's locks of an open file, which other descriptors of the process do not release."""
READ, WRITE, UNLOCKED = 0, 1, 2
FLOCK = struct.Struct("hhqqi4x")
RANK_BITS = 22
LAUNCH_FIELDS = ("meeting", "job", "run", "dir", "launch", "jobRole", "worldSize")


class Election:
    """Each rank locks one byte of the journals' directory, so no file remains and a crash leaves no lock."""

    def __init__(self, directory: str, origin: Mapping[str, Any], rank: int) -> None:
        launch = repr([origin.get(name) for name in LAUNCH_FIELDS]).encode()
        self._start = int.from_bytes(hashlib.sha256(launch).digest()[:5], "big") << RANK_BITS
        self._rank, self._is_lost = rank, False
        self._fd: int | None = None
        if sys.platform == "linux" and sys.maxsize > 2**32:
            with suppress(OSError):
                self._fd = os.open(directory, os.O_RDONLY)
        # The kernel scans all locks of the directory, so those that cannot matter are not taken.
        if not self.is_lost():
            self._lock(OFD_SETLK, READ, rank, 1)

    def is_lost(self) -> bool:
        """Once true, it stays so, also after the lower rank has ended."""
        if self._rank and not self._is_lost:
            self._is_lost = self._lock(OFD_GETLK, WRITE, 0, self._rank) != UNLOCKED
        return self._is_lost

    def close(self) -> None:
        # A forked child shares the lock, and would keep it.
        self._lock(OFD_SETLK, UNLOCKED, self._rank, 1)
        fd, self._fd = self._fd, None
        if fd is not None:
            with suppress(OSError):
                os.close(fd)

    def _lock(self, command: int, kind: int, first: int, count: int) -> int:
        if self._fd is not None:
            import fcntl  # Lazy, for a fast start-up.

            with suppress(OSError):
                request = FLOCK.pack(kind, os.SEEK_SET, self._start + first, count, 0)
                return int(FLOCK.unpack(fcntl.fcntl(self._fd, command, request))[0])
        return UNLOCKED
