"""`rankzero.launch` against a scripted supervisor. test/launch runs it with the real one."""

import json
import os
import signal
import subprocess
import threading
from pathlib import Path
from unittest import mock

from rankzero import launch
from rankzero.errors import RankzeroError

from .support import ClientTest

WORKER_ENV = {
    "HOME": "/home/a",
    "RANKZERO_RUN": "r1",
    "WORLD_SIZE": "4",
    "LOCAL_WORLD_SIZE": "2",
    "MASTER_ADDR": "head",
    "MASTER_PORT": "29500",
}
OPENED = {
    "id": "r1",
    "dir": "/runs/r1",
    "env": WORKER_ENV,
    "jobEnv": {"HOME": "/home/a", "RANKZERO_RUN": "r1"},
    "added": ["RANKZERO_RUN", "RANK", "WORLD_SIZE"],
}
ERROR = {"error": {"code": "COLLISION", "message": "the key is held", "remedy": "Use another key."}}
ENDED = {"id": "r1", "status": "finished", "runs": [], "job": {}}
EXIT = object()


class Supervisor:
    """Stands for the process. `replies` maps the type of a request to its reply, or to a function."""

    pid = 2**22 + 1  # Above Linux's limit, so a forwarded interrupt reaches no process.

    def __init__(self, **replies):
        self.replies = {"open": OPENED, "end": ENDED, **replies}
        self.requests = []

    def start(self, argv, stderr, replies, has_stdout):
        ours, theirs = os.pipe()
        self.stdin = os.fdopen(theirs, "wb")
        self._thread = threading.Thread(target=self._serve, args=(ours, os.dup(replies)), daemon=True)
        self._thread.start()
        return self

    def wait(self, timeout):
        self._thread.join(timeout)

    def types(self):
        return [request.get("type", "open") for request in self.requests]

    def _serve(self, requests, replies):
        with open(requests, "rb") as lines, open(replies, "wb", buffering=0) as out:
            for request in map(json.loads, lines):
                self.requests.append(request)
                reply = self.replies.get(request.get("type", "open"))
                reply = reply() if callable(reply) else reply
                if reply is EXIT:
                    return
                if reply is not None:
                    out.write(json.dumps(reply).encode() + b"\n")


class SessionTest(ClientTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.object(launch, "command_of", return_value=["rankzero"]))
        self.use(mock.patch.object(launch, "ABORT_POLL_MS", 1))
        # A request that gets no reply would block forever.
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, self._time_out))
        self.addCleanup(signal.alarm, 0)
        signal.alarm(20)

    def _time_out(self, *_):
        self.fail("the session waits for a reply that is not due")

    def open(self, replies=(), **options):
        self.supervisor = Supervisor(**dict(replies))
        with mock.patch.object(launch, "start_command", self.supervisor.start):
            session = launch.open_session(**options)
        self.addCleanup(session._close)
        return session

    def assert_raises_code(self, code, call, *args, **kwargs):
        with self.assertRaises(RankzeroError) as raised:
            call(*args, **kwargs)
        self.assertEqual(raised.exception.code, code)


class Opening(SessionTest):
    def test_sends_the_given_options_in_camel_case(self):
        session = self.open(world_size=4, node_rank=0, on_hang="abort", dir=Path("/runs"), name=None)
        options = {"worldSize": 4, "nodeRank": 0, "onHang": "abort", "dir": "/runs"}
        self.assertEqual(self.supervisor.requests[0]["options"], options)
        self.assertEqual((session.id, session.dir), ("r1", "/runs/r1"))

    def test_raises_the_error_of_the_supervisor_and_lets_it_exit(self):
        self.assert_raises_code("COLLISION", self.open, {"open": ERROR})
        self.assertTrue(self.supervisor.stdin.closed)

    def test_abort_ends_the_wait_for_the_key(self):
        abort = threading.Event()
        with self.assertRaises(InterruptedError):
            self.open({"open": abort.set}, abort=abort)
        self.assertTrue(self.supervisor.stdin.closed)

    def test_an_abort_that_is_not_set_changes_nothing(self):
        self.assertEqual(self.open(abort=threading.Event()).id, "r1")


