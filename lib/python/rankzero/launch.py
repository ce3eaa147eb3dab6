"""For launchers that start their own workers. lib/launch/session.ts is the same for Node."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
from contextlib import suppress
from typing import Any, Dict, NamedTuple, Optional

from ._reader.frames import command_of
from ._reader.process import start_command
from .errors import RankzeroError

__all__ = ["Session", "SessionResult", "open_session"]


class SessionResult(NamedTuple):
    """The result of `Session.end`, for the session's first run.

    Attributes:
        id: The run ID.
        status: Such as `finished`. None on other nodes than the head, and if the run has not ended.
    """

    id: str
    status: Optional[str]


def open_session(**options: Any) -> "Session":
    """Opens a run and takes the lock on its key. It changes neither signal handlers nor `os.environ`.

    Args:
        **options: `world_size`, `local_world_size`, `nodes`, `node_rank`, and the settings of `rankzero run`
            in snake case, such as `on_hang`.

    Raises:
        RankzeroError: `COLLISION` if another job holds the key, or `USAGE` for a wrong option.
    """
    return Session(options)


class Session:
    """One node's part in a job. As a context manager, it calls `end()`, and an exception fails the run.

    Attributes:
        id: The ID of the session's first run.
        dir: Its directory, which `read()` accepts.
    """

    def __init__(self, options: Dict[str, Any]) -> None:
        self._lock = threading.RLock()
        self._result: Optional[SessionResult] = None
        self._pid = os.getpid()
        # Detached, so that it outlives a killed launcher.
        self._process = start_command([*command_of("open a session"), "session"], None)
        try:
            command = [sys.executable, *sys.argv]
            attempt = self._ask(options=_in_camel_case(options), command=command, pid=self._pid)
        except BaseException:
            self._close()
            raise
        self.id: str = attempt["id"]
        self.dir: str = attempt["dir"]
        self._env: Dict[str, str] = attempt["env"]

    def env(
        self, rank: int, local_rank: Optional[int] = None, rendezvous: Optional[str] = None
    ) -> Dict[str, str]:
        """Returns the whole environment for a worker of the present attempt.

        Args:
            rank: Its rank among the workers of all nodes.
            local_rank: Its number on this node. Defaults to `rank` modulo `local_world_size`.
            rendezvous: `host:port` of the workers' own rendezvous. Defaults to a free local port, or to
                port 29500 of `head`.
        """
        self._check_open()
        env = dict(self._env)
        local = rank % int(env["LOCAL_WORLD_SIZE"]) if local_rank is None else local_rank
        for scope, value in (("", rank), ("LOCAL_", local)):
            size = int(env[scope + "WORLD_SIZE"])
            if value not in range(size):
                remedy = "Pass a number from 0 to %d." % (size - 1)
                raise RankzeroError("USAGE", "%sRANK cannot be %r" % (scope, value), remedy)
            env[scope + "RANK"] = env["RANKZERO_%sRANK" % scope] = "%d" % value
        if rendezvous is not None:
            address = re.fullmatch(r"\[?(.+?)\]?:(\d+)", rendezvous)
            if address is None:
                raise RankzeroError("USAGE", "rendezvous is %r" % rendezvous, "Pass host:port.")
            env["MASTER_ADDR"], env["MASTER_PORT"] = address.groups()
        return env

    def exited(self, rank: int, returncode: int, pid: Optional[int] = None, killed: bool = False) -> None:
        """Records how a worker ended.

        Args:
            rank: Its rank.
            returncode: Its exit status, or minus the number of the signal that ended it.
            pid: Its process ID.
            killed: The launcher stopped it, so this is no failure of its own.
        """
        self._tell(type="exited", rank=rank, pid=pid, killed=killed, **_exit_of(returncode))

    def restart(self, world_size: Optional[int] = None, local_world_size: Optional[int] = None) -> None:
        """Starts the next attempt, which continues the run. Call it after all workers have exited.

        Args:
            world_size: Workers on all nodes, if that changes.
            local_world_size: Workers on this node. Defaults to `world_size` divided by `nodes`.
        """
        self._check_open()
        self._env = self._ask(type="restart", worldSize=world_size, localWorldSize=local_world_size)["env"]

    def end(self, returncode: Optional[int] = None) -> SessionResult:
        """Ends the run, waits for its delivery and frees the key. A second call returns the same result.

        Args:
            returncode: That of the job, as in `exited`. Defaults to the first failure of the last attempt.
        """
        with self._lock:
            if self._result is None:
                try:
                    reply = self._ask(type="end", **_exit_of(returncode))
                finally:
                    self._close()
                self._result = SessionResult(reply["id"], reply["status"])
            return self._result

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, kind: object, error: Optional[BaseException], traceback: object) -> None:
        if os.getpid() != self._pid:
            return  # A forked worker is leaving the block.
        is_clean = error is None or (isinstance(error, SystemExit) and not error.code)
        self.end(None if is_clean else -signal.SIGINT if isinstance(error, KeyboardInterrupt) else 1)

    def _check_open(self) -> None:
        if self._result is not None:
            raise RankzeroError("USAGE", "the session has ended", "Open another one.")

    def _tell(self, **request: Any) -> None:
        line = json.dumps(request, default=os.fspath).encode() + b"\n"
        assert self._process.stdin is not None
        with self._lock, suppress(OSError, ValueError):  # The next `_ask` reports a supervisor that is gone.
            self._process.stdin.write(line)
            self._process.stdin.flush()

    def _ask(self, **request: Any) -> Any:
        replies = self._process.stdout
        assert replies is not None
        with self._lock:
            self._tell(**request)
            line = b"" if replies.closed else replies.readline()
        if not line:
            remedy = "See stderr; rankzero sync --all delivers what the workers have logged."
            raise RankzeroError("INTERNAL", "the session's supervisor has exited", remedy)
        reply = json.loads(line)
        if "error" in reply:
            raise RankzeroError(*(reply["error"][field] for field in ("code", "message", "remedy")))
        return reply

    def _close(self) -> None:
        for pipe in filter(None, (self._process.stdin, self._process.stdout)):
            with suppress(OSError):
                pipe.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(1)


def _in_camel_case(options: Dict[str, Any]) -> Dict[str, Any]:
    return {
        re.sub("_(.)", lambda part: part[1].upper(), name): value
        for name, value in options.items()
        if value is not None
    }


def _exit_of(returncode: Optional[int]) -> Dict[str, Any]:
    if returncode is None or returncode >= 0:
        return {"exitCode": returncode}
    names = {each.value: each.name for each in signal.Signals}
    return {"signalCode": names.get(-returncode, "SIG%d" % -returncode)}
