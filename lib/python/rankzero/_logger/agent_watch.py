"""Finds out why the agents that this process starts do not stay. A port of lib/daemon/agent-watch.ts.

Their stderr and exit statuses go to a file without a name. Unlike a pipe, it never blocks or breaks an agent
that outlives this process. An agent that has reached its aggregator leaves no status. No method raises.
"""

import os
import re
import threading
from collections.abc import Mapping

from .._base import process
from .._base.limits import (
    AGENT_ERROR_CHARS_MAX,
    AGENT_FAILURES_TOLD,
    AGENT_OUTPUT_BYTES_MAX,
    AGENT_WATCHES_MAX,
)
from .._journal import forks

EXIT_FORMAT = "\nrankzero-exit %d\n"
EXIT_LINE = rb"\nrankzero-exit (\d+)\n"
SECRET_NAME = r"(?:token|key|secret|pass(?:word|wd|phrase)?|credential|cookie|auth(?:orization)?|signature)s?"
SECRET_CHARS_MIN = 6
SECRET_PATTERNS = (
    r"()-----BEGIN [A-Z ]{0,20}PRIVATE KEY[\s\S]*?(?:-----END [A-Z ]{0,40}-----|\Z)",
    r"(://)\S{1,512}(?=@)",
    r"(?i)(\b(?:bearer|basic) +)\S+",
    r"(?i)((?:%s(?:_\w{1,10})?[\"']? *[=:]|--[\w-]{0,40}%s ) *)(?:\"[^\"\n]*\"|'[^'\n]*'|\S+)"
    % (SECRET_NAME, SECRET_NAME),
    r"()(?<![A-Za-z0-9])(?=[a-z]*[A-Z0-9])[A-Za-z0-9]{20,}",
)
"""The first group is kept. They hide more than lib/record/secrets.ts, which needs a working command."""

_lock = threading.RLock()
_is_told = False


class AgentWatch:
    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._fd: int | None = None
        self._is_closed = False
        self._offset = 0
        self._beat = 0.0
        """The heartbeat when an agent was last started."""
        self._failures = 0
        """Agents in a row that have failed."""
        self._error: str | None = None
        self._failed_at = 0.0
        self._is_killed = False

    def starting(self, beat: float) -> int | None:
        """Call for each start, with the last heartbeat. Returns `output` for `spawn_daemon`."""
        with _lock:
            self._poll()
            if self._has_worked(beat):
                self._failures = 0
            self._beat = beat
            if self._fd is None and not self._is_closed:
                self._fd = _open_unnamed()
            return self._fd

    def has_failed(self, beat: float) -> bool:
        """Whether an agent has failed, and none has written a heartbeat since."""
        with _lock:
            self._poll()
            return self._error is not None and self._failed_at >= beat

    def take_warning(self, beat: float, is_final: bool = False) -> str | None:
        """The warning about failed agents, once per process. With `is_final`, one failure is enough."""
        global _is_told
        with _lock:
            if _is_told or not self.has_failed(beat):
                return None
            if not is_final and (self._has_worked(beat) or self._failures < AGENT_FAILURES_TOLD):
                return None
            _is_told = True
            return (
                "the agent on %s failed, so this node's records are not delivered. "
                "Fix its error (rankzero doctor checks this node, and RANKZERO_CLI selects the command), "
                "then run rankzero sync --all here if the job has ended. %s"
                % (process.host_name(), self._error)
            )

    def close(self) -> None:
        """Frees the descriptor for good. What has been read is still reported."""
        with _lock:
            self._poll()
            if self._fd is not None:
                os.close(self._fd)
            self._fd, self._is_closed = None, True

    def _has_worked(self, beat: float) -> bool:
        """An agent has run since the last start, and has not ended with an error of its own."""
        return beat != self._beat and (not self.has_failed(beat) or self._is_killed)

    def _poll(self) -> None:
        if self._fd is None:
            return
        try:
            stat = os.fstat(self._fd)
            begin = max(self._offset, stat.st_size - AGENT_OUTPUT_BYTES_MAX)
            data = os.pread(self._fd, max(0, stat.st_size - begin), begin)
        except OSError:
            return  # The wait at exit still reports what is not delivered.
        # A line that was cut could show the end of a secret without its name.
        start = max(0, data.find(b"\n")) if begin > self._offset else 0
        for line in re.finditer(EXIT_LINE, data):
            output = data[start : line.start()].decode("utf-8", "replace")
            self._error = _describe(int(line[1]), output, self._env)
            self._failures = 0 if self._error is None else self._failures + 1
            self._failed_at = stat.st_mtime * 1000
            self._is_killed = int(line[1]) > 128
            start = line.end()
            self._offset = begin + start


def _describe(status: int, output: str, env: Mapping[str, str]) -> str | None:
    """None for status 0: the agent had finished its work, or had lost the election to another one."""
    if status == 0:
        return None
    text = re.sub(r"(?m)^ +at .*$|^rankzero: |\x1b\[[\d;]*m", "", output)
    secrets = [value for name, value in env.items() if re.search("(?i)%s(_|$)" % SECRET_NAME, name)]
    for secret in sorted(secrets, key=len, reverse=True):
        if len(secret) >= SECRET_CHARS_MIN and not secret.startswith("/"):
            text = text.replace(secret, "***")
    for pattern in SECRET_PATTERNS:
        text = re.sub(pattern, r"\1***", text)
    text = re.sub(r"[\s\x00-\x1f\x7f-\x9f]+", " ", text).strip()[-AGENT_ERROR_CHARS_MAX:]
    return "It exited with status %d%s" % (status, ": " + text if text else " and no message.")


def _open_unnamed() -> int | None:
    """Not in the run directory or TMPDIR, which may be on a network disk that hangs."""
    for directory in (process.SHARED_MEMORY, "/tmp"):
        path = os.path.join(directory, "rankzero-" + os.urandom(16).hex())
        fd = None
        try:
            fd = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_EXCL, 0o600)
            os.unlink(path)
            return fd
        except OSError:
            if fd is not None:
                os.close(fd)
    return None


_watches: dict[str, AgentWatch] = {}


def agent_watch_of(job: str, env: Mapping[str, str]) -> AgentWatch:
    """One agent serves all runs of a job, so they share a watch."""
    with _lock:
        watch = _watches.setdefault(job, AgentWatch(env))
        for name in list(_watches)[:-AGENT_WATCHES_MAX]:
            _watches.pop(name).close()
        return watch


def _after_fork() -> None:
    """Another thread of the parent may have held the lock, and the parent's agents are its own to report."""
    global _lock
    _lock = threading.RLock()
    _watches.clear()


forks.on_fork(_after_fork)
