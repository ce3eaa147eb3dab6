"""For launchers that start their own workers. lib/launch/launcher-api/session.ts is the same for Node."""

import json
import os
import re
import select
import signal
import subprocess
import sys
import threading
import weakref
from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple, Union

from ._reader.follow import events_of
from ._reader.frames import command_of
from ._reader.process import start_command
from .errors import RankzeroError
from .reading import follow_options, read_run

__all__ = ["Pending", "RunResult", "Session", "SessionResult", "SessionRun", "WorkerFailure", "open_session"]

Backend = Literal[
    "local", "jsonl", "tensorboard", "comet", "mlflow", "wandb", "otlp", "kafka", "s3", "webhook"
]
Tracker = Literal["wandb", "wandb+", "tensorboard", "tensorboard+", "comet"]
Status = Literal["finished", "failed", "killed", "preempted", "partial", "lost"]

ABORT_POLL_MS = 100
FORWARD_INTERRUPTS = 'trap "kill -INT -$0; again=1" INT; while again=; read -r _; [ "$again" ]; do :; done'


class Pending(NamedTuple):
    """What one destination of a run still lacks.

    Attributes:
        backend: The backend, or `local` for the run directory. With no points and files, it lacks the
            run's end.
        points: How many points it lacks; None if that is unknown.
        files: How many assets and artifact versions it lacks; None if that is unknown.
        fault: Why it takes nothing, if that is known.
    """

    backend: str
    points: int | None
    files: int | None
    fault: str | None


class SessionRun(NamedTuple):
    """One run of a session.

    Attributes:
        id: The run ID. None if the run could not be created yet, as on a full disk.
        status: Such as `finished`. None on other nodes than the head, and if the run has not ended.
        links: Its page at each tracker that has one, by backend.
        pending: What `Session.sync` would deliver. Empty if everything has arrived.
    """

    id: str | None
    status: Status | None
    links: dict[str, str]
    pending: list[Pending]


class SessionResult(NamedTuple):
    """The result of `Session.end` and `Session.sync`.

    Attributes:
        id: The ID of the first run. If the script has resumed a run by its own key, the ID of that one.
        status: That of the whole job: the worst of its runs, without failures that a retry has repaired.
            None on other nodes than the head, and if it depends on a run that has not ended.
        runs: All runs, in the order in which they began.
    """

    id: str
    status: Status | str | None
    runs: list[SessionRun]


class WorkerFailure(NamedTuple):
    """A failed worker that rankzero did not stop.

    Attributes:
        rank: Its rank among the workers of all nodes.
        pid: Its process ID.
        exit_code: Its exit status; None after a signal.
        signal_code: The name of the signal that ended it, or None.
        exception: The `type` and `message` of its uncaught exception, if that is known.
    """

    rank: int
    pid: int
    exit_code: int | None
    signal_code: str | None
    exception: dict[str, str] | None


class RunResult(NamedTuple):
    """The result of `Session.run`.

    Attributes:
        failures: In the order of their exits, without the workers that rankzero stopped.
        stopped: `should_stop()` has returned true in a worker, or a signal or `abort` has stopped them.
        runs: The IDs of the runs that the workers have logged to, in the order of their first `init()`.
    """

    failures: list[WorkerFailure]
    stopped: bool
    runs: list[str]


