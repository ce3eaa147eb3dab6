"""Copies what a process prints into text records, without changing what is printed.

In: sys.stdout and sys.stderr while a run is open. Out: one record per line, `{line, stream}`. A line that was
overwritten with carriage returns (a progress bar) is its last state. The streams stay the objects that they
are, only their write() is another, so that all that programs ask of them, and whoever took hold of them
before, goes on as it did. What is written past write() (C code, os.write, sys.stdout.buffer) is not seen.
"""
import sys
import threading
from typing import Any, Callable, Dict, List, Optional

LINE_LENGTH_MAX = 65_536
"""Characters of a line without an end that are kept."""


class Tap:
    """Stands for write() of a stream, and tells what was written."""

    def __init__(self, stream: Any, name: str, take: Callable[[str, str], None]) -> None:
        self.stream = stream
        self._name = name
        self._take: Optional[Callable[[str, str], None]] = take
        self._rest = ""
        self._lock = threading.RLock()
        self._own: Dict[str, Any] = getattr(stream, "__dict__", {})
        self._before = self._own.get("write")
        """Of the object, when somebody else has done as we do."""
        self._write: Callable[..., int] = stream.write
        stream.write = self

    def __call__(self, text: str, *more: Any, **named: Any) -> int:
        written = self._write(text, *more, **named)
        if self._take is not None and isinstance(text, str):
            self._split(text)
        return written

    def close(self) -> None:
        """The last line may have no end. Who has replaced write() since keeps that; ours only passes on."""
        with self._lock:
            rest, self._rest = self._rest, ""
        self._tell(rest)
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
        self._rest = ""
        self._take = None

    def _split(self, text: str) -> None:
        with self._lock:
            *lines, rest = (self._rest + text).split("\n")
            # Of an unfinished line only the state after the last carriage return can still be shown.
            at = rest.rfind("\r", 0, len(rest) - 1)
            self._rest = rest[at + 1:][:LINE_LENGTH_MAX]
        for line in lines:
            self._tell(line)

    def _tell(self, line: str) -> None:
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

    def close(self) -> None:
        for tap in self._taps:
            tap.close()

    def forget(self) -> None:
        for tap in self._taps:
            tap.forget()
