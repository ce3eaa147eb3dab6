"""The trainer's side of the handshake by which it waits for the end of its run (lib/journal/exit-mark.ts)."""
import os
import struct
from contextlib import suppress

from .._base.format import PAGE_BYTES, TEXT_AT
from .header import OwnerHeader

REQUEST_AT = 208
REPLY_AT = 216
LATER = -1
"""In the request cell: the run has ended, and this process will wait when it exits."""


class ExitMark:
    """Keeps the journal open, so that the agent can answer after it has removed the file."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self._run: str | None = None

    @classmethod
    def announce(cls, path: str) -> "ExitMark | None":
        """Call before the journal is closed. None: the journal is gone, or no descriptor is left."""
        try:
            mark = cls(os.open(path, os.O_RDWR | os.O_CLOEXEC | os.O_NOFOLLOW))
        except OSError:
            return None
        mark._request(LATER)
        return mark

    def begin_exit(self, now_ms: int) -> None:
        self._request(now_ms)

    def heartbeat(self) -> float:
        """The agent's last heartbeat (ms since the epoch); 0 until the journal is delivered."""
        return max(0.0, self._reply())

    def released(self) -> str | None:
        """None until the agent releases this process; then the warning to print, or ''."""
        reply = self._reply()
        if reply >= 0:
            return None
        return self._read(TEXT_AT, int(min(PAGE_BYTES, -reply - 1))).decode("utf-8", "replace")

    @property
    def is_open(self) -> bool:
        return self._fd >= 0

    def run_id(self) -> str | None:
        """The agent may learn the run ID only after the journal was closed."""
        if self._run is None and self.is_open:
            self._run = OwnerHeader(None, self._fd).run_id()
        return self._run

    def close(self) -> None:
        self.run_id()
        fd, self._fd = self._fd, -1
        with suppress(OSError):
            os.close(fd)

    def _request(self, value: float) -> None:
        with suppress(OSError):  # The wait has a timeout.
            os.pwrite(self._fd, struct.pack("<d", value), REQUEST_AT)

    def _reply(self) -> float:
        return float(struct.unpack("<d", self._read(REPLY_AT, 8))[0])

    def _read(self, offset: int, length: int) -> bytes:
        try:
            return os.pread(self._fd, length, offset).ljust(length, b"\0")
        except OSError:
            return bytes(length)
