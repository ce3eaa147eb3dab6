"""Reads the aggregator's answers to this process. lib/journal/answers.ts describes the file."""

import json
import os
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import Any

from .._base.limits import ANSWER_SILENCE_MS

NO_ANSWER = "the run's aggregator has not answered, so wait() returns no version. See rankzero status"

_open: dict["Answers", int] = {}
"""Descriptors. A sweep may keep the handles of thousands of runs, so each new run closes finished ones."""


class Answers:
    def __init__(self, keep_agent: Callable[[], bool]) -> None:
        """`keep_agent` starts an agent if there is none, and returns whether that is possible."""
        self._keep_agent = keep_agent
        self._answers: dict[Any, dict[str, Any]] = {}
        self._unasked: set[int] = set()
        self._offset = 0
        self._seen = (0, monotonic())

    def ask(self, journal: str, serial: int) -> None:
        try:
            if self not in _open:
                for other in list(_open):
                    other._read()
                os.stat(journal)
                flags = os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW
                _open[self] = os.open(os.path.splitext(journal)[0] + ".answers", flags, 0o600)
            os.write(_open[self], b'\n{"ask":%d}\n' % serial)
        except OSError:
            self._unasked.add(serial)

    def get(self, serial: int) -> dict[str, Any] | None:
        """None while an answer may still come."""
        self._read()
        if serial in self._answers:
            return self._answers[serial]
        is_silent = not self._keep_agent() or monotonic() - self._seen[1] >= ANSWER_SILENCE_MS / 1000
        is_over = is_silent or self not in _open or serial in self._unasked
        return {"version": None, "warning": NO_ANSWER} if is_over else None

    def _read(self) -> None:
        """Takes no lock, since a signal handler or fork may call it. Reading a line twice is harmless."""
        with suppress(OSError, KeyError):
            offset, found = self._offset, os.fstat(_open[self])
            if found.st_mtime_ns != self._seen[0]:
                self._seen = (found.st_mtime_ns, monotonic())
            data = os.pread(_open[self], max(0, found.st_size - offset), offset)
            for text in filter(None, data.split(b"\n")[:-1]):
                with suppress(ValueError):
                    line = json.loads(text)
                    if isinstance(line.get("to"), int):
                        self._answers[line["to"]] = line
                    elif "isOver" in line:
                        os.close(_open.pop(self))
            self._offset = offset + data.rfind(b"\n") + 1
