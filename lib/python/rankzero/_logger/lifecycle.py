"""The first and last records of a run in one process, its background thread, and its exit status.

The thread never keeps the process alive. No signal but SIGTERM is handled (sigterm.py); after any other, the
agent reads the rest from the journal. Ending a run waits only for a device that is computing its last values.
The wait for delivery happens at process exit (flush.py), and not under a live supervisor.
"""

import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from time import monotonic, sleep
from typing import Any, NamedTuple
from weakref import ref

from .._base.format import Kind
from .._base.interrupts import raise_if_foreign
from .._base.limits import EXIT_POLL_MS, ID_WAIT_MS, LOGGER_TICK_MS
from .._base.messages import say_line
from .._diagnosis.imports import when_imported
from .._journal import forks
from .._journal.writer import now_ms
from . import diagnosis, ended_runs, sigterm
from .agent import AgentKeeper
from .attachments import Attachments
from .flush import Delivery, wait_later
from .output import OutputLog
from .pending_values import FOREVER, PendingValues
from .pod import PodNews
from .provenance import Imports
from .recorder import Recorder, sets_busy
from .shapes import Shapes

MESSAGE_LENGTH_MAX = 2000
DEVICE_POLLS_PER_TICK = 4
"""As often as the agent reads the journal."""
REPORT_LOCK_TIMEOUT_S = 1.0
"""The thread must keep monitoring the agent, whoever holds the lock."""


class RunFacts(NamedTuple):
    rank: int
    world_size: int
    local_rank: int
    node: str
    dir: str
    """The parent of the run directories."""
    run: str | None
    """The run ID from the environment. Otherwise the agent reports it later."""
    open: dict[str, Any]
    """The first record."""
    described: dict[str, Any]
    """Group, notes and tags, for a record of their own. Empty if there are none."""
    exit_timeout_ms: int
    is_pod: bool
    """No launcher started the ranks (Origin.pod)."""
    is_supervised: Callable[[], bool]
    """Whether a live supervisor waits for delivery, so that this process need not."""
    on_end: Callable[[int], None]
    """Called once with the exit status, when the run is over for this process."""


def exit_of(error: BaseException | None) -> int:
    """The exit status that an uncaught exception gives a process."""
    if error is None:
        return 0
    if isinstance(error, KeyboardInterrupt):
        return 130
    if not isinstance(error, SystemExit):
        return 1
    if error.code is None:
        return 0
    return error.code & 255 if isinstance(error.code, int) else 1


def _is_pruned(error: BaseException | None) -> bool:
    """Optuna stops a trial early with an exception."""
    return isinstance(error, getattr(sys.modules.get("optuna.exceptions"), "TrialPruned", ()))


def _describe(error: BaseException) -> dict[str, str]:
    try:
        message = str(error)
    except Exception:
        message = ""
    return {"type": type(error).__name__[:200], "message": message[:MESSAGE_LENGTH_MAX]}


def _is_main_running() -> bool:
    """Whether the main module is on the stack. In exit handlers it is not."""
    frame = sys._getframe()
    while frame.f_back is not None:
        frame = frame.f_back
    return frame.f_code.co_name == "<module>"


def _start_autolog(weak: Callable[[], Any], _: Any) -> None:
    from . import autolog

    torch, lifecycle = import_module("torch"), weak()  # Another thread may still be importing it.
    if lifecycle is not None and hasattr(torch, "compile"):
        run = lifecycle._recorder.state
        try:
            lifecycle.autolog = autolog.start(torch, type(run))
        except Exception as error:
            raise_if_foreign(error)
            diagnosis.report_off(run, "automatic_metrics", error)