def open_session(
    *,
    world_size: int | None = None,
    local_world_size: int | None = None,
    nodes: int | None = None,
    node_rank: int | None = None,
    head: str | None = None,
    project: str | None = None,
    name: str | None = None,
    key: str | None = None,
    resume: Literal["allow", "must", "never"] | str | None = None,
    backend: Sequence[Backend] | str | None = None,
    take: Sequence[Tracker] | str | None = None,
    abort: threading.Event | None = None,
    **options: Union[str, float, bool, Sequence[str], "os.PathLike[str]", None],
) -> "Session":
    """Opens a run and takes the lock on its key. It changes neither signal handlers nor `os.environ`.

    Args:
        world_size: Workers on all nodes. Defaults to 1.
        local_world_size: Workers on this node. Defaults to `world_size` divided by `nodes`.
        nodes: How many nodes open a session for this job.
        node_rank: The number of this node. Node 0 is the head.
        head: The host of node 0, if workers run on other hosts.
        project: The project of the run.
        name: The name of the run.
        key: The run key.
        resume: `allow`, `must`, `never` or a run.
        backend: Where to send the runs. A string may have several names, with commas between them.
        take: The trackers whose calls to intercept, in the same form.
        abort: Setting it ends a wait for the key or the head node.
        **options: The other settings of `rankzero run` in snake case, such as `on_hang`.

    Raises:
        RankzeroError: `COLLISION` if another job holds the key, or `USAGE` for a wrong option.
        InterruptedError: `abort` was set.
    """
    options.update(world_size=world_size, local_world_size=local_world_size, nodes=nodes, node_rank=node_rank)
    options.update(head=head, project=project, name=name, key=key, resume=resume, backend=backend, take=take)
    return Session(options, abort)


