"""How the calls of a recorder follow one another: threads, calls from within a call, and exceptions.

One re-entrant lock, held for the two to three microseconds of a call, keeps threads apart (uncontended it
costs about 60 ns). A call from within a call (signal handler, item(), __del__) goes to a short list that the
outer call writes. An exception that a signal handler raises passes through, after the journal was made whole.
The C writer needs no lock: see compiled.RunState.
"""
import sys
from types import CodeType
from typing import Any, Callable, Dict, FrozenSet, List, Optional, Sequence, Tuple

from .._base.format import json_bytes
from .._base.interrupts import is_foreign, is_ours
from .._base.limits import REENTRANT_MAX
from .._base.values import items_of
from .._journal import forks
from .._journal.writer import Journal
from .attachments import Beside


class Calls(Beside):
    _entries: FrozenSet[CodeType] = frozenset()
    """The methods that set `_busy`."""

    def __init__(self, journal: Journal, directory: str) -> None:
        super().__init__(directory)
        self._journal = journal
        self._busy = False
        self._nested: List[Callable[[], None]] = []
        self._nested_left = REENTRANT_MAX

    # --- refusals

    def _refuse(self, cause: str, name: Any, value: Any) -> None:
        self._refusals.add(cause, name if isinstance(name, str) else "", 1, value)
        if not self._ended:
            self._journal.count_refused(1)

    def _refuse_each(self, cause: str, items: Optional[Sequence[Tuple[Any, Any]]], shown: Any) -> None:
        """All values of a call, each under its name as far as there are names."""
        for name, _ in items or [("", None)]:
            self._refuse(cause, name, shown)

    def _refuse_late(self, values: Any) -> None:
        self._refuse_each("ended", items_of(values), values)
        self._on_late()

    def _on_late(self) -> None:
        """Told of each call after the end, when no thread tells of refusals any more."""

    def _misused(
        self, call: str, takes: Sequence[str], odd: Sequence[Tuple[str, Any]], missing: Sequence[str] = ()
    ) -> None:
        with self._lock:
            if self._silent:
                return
            self._refusals.misuse(call, takes, odd, missing)
            if self._ended:
                self._on_late()

    # --- one after another

    def _between(self, what: str, value: Any, write: Callable[[], bool]) -> None:
        """A payload from user code: never within a record of log(), never an exception of ours."""
        def run() -> None:
            if self._silent:
                return
            try:
                if self._ended:
                    self._refuse_late(value)
                elif not write():
                    self._refusals.note(what, value)
            except BaseException as error:
                self._journal.recover()
                if is_foreign(error):
                    raise
                self._refusals.note(what, value)

        forks.check()
        with self._lock:
            if self._busy:
                return self._nest(run, value)
            self._busy = True
            try:
                run()
            finally:
                try:
                    if self._nested:
                        self._run_nested()
                finally:
                    self._busy = False

    def _payload(self, kind: int, body: Dict[str, Any]) -> bool:
        if self._journal.payload(kind, body):
            return True
        self._refusals.note("full", len(json_bytes(body)))
        return False

    def _interrupted(self, error: BaseException, values: Any) -> None:
        """After an exception in log(): one of a signal handler passes, one of ours is counted."""
        self._journal.recover()
        if is_foreign(error) or not is_ours(error):
            raise error
        if not self._silent:
            self._refuse("threw", "", values)

    def _nest(self, call: Callable[[], None], value: Any) -> None:
        """Bounded, since an item() that logs its own value would go on for ever."""
        if not self._is_nested():
            return self._after_broken(call, value)
        self._nested_left -= 1
        if self._nested_left >= 0:
            self._nested.append(call)
        else:
            self._refuse_each("nested", items_of(value), value)

    def _is_nested(self) -> bool:
        """Whether a call of ours is below the one that found the flag.

        If not, an exception left the flag: until Python 3.10 a signal may raise one between any two opcodes.
        """
        frame = sys._getframe(2).f_back
        while frame is not None:
            if frame.f_code in self._entries and frame.f_locals.get("self") is self:
                return True
            frame = frame.f_back
        return False

    def _after_broken(self, call: Callable[[], None], value: Any) -> None:
        self._busy = True
        try:
            self._journal.recover()
            self._run_nested()
            call()
        except BaseException as error:
            self._interrupted(error, value)
        finally:
            self._busy = False

    def _run_nested(self) -> None:
        while self._nested:
            call = self._nested.pop(0)
            try:
                call()
            except Exception as error:
                if is_foreign(error):
                    raise
                self._refuse("threw", "", None)
        self._nested_left = REENTRANT_MAX