class Environment(SessionTest):
    def test_ranks(self):
        session = self.open()
        for arguments, ranks in [((0,), "00"), ((3,), "31"), ((2,), "20"), ((3, 0), "30")]:
            with self.subTest(arguments):
                env = session.env(*arguments)
                self.assertEqual(env["RANK"] + env["LOCAL_RANK"], ranks)
                self.assertEqual(env["RANKZERO_RANK"] + env["RANKZERO_LOCAL_RANK"], ranks)
                self.assertEqual((env["MASTER_ADDR"], env["MASTER_PORT"]), ("head", "29500"))

    def test_a_command_that_assigns_ranks_gets_none(self):
        session = self.open()
        session.env(1)
        self.assertEqual(session.env(), OPENED["jobEnv"])

    def test_variables_leave_out_what_the_launcher_has(self):
        session = self.open()
        self.assertEqual(session.variables(1), {"RANKZERO_RUN": "r1", "RANK": "1", "WORLD_SIZE": "4"})
        self.assertEqual(session.variables(), {"RANKZERO_RUN": "r1"})

    def test_rendezvous(self):
        session = self.open()
        for text, address in [("node-1:5", ("node-1", "5")), ("[::1]:29400", ("::1", "29400"))]:
            with self.subTest(text):
                env = session.env(0, rendezvous=text)
                self.assertEqual((env["MASTER_ADDR"], env["MASTER_PORT"]), address)

    def test_invalid_arguments(self):
        session = self.open()
        for arguments in [(4,), (-1,), (0, 2), (0, -1), (0.5,), (0, 0, "host"), (0, 0, "host:port")]:
            with self.subTest(arguments):
                self.assert_raises_code("USAGE", session.env, *arguments)


class Running(SessionTest):
    def test_sends_the_command_and_returns_the_failures(self):
        failure = {"rank": 1, "pid": 7, "exitCode": 3, "signalCode": None}
        session = self.open({"run": {"failures": [failure], "stopped": False, "runs": ["r1"]}})
        result = session.run(["python", Path("train.py")], env={"A": "1", "B": None})
        self.assertEqual(result, ([launch.WorkerFailure(1, 7, 3, None, None)], False, ["r1"]))
        session.run(["true"], cwd="sub")
        session.end()
        self.assertEqual(self.supervisor.types(), ["open", "run", "run", "end"])
        self.assertEqual(
            [(one["command"], one["cwd"], one["env"]) for one in self.supervisor.requests[1:3]],
            [
                (["python", "train.py"], str(self.root), {"A": "1", "B": None}),
                (["true"], str(self.root / "sub"), {}),
            ],
        )

    def test_abort_stops_the_workers_once(self):
        abort = threading.Event()
        session = self.open({"run": abort.set, "stop": {"failures": [], "stopped": True, "runs": ["r1"]}})
        self.assertTrue(session.run(["true"], abort=abort).stopped)
        session.end()
        self.assertEqual(self.supervisor.requests[2], {"type": "stop"})
        self.assertEqual(self.supervisor.types(), ["open", "run", "stop", "end"])

    def test_an_interrupt_stops_the_workers_and_leaves_no_reply_behind(self):
        session = self.open({"stop": {"failures": [], "stopped": True, "runs": ["r1"]}})
        abort = mock.Mock(**{"is_set.side_effect": KeyboardInterrupt})
        with self.assertRaises(KeyboardInterrupt):
            session.run(["true"], abort=abort)
        self.assertEqual(self.supervisor.requests[2], {"type": "stop", "isInterrupt": True})
        self.assertEqual(session.end(), ("r1", "finished", []))

    def test_a_command_that_cannot_start_leaves_the_session_usable(self):
        session = self.open({"run": ERROR})
        self.assert_raises_code("COLLISION", session.run, ["missing"])
        self.assertEqual(session.end().status, "finished")

    def test_request_stop_needs_no_lock_and_no_open_session(self):
        def request_from_another_thread():
            session.request_stop()

        reply = {"failures": [], "stopped": True, "runs": ["r1"]}
        session = self.open({"run": request_from_another_thread, "request-stop": reply})
        self.assertTrue(session.run(["true"]).stopped)
        session.end()
        session.request_stop()

    def test_restart_replaces_the_environment(self):
        session = self.open({"restart": {**OPENED, "env": {**WORKER_ENV, "WORLD_SIZE": "2"}}})
        session.restart(world_size=2, nodes=1)
        request = {"type": "restart", "worldSize": 2, "localWorldSize": None, "nodes": 1}
        self.assertEqual(self.supervisor.requests[1], request)
        self.assertEqual(session.env(0)["WORLD_SIZE"], "2")

    def test_exits_are_sent_as_a_status_or_a_signal(self):
        for returncode, outcome in [
            (0, {"exitCode": 0}),
            (2, {"exitCode": 2}),
            (-1, {"signalCode": "SIGHUP"}),
            (-9, {"signalCode": "SIGKILL"}),
            (-99, {"signalCode": "SIG99"}),
            (subprocess.CompletedProcess([], 5), {"exitCode": 5}),
        ]:
            with self.subTest(returncode):
                session = self.open()
                session.exited(1, returncode, pid=7, killed=True)
                session.end()
                request = {"type": "exited", "rank": 1, "pid": 7, "killed": True, **outcome}
                self.assertEqual(self.supervisor.requests[1], request)


