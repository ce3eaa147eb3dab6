"""Serializes the writes of one run to its journal: across threads, nested calls and exceptions.

A re-entrant lock keeps threads apart (about 60 ns when uncontended). A nested call, from a signal handler,
`item()` or `__del__`, is queued and written by the outer call. An exception from a signal handler propagates
after the journal has been repaired. The C writer needs no lock: see `RunState`.
"""
import sys
import threading
from types import CodeType
from typing import Any, Callable, Dict, Optional, Sequence, Set, Tuple, TypeVar

from .._base.format import json_bytes
from .._base.interrupts import is_foreign, is_ours
from .._base.limits import RECORD_BYTES_MAX, REENTRANT_MAX
from .._base.messages import say_line
from .._base.values import items_of
from .._journal import forks
from .._journal.native import RunState
from .._journal.writer import Journal
from .refusals import Refusals

PAYLOAD_BYTES_MAX = RECORD_BYTES_MAX - 1024
"""Leaves room for the frame of the record."""

Method = TypeVar("Method", bound=Callable[..., Any])

_BUSY_SETTERS: Set[CodeType] = set()


def sets_busy(method: Method) -> Method:
    """Marks a method that sets `_busy`, of a Recorder or of an object with a `_recorder`. See `is_nested`."""
    _BUSY_SETTERS.add(method.__code__)
    return method


class Recorder:
    """Shared by the run and its collaborators. `state` is the run: it has the fields that C reads."""

    def __init__(self, state: RunState, journal: Journal, rank: int) -> None:
        self.state = state
        self.journal = journal
        self.rank = rank
        self.refusals = Refusals()
        self.lock = threading.RLock()
        self.ended = False
        self.detached = False
        """True in a forked child, where the journal belongs to the parent."""
        self._nested_left = REENTRANT_MAX
        state._journal = journal
        state._nested = []
        state._busy = state._exclusive = state._is_marking = state._is_alone = False
        state._named_step = state._marked_step = -1

    @property
    def is_open(self) -> bool:
        return not (self.detached or self.ended)

    def detach(self) -> None:
        """Called in a forked child. The fork may have happened in the middle of any call."""
        self.detached = True
        self.lock = threading.RLock()
        self.state._nested = []

    # --- writing

    @sets_busy
    def submit(self, what: str, value: Any, write: Callable[[], bool]) -> None:
        """Runs `write` between two records of log(). If it fails, warns about `what` instead of raising."""
        def run() -> None:
            if self.detached:
                return
            try:
                if self.ended:
                    self.refuse_late(value)
                elif not write():
                    self.refusals.note(what, value)
            except BaseException as error:
                self.journal.recover()
                if is_foreign(error):
                    raise
                self.refusals.note(what, value)

        forks.check()
        state = self.state
        with self.lock:
            if state._busy:
                return self.nest(run, value)
            state._busy = True
            try:
                run()
            finally:
                try:
                    if state._nested:
                        self.run_nested()
                finally:
                    state._busy = False

    def payload(self, kind: int, body: Dict[str, Any]) -> bool:
        """Writes a JSON record. The caller has set `_busy`."""
        if self.journal.payload(kind, body):
            return True
        self.refusals.note("full", len(json_bytes(body)))
        return False

    def recover(self, error: BaseException, values: Any) -> None:
        """Handles an exception in log(): one from a signal handler propagates, one of ours is counted."""
        self.journal.recover()
        if is_foreign(error) or not is_ours(error):
            raise error
        if not self.detached:
            self.refuse("threw", "", values)

    # --- nested calls

    def nest(self, call: Callable[[], None], value: Any) -> None:
        """Queues a call that found `_busy` set. Bounded, since an item() that logs itself would never end."""
        if not self.is_nested():
            return self._run_after_interruption(call, value)
        self._nested_left -= 1
        if self._nested_left >= 0:
            self.state._nested.append(call)
        else:
            self.refuse_each("nested", items_of(value), value)

    def is_nested(self) -> bool:
        """Whether an outer call on the stack has set `_busy`.

        If not, an exception left the flag set: before Python 3.10, a signal can raise between any opcodes.
        """
        frame = sys._getframe(2).f_back
        while frame is not None:
            if frame.f_code in _BUSY_SETTERS:
                owner = frame.f_locals.get("self")
                if getattr(owner, "_recorder", owner) is self:
                    return True
            frame = frame.f_back
        return False

    def run_nested(self) -> None:
        while self.state._nested:
            call = self.state._nested.pop(0)
            try:
                call()
            except Exception as error:
                if is_foreign(error):
                    raise
                self.refuse("threw", "", None)
        self._nested_left = REENTRANT_MAX

    def _run_after_interruption(self, call: Callable[[], None], value: Any) -> None:
        self.state._busy = True
        try:
            self.journal.recover()
            self.run_nested()
            call()
        except BaseException as error:
            self.recover(error, value)
        finally:
            self.state._busy = False

    # --- refused values and warnings

    def refuse(self, cause: str, name: Any, value: Any) -> None:
        self.refusals.add(cause, name if isinstance(name, str) else "", 1, value)
        if not self.ended:
            self.journal.count_refused(1)

    def refuse_each(self, cause: str, items: Optional[Sequence[Tuple[Any, Any]]], shown: Any) -> None:
        """Refuses all values of a call, each under its name if it has one."""
        for name, _ in items or [("", None)]:
            self.refuse(cause, name, shown)

    def refuse_late(self, values: Any) -> None:
        """Refuses a call after the end, when no background thread is left to print the warning."""
        self.refuse_each("ended", items_of(values), values)
        self.print_warnings()

    def misused(
        self, call: str, takes: Sequence[str], odd: Sequence[Tuple[str, Any]], missing: Sequence[str] = ()
    ) -> None:
        """Warns about unknown (`odd`) and missing arguments."""
        with self.lock:
            if self.detached:
                return
            self.refusals.misuse(call, takes, odd, missing)
            if self.ended:
                self.print_warnings()

    def print_warnings(self) -> None:
        with self.lock:
            lines = self.refusals.take_lines()
        for line in lines:
            say_line(self.rank, line)
