"""The `rankzero columns` process. One is kept between reads, because starting Node costs more than most."""

import atexit
import json
import os
import re
import selectors
import subprocess
import sys
from contextlib import suppress
from time import monotonic
from typing import Any

from .._base.messages import say_line
from ..errors import RankzeroError

PIPE_BYTES = 1 << 20
"""Linux's default limit (/proc/sys/fs/pipe-max-size). A larger pipe blocks less often."""
REUSE_S = 10
"""Shorter than IDLE_MS in lib/cli/export/columns-loop.ts."""
PROGRESS = re.compile(rb"rankzero: (waiting for artifact .*)\n")
"""Printed at once. See lib/artifact/stall-timeout.ts."""

_idle: dict[int, "ReaderProcess"] = {}
"""By the ID of the process that started it. A thread takes it out to use it, so no lock is needed."""


def start_command(
    argv: list[str], stderr: int | None, fd: int | None = None, has_stdout: bool = True
) -> "subprocess.Popen[bytes]":
    """With pipes for stdin and stdout, and in a session of its own, which Ctrl-C does not reach.

    It inherits the descriptor `fd`. Unless `has_stdout`, it writes to our stdout.
    """
    try:
        process = subprocess.Popen(
            argv,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE if has_stdout else None,
            pass_fds=() if fd is None else (fd,),
            stderr=stderr,
            start_new_session=True,
        )
    except OSError as error:
        raise RankzeroError(
            "NOT_EXECUTABLE",
            "%s cannot be started: %s" % (argv[0], error.strerror),
            "Set RANKZERO_CLI to the path of the rankzero command.",
        ) from None
    if sys.platform == "linux" and process.stdout is not None:
        from fcntl import F_SETPIPE_SZ, fcntl

        with suppress(OSError):  # A user with many pipes gets no larger ones.
            fcntl(process.stdout, F_SETPIPE_SZ, PIPE_BYTES)
    return process


class ReaderProcess:
    """It uses no thread and no buffer, which a fork could find locked."""

    def __init__(self, command: list[str], arguments: list[str]) -> None:
        self._context = _context_of(command)
        self._owner = os.getpid()
        self._process = process = start_command([*command, *arguments], subprocess.PIPE)
        self._in, self._out, self._err = (
            pipe.fileno() for pipe in (process.stdin, process.stdout, process.stderr) if pipe is not None
        )
        self._selector = selectors.DefaultSelector()
        for pipe in (self._out, self._err):
            self._selector.register(pipe, selectors.EVENT_READ)
        self._stderr: list[bytes] = []
        self._first_byte = b""
        self._idle_since = 0.0

    def readinto(self, into: memoryview) -> int:
        """Reads stdout. Meanwhile it empties stderr, on which the process could otherwise block."""
        if self._first_byte:
            into[:1], self._first_byte = self._first_byte, b""
            return 1
        while all(key.fd != self._out for key, _ in self._selector.select()):
            if not self._read_stderr():
                self._selector.unregister(self._err)
        return os.readv(self._out, [into])

    def accepts(self, command: list[str], arguments: list[str]) -> bool:
        """Sends another request. False unless its answer has begun, and will equal that of a new process."""
        is_alive = monotonic() - self._idle_since < REUSE_S and self._process.poll() is None
        if not is_alive or self._context != _context_of(command):
            return False
        words = [os.fsencode(each).decode("utf-8", "replace") for each in arguments]
        request, first = json.dumps(words).encode() + b"\n", bytearray(1)
        with suppress(BrokenPipeError):
            while request:
                request = request[os.write(self._in, request) :]
            self._first_byte = bytes(first[: self.readinto(memoryview(first))])
        return bool(self._first_byte)

    def keep(self) -> None:
        self._idle_since = monotonic()
        if _idle.setdefault(self._owner, self) is not self:
            self.kill()

    def wait(self) -> tuple[int, str]:
        """Returns the exit status and stderr."""
        with self._process, self._selector:
            while self._read_stderr():
                pass
        return self._process.returncode, b"".join(self._stderr).decode("utf-8", "replace")

    def kill(self) -> None:
        # What a wrapper script has started ends when the pipes are closed.
        with self._process, self._selector:
            if self._process.poll() is None:
                self._process.kill()

    def _read_stderr(self) -> bool:
        data = os.read(self._err, PIPE_BYTES)
        for line in PROGRESS.findall(data):
            say_line(None, line.decode("utf-8", "replace"))
        self._stderr.append(PROGRESS.sub(b"", data))
        return bool(data)


def kept_or_new(command: list[str], arguments: list[str]) -> ReaderProcess:
    """A process that is answering `arguments`. The caller ends with its `keep`, `wait` or `kill`."""
    kept, is_accepted = _idle.pop(os.getpid(), None), False
    if kept is not None:
        try:
            is_accepted = kept.accepts(command, arguments)
        finally:
            if not is_accepted:
                kept.kill()
    return kept if kept and is_accepted else ReaderProcess(command, ["--stay", *arguments])


def _context_of(command: list[str]) -> Any:
    """What a new process would inherit."""
    try:
        return command, os.getcwd(), os.stat(".").st_ino, os.geteuid(), dict(os.environ)
    except OSError:
        return object()


@atexit.register
def stop_idle() -> None:
    # In a fork, Popen finds that the process is no child of it, and only closes its own pipes.
    while _idle:
        _idle.popitem()[1].kill()