class Ending(SessionTest):
    def test_ends_once_and_then_refuses_workers(self):
        session = self.open()
        self.assertEqual([session.end(3), session.end()], [("r1", "finished", [])] * 2)
        self.assertEqual(self.supervisor.requests[1:], [{"type": "end", "isUnused": True, "exitCode": 3}])
        self.assertEqual(session.dir, "/runs/r1")
        for call in (session.env, session.restart, lambda: session.run(["true"])):
            self.assert_raises_code("USAGE", call)

    def test_an_environment_counts_as_use(self):
        session = self.open()
        session.env()
        session.end()
        self.assertFalse(self.supervisor.requests[-1]["isUnused"])

    def test_follows_the_run_that_the_script_resumed(self):
        session = self.open({"end": {**ENDED, "id": "r0", "status": None}})
        self.assertEqual(session.end(), ("r0", None, []))
        self.assertEqual((session.id, session.dir), ("r0", "/runs/r0"))

    def test_sync_passes_the_ended_job_to_a_new_supervisor(self):
        pending = {"backend": "mlflow", "points": 3, "files": 0, "fault": "refused"}
        run = {"id": "r1", "status": "finished", "links": {}, "pending": [pending]}
        session = self.open({"end": {**ENDED, "runs": [run], "job": {"n": 1}}}, backend="mlflow")
        self.assert_raises_code("USAGE", session.sync)
        self.assertEqual(session.end().runs[0].pending, [launch.Pending(**pending)])
        second = Supervisor(open={**ENDED, "runs": [{**run, "pending": []}]})
        with mock.patch.object(launch, "start_command", second.start):
            self.assertEqual(session.sync().runs, [launch.SessionRun("r1", "finished", {}, [])])
        (request,) = second.requests
        self.assertEqual((request["sync"], request["options"]), ({"n": 1}, {"backend": "mlflow"}))

    def test_a_lost_supervisor_is_an_error_each_time(self):
        session = self.open({"end": EXIT})
        self.assert_raises_code("INTERNAL", session.end)
        self.assert_raises_code("INTERNAL", session.end)

    def test_the_exception_of_a_with_block_decides_the_outcome(self):
        for error, outcome in [
            (None, {"exitCode": None}),
            (SystemExit(), {"exitCode": None}),
            (SystemExit(0), {"exitCode": None}),
            (SystemExit(2), {"exitCode": 1}),
            (ValueError(), {"exitCode": 1}),
            (KeyboardInterrupt(), {"signalCode": "SIGINT"}),
        ]:
            with self.subTest(repr(error)):
                caught = None
                try:
                    with self.open():
                        if error is not None:
                            raise error
                except BaseException as raised:
                    caught = raised
                self.assertIs(caught, error)
                self.assertEqual(self.supervisor.requests[-1], {"type": "end", "isUnused": True, **outcome})

    def test_a_forked_worker_leaves_the_block_without_ending_the_session(self):
        session = self.open()
        with mock.patch.object(os, "getpid", return_value=os.getpid() + 1), session:
            pass
        self.assertEqual(self.supervisor.types(), ["open"])
