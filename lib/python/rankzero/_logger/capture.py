"""Copies what a process prints into text records, without changing what is printed.

In: sys.stdout and sys.stderr while a run is open. Out: one record per line, `{line, stream}`. A line that was
overwritten with carriage returns (a progress bar) is its last state. The streams stay the objects that they
are, only their write() is another, so that all that programs ask of them, and whoever took hold of them
before, goes on as it did. What is written past write() (C code, os.write, sys.stdout.buffer) is not seen.
"""
import re
import sys
import threading
from time import monotonic
from typing import Any, Callable, Dict, List, Optional

LINE_LENGTH_MAX = 65_536
"""Characters of a line without an end that are kept."""
CURSOR = re.compile(r"(\n|\x1b\[\d{0,4}[AF])")
ROWS_MAX = 64
SETTLE_S = 0.1
"""As in lib/record/lines.ts."""


class Screen:
    """The rows that a cursor may return to. Nested progress bars move it down and up at each refresh."""

    def __init__(self) -> None:
        self._rows = [""]
        self._at = 0
        self._left_at: List[float] = []
        """When the cursor left each row above it."""
        self._returns = False

    def push(self, text: str) -> List[str]:
        """The lines that are finished."""
        if not self._returns and "\x1b" not in text:
            *lines, rest = (self._rows[0] + text).split("\n")
            self._rows[0] = _visible(rest)
            return lines
        for piece in filter(None, CURSOR.split(text)):
            if piece == "\n":
                self._down()
            elif CURSOR.fullmatch(piece):
                self._up(int(piece[2:-1] or 1))
            else:
                self._rows[self._at] = _visible(self._rows[self._at] + piece)
        return self.settle()

    def settle(self) -> List[str]:
        until = monotonic() - SETTLE_S * self._returns
        done = max(sum(time <= until for time in self._left_at), self._at - ROWS_MAX)
        lines, self._rows, self._left_at = self._rows[:done], self._rows[done:], self._left_at[done:]
        self._at -= done
        return lines

    def open_line(self) -> str:
        """The unfinished line as it is shown now, or "" if there is none."""
        states = [state for row in self._rows[self._at :] for state in row.split("\r") if state.strip()]
        return states[0] if states else ""

    def flush(self) -> List[str]:
        lines, self._rows, self._left_at, self._at = self._rows, [""], [], 0
        return lines

    def _down(self) -> None:
        self._left_at.append(monotonic())
        self._at += 1
        if self._at == len(self._rows):
            self._rows.append("")
        self._rows[self._at] += "\r" * bool(self._rows[self._at])

    def _up(self, count: int) -> None:
        self._returns = True
        missing = min(count, ROWS_MAX) - self._at
        self._rows[:0] = [""] * min(missing, ROWS_MAX - len(self._rows))
        self._at = max(0, -missing)
        del self._left_at[self._at :]
        self._rows[self._at] += "\r" * bool(self._rows[self._at])


def _visible(row: str) -> str:
    """Of an unfinished line only the state after the last carriage return can still be shown."""
    return row[row.rstrip("\r").rfind("\r") + 1 :][:LINE_LENGTH_MAX]


class Tap:
    """Stands for write() of a stream, and tells what was written."""

    def __init__(self, stream: Any, name: str, take: Callable[[str, str], None]) -> None:
        self.stream = stream
        self._name = name
        self._take: Optional[Callable[[str, str], None]] = take
        self._screen = Screen()
        self._lock = threading.RLock()
        self._own: Dict[str, Any] = getattr(stream, "__dict__", {})
        self._before = self._own.get("write")
        """Of the object, when somebody else has done as we do."""
        self._write: Callable[..., int] = stream.write
        stream.write = self

    def __call__(self, text: str, *more: Any, **named: Any) -> int:
        written = self._write(text, *more, **named)
        if self._take is not None and isinstance(text, str):
            self._tell(lambda: self._screen.push(text))
        return written

    def close(self) -> None:
        """The last line may have no end. Who has replaced write() since keeps that; ours only passes on."""
        self._tell(self._screen.flush)
        self._take = None
        if self._own.get("write") is self:
            if self._before is None:
                del self.stream.write
            else:
                self.stream.write = self._before

    def __reduce__(self) -> Any:
        """A copy of the stream writes as the stream did."""
        return getattr, (self.stream, "write")

    def forget(self) -> None:
        """In a forked child: what is pending is the parent's."""
        self._lock = threading.RLock()
        self._screen = Screen()
        self._take = None

    def settle(self) -> None:
        self._tell(self._screen.settle)

    def open_line(self) -> tuple[str, str]:
        """The name of the stream, and its unfinished line."""
        with self._lock:
            return self._name, self._screen.open_line()

    def _tell(self, finished: Callable[[], List[str]]) -> None:
        with self._lock:
            lines = finished()
        for line in lines:
            states = [state for state in line.split("\r") if state.strip()]
            take = self._take
            if states and take is not None:
                take(states[-1], self._name)


class Capture:
    """Both streams of the process, until close()."""

    def __init__(self, take: Callable[[str, str], None]) -> None:
        self._taps: List[Tap] = []
        for name in ("stdout", "stderr"):
            stream = getattr(sys, name)
            if stream is None or any(tap.stream is stream for tap in self._taps):
                continue
            try:
                self._taps.append(Tap(stream, name, take))
            except AttributeError:
                take("rankzero cannot capture this stream: write() of %s cannot be replaced"
                     % type(stream), name)

    def settle(self) -> None:
        for tap in self._taps:
            tap.settle()

    def open_lines(self) -> Dict[str, str]:
        return dict(tap.open_line() for tap in self._taps)

    def close(self) -> None:
        for tap in self._taps:
            tap.close()

    def forget(self) -> None:
        for tap in self._taps:
            tap.forget()