class Lifecycle:
    def __init__(
        self,
        facts: RunFacts,
        keeper: AgentKeeper,
        recorder: Recorder,
        shapes: Shapes,
        pending: PendingValues,
        attachments: Attachments,
    ) -> None:
        self.facts = facts
        self.keeper = keeper
        self.autolog: Any = None
        """The `autolog.Auto` of this process, once PyTorch is imported."""
        self.before_end: list[Callable[[], Any]] = []
        """Called once, while the run still takes records."""
        self.standby: Lifecycle | None = None
        """That of the run's `StandbyRun`, which has no thread of its own."""
        self.delivery: Delivery | None = None
        """Set at the end of a run without a supervisor."""
        # An exception that is being handled around init() is no failure: `except ImportError: train()`.
        self.handled_before = sys.exc_info()[1]
        self._recorder = recorder
        self._journal = recorder.journal
        self._shapes = shapes
        self._pending = pending
        self._attachments = attachments
        self._first_records: list[tuple[int, dict[str, Any]]] = []
        """Kind and body of the records of init(), kept until a full disk has room for them."""
        self._pid = os.getpid()
        runtime = facts.open.get("runtime")
        self._imports = None if runtime is None else Imports(runtime["sources"])
        self._exit: int | None = None
        """The status with which this process is about to exit, as a hook saw it."""
        self._error: dict[str, str] | None = None
        self.is_interrupted: Callable[[], bool] = bool
        self._is_at_exit = False
        self._ending = False
        self._may_wait = True
        self._stop = threading.Event()
        self._pod: PodNews | None = None
        self._output: OutputLog | None = None
        self._thread = threading.Thread(target=self._monitor, name="rankzero", daemon=True)

    def record_at_start(self, kind: int, body: dict[str, Any]) -> None:
        """Keeps a record until `start` has written the first one."""
        self._first_records.append((kind, body))

    def start(self, capture: bool, is_automatic: bool = False) -> None:
        facts = self.facts
        self._first_records.insert(0, (Kind.open, facts.open))
        if facts.described:
            self._first_records.append((Kind.facts, facts.described))
        self._write_report()
        # A supervisor prints this warning itself.
        self._pod = PodNews(self._journal, self._say, facts.is_pod and not facts.is_supervised())
        if capture or is_automatic:
            self._output = OutputLog(self._recorder, self._say, is_requested=capture, rank=self.facts.rank)
        forks.start_thread(self._thread.start)
        # In this thread: a hook that is added while an optimizer runs the others would raise in that step.
        when_imported("torch", partial(_start_autolog, ref(self)))

    def detach(self) -> None:
        """Called in a forked child, which must never write to its parent's journal."""
        if self._output is not None:
            self._output.forget()
        if self.autolog is not None:
            self.autolog.leave()
        if self.standby is not None:
            self.standby.detach()
        self._recorder.detach()
        self._pending.detach()
        self._shapes.forget()
        self._journal.abandon()
        self._recorder.state._busy = False

    def created_id(self) -> str | None:
        """The ID that the aggregator has reported, once the run exists."""
        return self._journal.run_id() or (None if self.delivery is None else self.delivery.run_id())

    def wait_for_id(self, find: Callable[[], str | None]) -> None:
        """It waits in vain only once, so that a loop that reads the ID is not held up at each turn."""
        until = monotonic() + ID_WAIT_MS / 1000
        while find() is None and self._may_wait:
            if monotonic() > until or not self._expects_answer():
                self._may_wait = False
            else:
                sleep(EXIT_POLL_MS / 1000)

    def _expects_answer(self) -> bool:
        if self._recorder.is_open:
            # Without the rankzero command, no agent will ever report the ID.
            return self.keeper.can_deliver
        return self.delivery is not None and self.delivery.expects_answer()

    def _say(self, line: str) -> None:
        say_line(self.facts.rank, line)

    # --- the background thread

    def _monitor(self) -> None:
        """Checks the agent at once and then every second, so that log() never has to."""
        while not self._recorder.detached and not self._ending:
            try:
                self.keeper.look(now_ms())
                if self.autolog is not None:
                    self.autolog.report(self._recorder.state)
                if self._pause():
                    return
                self._journal.look()
                self._note_imports()
                self.report()
                standby = self.standby
                if standby is not None:
                    standby.report()
                if self._output is not None and not self._ending:
                    self._output.tick()
                self._recorder.print_warnings()
                if self._pod is not None and not self._ending:
                    self._pod.look()
                for line in self.keeper.take_findings(self.facts.is_supervised):
                    say_line(None, line)
            except Exception as error:
                self._say("the background thread hit an error and continues: %r" % error)

    def _note_imports(self) -> None:
        for sources in iter(self._imports.take, []) if self._imports is not None else ():
            self._first_records.append((Kind.facts, {"sources": sources}))

    def _pause(self) -> bool:
        """Waits one tick, writing device values as they arrive. Returns True if the run is over."""
        polls = DEVICE_POLLS_PER_TICK if self._pending.was_used else 1
        for _ in range(polls):
            if self._stop.wait(LOGGER_TICK_MS / 1000 / polls):
                return True
            if self._pending.calls and self._pending.have_arrived():
                self.report()
        return False

    @sets_busy
    def report(self) -> None:
        """Writes device values that have arrived, and the counts of refused and lost values."""
        recorder = self._recorder
        if not recorder.lock.acquire(timeout=REPORT_LOCK_TIMEOUT_S):
            return
        try:
            recorder.state._busy = True
            if recorder.is_open:
                recorder.run_nested()
                if self._pending.calls and self._pending.have_arrived():
                    self._pending.settle()
                self._write_report()
                self._journal.tick()
        finally:
            recorder.state._busy = False
            recorder.lock.release()

    def _write_report(self) -> None:
        while self._first_records and self._journal.payload(*self._first_records[0]):
            self._first_records.pop(0)
        report = self._recorder.refusals.report()
        if report is not None and self._recorder.payload(Kind.refused, report):
            self._recorder.refusals.written()

    # --- the end

    def note(self, exit: int | None, error: BaseException | None) -> None:
        """Keeps what an exit hook saw. `exit` is None for an exception in another thread."""
        if exit is not None:
            self._exit = exit
        if error is not None:
            self._error = _describe(error)

    def end(self) -> None:
        """`run.end()`. While an exception propagates (`finally: run.end()`), the run fails."""
        error = sys.exc_info()[1]
        if error is self.handled_before or isinstance(error, KeyboardInterrupt):
            error = None
        if error is None and _is_main_running():
            # An earlier sys.exit() was caught, and the program continues.
            self._exit = None
        self.leave(error)

    def leave(self, error: BaseException | None) -> None:
        """Ends the run with `error`. For a `sys.exit(1)`, records the exception that led to it."""
        exit = 0 if _is_pruned(error) else exit_of(error)
        if exit != 0 and error is not None:
            self.note(exit, error.__context__ if isinstance(error, SystemExit) else error)
        self.finish()

    def finish(self, at_exit: bool = False) -> None:
        """Ends the run. Idempotent, and safe in any thread; within another call, that call writes the end.

        With `at_exit`, no call of this thread is in progress, even if an exception left `_busy` set.
        """
        recorder, pending = self._recorder, self._pending
        if recorder.detached or os.getpid() != self._pid:
            return
        while self.before_end:
            with suppress(Exception):
                self.before_end.pop(0)()
        if self.autolog is not None and not self._ending:
            self.autolog.flush(recorder)
            self.autolog.report(recorder.state)
        if not at_exit and not self._ending:
            diagnosis.end_run(self._journal.instance, bool(self._exit) or self._error is not None)
        self._journal.look(last=True)
        self._note_imports()
        if pending.deadline == FOREVER:
            pending.deadline = monotonic() + self.facts.exit_timeout_ms / 1000
        try:
            pending.await_device()
        except BaseException:
            if not at_exit:
                raise
        with recorder.lock:
            if recorder.state._busy and not at_exit and recorder.is_nested():
                return recorder.state._nested.append(self._finish_nested)
            if self._ending:
                return
            self._is_at_exit = at_exit
            self._stop_recording()
        self._close_journal(at_exit)

    def terminate(self) -> None:
        """Ends the run on SIGTERM. The lock is never released: a log() that returned later would be lost."""
        if self._recorder.lock.acquire(timeout=self.facts.exit_timeout_ms / 1000 / 2):
            # The device may be blocked in a collective with a rank that is gone.
            self._pending.deadline = min(self._pending.deadline, monotonic() + LOGGER_TICK_MS / 1000)
            self.finish(at_exit=True)

    def _finish_nested(self) -> None:
        if not self._ending:
            self._stop_recording()
            self._close_journal()

    def _stop_recording(self) -> None:
        self._ending = True
        self._stop.set()
        try:
            if self._output is not None:
                self._output.close()
        finally:
            # Also after a KeyboardInterrupt, since no later call would write it.
            self._write_own_end()

    def _write_own_end(self) -> None:
        if sigterm.is_received():
            self._exit = 128 + signal.SIGTERM
            return self.write_end(self._exit, None, "SIGTERM")
        exit = 0 if self._exit is None else self._exit
        if exit == 0 and self._error is not None:
            exit = 1
        self.write_end(exit, self._error if exit != 0 else None)

    @sets_busy
    def write_end(self, exit: int, error: dict[str, str] | None, signal: str | None = None) -> None:
        """Writes everything outstanding and the last record. Later calls are counted as refused."""
        recorder = self._recorder
        with recorder.lock:
            if not recorder.is_open:
                return
            recorder.state._busy = True
            try:
                recorder.run_nested()
                while self._pending.calls:
                    self._pending.settle(self._pending.deadline)
                    recorder.run_nested()
                self._journal.tick()
                self._write_report()
                self._attachments.write_dropped_alerts()
                body: dict[str, Any] = {"exit": exit} if signal is None else {"exit": None, "signal": signal}
                if error is not None:
                    body["error"] = error
                if self.is_interrupted():
                    body["interrupted"] = True
                if self._is_at_exit and exit == 0 and not self.facts.is_supervised():
                    body["assumed"] = True
                body["logged"] = self._journal.logged
                body["refused"] = recorder.refusals.total
                recorder.payload(Kind.end, body)
            finally:
                recorder.ended = True
                self._shapes.forget()
                recorder.state._busy = False

    def _close_journal(self, at_exit: bool = False) -> None:
        """Runs outside the lock, so that a late log() in another thread does not wait."""
        facts, journal = self.facts, self._journal
        self._recorder.print_warnings()
        last = journal.seq()
        if self._pod is not None:
            self._pod.look()
        is_on_its_own = not facts.is_supervised()
        timeout_s = facts.exit_timeout_ms / 1000
        if journal.path:
            run, is_alone = journal.run_id() or facts.run, is_on_its_own and facts.world_size == 1
            ended = ended_runs.EndedRun(
                journal.path, journal.instance, facts.dir, run, is_alone, self.keeper, timeout_s, self._say
            )
            ended_runs.add(ended, watch=is_on_its_own and not at_exit)
        if journal.path and is_on_its_own:
            delivery = Delivery(
                journal.path,
                last,
                self.keeper,
                timeout_s,
                self._say,
                self._pod,
                facts.local_rank == 0,
                facts.dir,
                self._attachments.last_artifact,
                rank=facts.rank,
            )
            self.delivery = wait_later(delivery, self._exit or 0)
        elif self._pod is not None:
            self._pod.end()
        with self._recorder.lock:
            journal.close()
        facts.on_end(self._exit or 0)