class Session:
    """One node's part in a job. As a context manager, it calls `end()`, and an exception fails the run.

    Attributes:
        id: The ID of the session's first run.
        dir: Its directory, which `read()` accepts.
    """

    def __init__(self, options: dict[str, Any], abort: threading.Event | None = None) -> None:
        self._lock = threading.RLock()
        self._result: SessionResult | None = None
        self._pid = os.getpid()
        self._is_running = False
        self._is_unused = True
        self._opening = {"options": _in_camel_case(options), "command": [sys.executable, *sys.argv]}
        self._job: Any = None
        self._attempt = self._start(abort)
        self.id: str = self._attempt["id"]
        self.dir: str = self._attempt["dir"]
        self._run_list: int | None = None
        if path := self._attempt.get("runList"):
            self._run_list = os.open(path, os.O_RDONLY)
            os.unlink(path)
            weakref.finalize(self, os.close, self._run_list)

    def _start(self, abort: threading.Event | None, **request: Any) -> Any:
        """Starts a supervisor, and returns its first reply."""
        cli = command_of("open a session")
        ours, theirs = os.pipe()
        self._replies = os.fdopen(ours, "rb")
        try:
            # Detached, so that it outlives a killed launcher.
            self._process = start_command([*cli, "session", str(theirs)], None, theirs, has_stdout=False)
        finally:
            os.close(theirs)
        try:
            self._send(**self._opening, **request, pid=self._pid, isSnakeCase=True)
            if not self._awaits_reply(abort):
                raise InterruptedError("opening the session was aborted")
            return self._reply()
        except BaseException:
            self._close()
            raise

    def run(
        self,
        command: Sequence[Union[str, "os.PathLike[str]"]],
        cwd: Union[str, "os.PathLike[str]"] = ".",
        env: Mapping[str, str | None] | None = None,
        abort: threading.Event | None = None,
    ) -> RunResult:
        """Starts this node's workers as `rankzero run --nproc` does, and returns when all have exited.

        Args:
            command: The program and its arguments.
            cwd: The workers' directory.
            env: Extra variables. None removes one.
            abort: Setting it stops the workers with SIGTERM, and 10 s later with SIGKILL.

        Raises:
            RankzeroError: `NOT_FOUND` or `NOT_EXECUTABLE` if the command cannot start.
        """
        forward = ["/bin/sh", "-c", FORWARD_INTERRUPTS, str(self._process.pid)]
        with self._lock, subprocess.Popen(forward, stdin=subprocess.PIPE) as forwarder:
            self._check_open()
            self._send(type="run", command=command, cwd=os.path.abspath(cwd), env=dict(env or {}))
            self._is_running = True
            try:
                if not self._awaits_reply(abort):
                    self._send(type="stop")
                reply = self._reply()
            finally:
                self._stop_workers()
                forwarder.kill()
        fields = ("rank", "pid", "exitCode", "signalCode", "exception")
        failures = [WorkerFailure(*map(one.get, fields)) for one in reply["failures"]]
        return RunResult(failures, reply["stopped"], reply["runs"])

    def variables(
        self, rank: int | None = None, local_rank: int | None = None, rendezvous: str | None = None
    ) -> dict[str, str]:
        """Returns only the variables that `env` adds, for `docker run -e` or ssh.

        Args:
            rank: As for `env`.
            local_rank: As for `env`.
            rendezvous: As for `env`.
        """
        env = self.env(rank, local_rank, rendezvous)
        return {name: env[name] for name in self._attempt["added"] if name in env}

    def env(
        self, rank: int | None = None, local_rank: int | None = None, rendezvous: str | None = None
    ) -> dict[str, str]:
        """Returns the whole environment for a worker that you start yourself.

        Args:
            rank: Its rank among the workers of all nodes. Omit it for a command that assigns the ranks.
            local_rank: Its number on this node. Defaults to `rank` modulo `local_world_size`.
            rendezvous: `host:port` of the workers' own rendezvous. Defaults to a free local port, or to
                port 29500 of `head`.
        """
        self._check_open()
        self._is_unused = False
        if rank is None:
            return dict(self._attempt["jobEnv"])
        env: dict[str, str] = dict(self._attempt["env"])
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

    def exited(self, rank: int, returncode: int, pid: int | None = None, killed: bool = False) -> None:
        """Records how a worker ended.

        Args:
            rank: Its rank.
            returncode: Its exit status, or minus the number of the signal that ended it.
            pid: Its process ID.
            killed: The launcher stopped it, so this is no failure of its own.
        """
        self._send(type="exited", rank=rank, pid=pid, killed=killed, **_exit_of(returncode))

    def follow(
        self, metrics: str | Iterable[str] | None = None, cursor: str | None = None, all_runs: bool = False
    ) -> Generator[dict[str, Any], None, None]:
        """Yields the events of the run `id`, or of all runs, until they end. That takes a call of `end`.

        Each event has the ID of its run in `run`. `Session.run` blocks, so iterate in another thread.

        Args:
            metrics: A name, a glob, or several of them. Defaults to all but `sys/*`.
            cursor: The `cursor` of the event to continue after.
            all_runs: Also follow the session's later runs, each from its start. It excludes `cursor`.
        """
        if not all_runs:
            reader = read_run(self.dir, None)
            return ({**event, "run": reader.id} for event in reader.follow(metrics, cursor))
        if self._run_list is None:
            raise RankzeroError("USAGE", "the session has no list of its runs", "Follow each with read().")
        return self._follow_all(follow_options(metrics, cursor), self._run_list)

    def _follow_all(self, options: list[str], run_list: int) -> Generator[dict[str, Any], None, None]:
        # As a method, the generator keeps the session alive, and with it the descriptor.
        yield from events_of([*options, "--run-list=%d" % run_list], run_list)

    def request_stop(self) -> None:
        """Makes `should_stop()` return true on all ranks, until the next `run` or `restart`.

        Call it from another thread or a signal handler while `run` waits.
        """
        assert self._process.stdin is not None
        # Without the lock, which `run` holds. A pipe does not split so short a write.
        with suppress(OSError, ValueError):
            os.write(self._process.stdin.fileno(), b'{"type": "request-stop"}\n')

    def restart(
        self,
        world_size: int | None = None,
        local_world_size: int | None = None,
        nodes: int | None = None,
    ) -> None:
        """Starts the next attempt, which continues the run. Call it after all workers have exited.

        Args:
            world_size: Workers on all nodes, if that changes.
            local_world_size: Workers on this node. Defaults to `world_size` divided by `nodes`.
            nodes: The number of nodes, if that changes.
        """
        self._check_open()
        self._attempt = self._ask(
            type="restart", worldSize=world_size, localWorldSize=local_world_size, nodes=nodes
        )

    def end(self, returncode: int | None = None) -> SessionResult:
        """Ends the runs, waits for their delivery and frees the key. A second call returns the same result.

        Args:
            returncode: That of the job, as in `exited`. Defaults to the first failure of the last attempt.
        """
        with self._lock:
            if self._result is None:
                outcome = _exit_of(returncode)
                try:
                    reply = self._ask(type="end", isUnused=self._is_unused, **outcome)
                finally:
                    self._close()
                self._result = self._result_of(reply)
            return self._result

    def sync(self) -> SessionResult:
        """Delivers what the runs have left pending, as `rankzero sync` does, and returns the new result.

        Raises:
            RankzeroError: `USAGE` before `end`.
        """
        with self._lock:
            if self._result is None:
                raise RankzeroError("USAGE", "the session is still open", "Call end() first.")
            reply = self._start(None, sync=self._job)
            self._close()
            return self._result_of(reply)

    def _result_of(self, reply: dict[str, Any]) -> SessionResult:
        self._job = reply["job"]
        if reply["id"] != self.id:
            self.id = reply["id"]
            self.dir = os.path.join(os.path.dirname(self.dir), reply["id"])
        runs = [
            SessionRun(run["id"], run["status"], run["links"], [Pending(**one) for one in run["pending"]])
            for run in reply["runs"]
        ]
        return SessionResult(reply["id"], reply["status"], runs)

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if os.getpid() != self._pid:
            return  # A forked worker is leaving the block.
        is_clean = error is None or (isinstance(error, SystemExit) and not error.code)
        self.end(None if is_clean else -signal.SIGINT if isinstance(error, KeyboardInterrupt) else 1)

    def _check_open(self) -> None:
        if self._result is not None:
            raise RankzeroError("USAGE", "the session has ended", "Open another one.")

    def _send(self, **request: Any) -> None:
        line = json.dumps(request, default=os.fspath).encode() + b"\n"
        assert self._process.stdin is not None
        with self._lock, suppress(OSError, ValueError):  # The next `_ask` reports a supervisor that is gone.
            self._process.stdin.write(line)
            self._process.stdin.flush()

    def _ask(self, **request: Any) -> Any:
        with self._lock:
            self._stop_workers()
            self._send(**request)
            return self._reply()

    def _stop_workers(self) -> None:
        """After an exception in `run`, such as KeyboardInterrupt, its reply is still due."""
        if self._is_running:
            self._send(type="stop", isInterrupt=True)
            with suppress(RankzeroError):
                self._reply()

    def _awaits_reply(self, abort: threading.Event | None) -> bool:
        """Returns False if `abort` is set first."""
        poll = select.poll()
        poll.register(self._replies, select.POLLIN)
        while abort is None or not abort.is_set():
            if poll.poll(None if abort is None else ABORT_POLL_MS):
                return True
        return False

    def _reply(self) -> Any:
        line = b"" if self._replies.closed else self._replies.readline()
        self._is_running = False
        if not line:
            remedy = "See stderr; rankzero sync --all delivers what the workers have logged."
            raise RankzeroError("INTERNAL", "the session's supervisor has exited", remedy)
        reply = json.loads(line)
        if "error" in reply:
            raise RankzeroError(*(reply["error"][field] for field in ("code", "message", "remedy")))
        return reply

    def _close(self) -> None:
        for pipe in filter(None, (self._process.stdin, self._replies)):
            with suppress(OSError):
                pipe.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(1)


def _in_camel_case(options: dict[str, Any]) -> dict[str, Any]:
    return {
        re.sub("_(.)", lambda part: part[1].upper(), name): value
        for name, value in options.items()
        if value is not None
    }


def _exit_of(returncode: int | None) -> dict[str, Any]:
    returncode = getattr(returncode, "returncode", returncode)  # The result of subprocess.run().
    if returncode is None or returncode >= 0:
        return {"exitCode": returncode}
    names = {each.value: each.name for each in signal.Signals}
    return {"signalCode": names.get(-returncode, "SIG%d" % -returncode)}
