"""The life of a run in a worker: its thread, its end, the wait for what is not delivered yet.

In: a journal, who we are, who looks after the agent. Out: the public Run. Invariants: the thread never keeps
the process alive; no signal but SIGTERM is handled (sigterm.py), and the agent finds a killed worker's tail
in the journal; end() waits for nobody but a device that still computes the last values, the exit of the
process for the exit timeout at most, and not under a live supervisor. In a forked child all calls go to the
child's own view of the run (`_heir`).
"""
import functools
import os
import signal
import sys
import threading
from time import monotonic, sleep
from typing import Any, Callable, Dict, NamedTuple, Optional, TypeVar, cast

from .._base.format import Kind
from .._base.limits import EXIT_POLL_MS, ID_WAIT_MS, LOGGER_TICK_MS
from .._journal import forks
from .._journal.writer import Journal, now_ms
from ..types import Run
from . import sigterm
from .agent import AgentKeeper
from .capture import Capture
from .flush import Delivery, wait_later
from .pending_values import FOR_EVER
from .pod import PodNews
from .recorder import Recorder
from .summary import Summary

MESSAGE_LENGTH_MAX = 2000
LOOKS_AT_DEVICE = 4
"""A second: as often as the agent reads the journal."""


class RunFacts(NamedTuple):
    rank: int
    world_size: int
    local_rank: int
    node: str
    dir: str
    """Parent of the run directories."""
    run: Optional[str]
    """From the environment; the agent may tell it later."""
    open: Dict[str, Any]
    """The first record."""
    described: Dict[str, Any]
    """Group, notes and tags, in a record of their own; {}: there are none."""
    exit_timeout_ms: int
    is_pod: bool
    """No launcher started the ranks (Origin.pod)."""
    is_supervised: Callable[[], bool]
    """Whether a live supervisor waits for us, so that we need not."""
    on_end: Callable[[int], None]
    """Called once, when the run is over for this process, with its exit status."""


def say_line(rank: Optional[int], line: str) -> None:
    """One line on stderr, past sys.stderr; a closed or full stderr is not our user's problem."""
    who = "" if rank is None else "rank %d: " % rank
    try:
        os.write(2, ("rankzero: %s%s\n" % (who, line)).encode("utf-8", "replace"))
    except OSError:
        pass  # Nowhere left to say it.


def describe(error: BaseException) -> Dict[str, str]:
    """Type and message of an exception; looking at it may raise."""
    try:
        message = str(error)
    except Exception:
        message = ""
    return {"type": type(error).__name__[:200], "message": message[:MESSAGE_LENGTH_MAX]}


def exit_of(error: Optional[BaseException]) -> int:
    """The exit status that a process gets from an exception which nobody catches."""
    if error is None:
        return 0
    if isinstance(error, KeyboardInterrupt):
        return 130
    if not isinstance(error, SystemExit):
        return 1
    if error.code is None:
        return 0
    return error.code & 255 if isinstance(error.code, int) else 1


def _is_running() -> bool:
    """Whether the main module is still running below this call; in exit handlers it is not."""
    frame = sys._getframe()
    while frame.f_back is not None:
        frame = frame.f_back
    return frame.f_code.co_name == "<module>"


Call = TypeVar("Call", bound=Callable[..., Any])


def _or_heir(call: Call) -> Call:
    """The call of a run that a fork took along goes to the child's own view of it."""
    @functools.wraps(call)
    def either(self: "WorkerRun", /, *args: Any, **kwargs: Any) -> Any:
        forks.check()
        if self._heir is None:
            return call(self, *args, **kwargs)
        return getattr(self._heir, call.__name__)(*args, **kwargs)

    return cast(Call, either)


class WorkerRun(Recorder):
    _auto: Any = None
    """What a loop of PyTorch tells by itself."""
    _heir: Optional[Run] = None
    """Of a forked child; log() asks for it in `_log_elsewhere`, so that it costs nobody else anything."""

    params = _or_heir(Recorder.params)
    text = _or_heir(Recorder.text)
    asset = _or_heir(Recorder.asset)
    artifact = _or_heir(Recorder.artifact)
    use = _or_heir(Recorder.use)
    histogram = _or_heir(Recorder.histogram)
    confusion = _or_heir(Recorder.confusion)
    html = _or_heir(Recorder.html)
    other = _or_heir(Recorder.other)
    tags = _or_heir(Recorder.tags)
    name = _or_heir(Recorder.name)
    define = _or_heir(Recorder.define)
    resume = _or_heir(Recorder.resume)
    _assign = _or_heir(Recorder._assign)

    def __init__(self, facts: RunFacts, journal: Journal, keeper: AgentKeeper, capture: bool) -> None:
        super().__init__(journal, facts.dir)
        self._begin = [(Kind.open, facts.open)]
        if facts.described:
            self._begin.append((Kind.facts, facts.described))
        self._write_report()
        self.rank = facts.rank
        self.world_size = facts.world_size
        self.local_rank = facts.local_rank
        self.node = facts.node
        self._named = tuple((what, facts.open[what]) for what in ("project", "name") if what in facts.open)
        self._facts = facts
        self._keeper = keeper
        self._may_wait = True
        """For the run id, once: a loop that reads it is not held up at each turn."""
        self._pid = os.getpid()
        self._exit: Optional[int] = None
        """As a hook saw it: the status that this process is about to leave with."""
        self._error: Optional[Dict[str, str]] = None
        # What is being handled around init() says nothing about the end: `except ImportError: train()`.
        self._handled_before = sys.exc_info()[1]
        self._ending = False
        self._stop = threading.Event()
        # A supervisor says it in our place.
        self._pod = PodNews(journal, self._say) if facts.is_pod and not facts.is_supervised() else None
        self._capture = Capture(self._stream) if capture else None
        self._thread = threading.Thread(target=self._live, name="rankzero", daemon=True)
        forks.start_thread(self._thread.start)

    @property
    def id(self) -> Optional[str]:
        until = monotonic() + ID_WAIT_MS / 1000
        while self._known_id() is None and self._may_wait:
            is_over = self._ended or self._silent or monotonic() > until
            # No command: nobody will ever tell it.
            if is_over or not self._keeper.can_deliver:
                self._may_wait = False
            else:
                sleep(EXIT_POLL_MS / 1000)
        return self._known_id()

    @property
    def dir(self) -> Optional[str]:
        run = self.id
        return None if run is None else os.path.join(self._facts.dir, run)

    @property
    def summary(self) -> Summary:
        forks.check()
        if self._heir is not None:
            return self._heir.summary
        return Summary(self._layouts, self._shapes.bests, self._arrive, self._assigned, self._assign)

    def _known_id(self) -> Optional[str]:
        return self._journal.run_id() or self._facts.run

    def _state(self) -> str:
        return "ended" if self._ended else "live" if self._heir is None else self._heir._state()

    def _log_elsewhere(self, *args: Any, **kwargs: Any) -> None:
        if self._heir is not None:
            self._heir.log(*args, **kwargs)

    @_or_heir
    def end(self) -> None:
        """See Run. With an exception on its way (`finally: run.end()`) the status is failed."""
        error = sys.exc_info()[1]
        if error is self._handled_before or isinstance(error, KeyboardInterrupt):
            error = None
        if error is None and _is_running():
            # A sys.exit() that was called before has been caught: the program goes on.
            self._exit = None
        self._leave(error)

    # --- how it ends, from _logger/exit_hooks.py

    def _note(self, exit: Optional[int], error: Optional[BaseException]) -> None:
        """What a hook saw. An exception in a thread (exit None) leaves the status of the process open."""
        if exit is not None:
            self._exit = exit
        if error is not None:
            self._error = describe(error)

    def _leave(self, error: Optional[BaseException]) -> None:
        """Ends with the exception that is on its way; one that a sys.exit(1) stands for tells more."""
        exit = exit_of(error)
        if exit != 0 and error is not None:
            cause = error.__context__ if isinstance(error, SystemExit) else error
            self._note(exit, cause)
        self._finish()

    def _finish(self, at_exit: bool = False) -> None:
        """Idempotent; from any thread, and in the middle of any call: then that call writes the end.

        At exit no call of this thread is on its way any more, whatever an exception may have left.
        """
        if self._silent or os.getpid() != self._pid:
            return
        if self._auto is not None and not self._ending:
            self._auto.flush(self)
        self._journal.look(last=True)
        if self._wait_until == FOR_EVER:
            self._wait_until = monotonic() + self._facts.exit_timeout_ms / 1000
        try:
            self._await_device()
        except BaseException:
            if not at_exit:
                raise
        with self._lock:
            if self._busy and not at_exit and self._is_nested():
                return self._nested.append(self._finish_now)
            if self._ending:
                return
            self._say_end()
        self._leave_journal()

    def _terminate(self) -> None:
        """After SIGTERM. The lock is never released: a log() that returned after the end would be lost."""
        if self._lock.acquire(timeout=self._facts.exit_timeout_ms / 1000 / 2):
            # The device may be blocked in a collective with a rank that is gone.
            self._wait_until = min(self._wait_until, monotonic() + LOGGER_TICK_MS / 1000)
            self._finish(at_exit=True)

    def _finish_now(self) -> None:
        if not self._ending:
            self._say_end()
            self._leave_journal()

    def _say_end(self) -> None:
        self._ending = True
        self._stop.set()
        if self._capture is not None:
            self._capture.close()
        if sigterm.is_received():
            self._exit = 128 + signal.SIGTERM
            return self._write_end(self._exit, None, "SIGTERM")
        exit = 0 if self._exit is None else self._exit
        if exit == 0 and self._error is not None:
            exit = 1
        self._write_end(exit, self._error if exit != 0 else None)

    def _leave_journal(self) -> None:
        """Not within the lock: a log() of another thread, late as it is, waits for nobody."""
        self._tell()
        journal = self._journal
        last = journal.seq()
        if self._pod is not None:
            self._pod.look()
        if journal.path and not self._facts.is_supervised():
            wait_later(Delivery(
                journal.path, last, self._keeper, self._facts.exit_timeout_ms / 1000, self._say, self._pod,
                self.local_rank == 0, self._facts.dir, self._last_artifact,
            ), self._exit or 0)
        elif self._pod is not None:
            self._pod.end()
        with self._lock:
            journal.close()
        self._facts.on_end(0 if self._exit is None else self._exit)

    def _say(self, line: str) -> None:
        say_line(self.rank, line)

    # --- its thread

    def _live(self) -> None:
        """Looks after the agent at once and then every second; none of it is in log()."""
        while not self._silent and not self._ending:
            try:
                self._keeper.look(now_ms())
                self._look_at_training()
                if self._pause():
                    return
                self._journal.look()
                self._report()
                self._tell()
                if self._pod is not None and not self._ending:
                    self._pod.look()
            except Exception as error:
                say_line(self.rank, "its thread failed and goes on: %r" % error)

    def _pause(self) -> bool:
        """A second, in which what comes from a device is written soon after. True: the run is over."""
        parts = LOOKS_AT_DEVICE if self._has_device else 1
        for _ in range(parts):
            if self._stop.wait(LOGGER_TICK_MS / 1000 / parts):
                return True
            if self._underway and self._has_arrived():
                self._report()
        return False

    def _look_at_training(self) -> None:
        if "torch" in sys.modules:
            from . import autolog  # Most of it is of no use without torch.

            self._auto = autolog.look()

    def _tell(self) -> None:
        for line in self._told():
            say_line(self.rank, line)

    def _on_late(self) -> None:
        self._tell()

    def _silence(self) -> None:
        if self._capture is not None:
            self._capture.forget()
        if self._auto is not None:
            self._auto.leave()
        super()._silence()
