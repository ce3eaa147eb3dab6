"""Writes what a rank prints to its journal, without ever making `print()` wait.

Output that the script did not ask to record is stored as `printed` instead of `line`. Only the console shows
it, so `texts()` and trackers receive the same lines with and without `rankzero run`.
"""

from collections import deque
from collections.abc import Callable, Mapping
from time import monotonic
from typing import Any

from .._base.format import Kind
from .._base.limits import (
    OPEN_LINE_MS,
    OPEN_LINE_OTHER_RANKS_MS,
    OUTPUT_BURST_BYTES,
    OUTPUT_BYTES_PER_S,
    OUTPUT_LINE_BYTES,
)
from .._base.values import cut_text
from .capture import Capture
from .recorder import Recorder

QUEUED_LINES_MAX = 100_000
"""Lines wait while another thread is inside log(), which may be blocked on a device."""


def is_automatic(env: Mapping[str, str]) -> bool:
    """Whether to record output although `init()` does not ask for it. `rankzero run` sets the variable."""
    return env.get("RANKZERO_CAPTURE", "").strip().lower() in ("yes", "1", "true", "on")


class OutputLog:
    """Records both streams until `close()`. A rate limit keeps automatic output from displacing metrics."""

    def __init__(self, recorder: Recorder, say: Callable[[str], None], is_requested: bool, rank: int) -> None:
        self._recorder = recorder
        self._say = say
        self._is_requested = is_requested
        self._queue: deque[dict[str, Any]] = deque()
        self._allowance: float = OUTPUT_BURST_BYTES
        self._refilled_at = monotonic()
        self._skipped = 0
        self._has_warned = False
        self._open_lines: dict[str, str] = {}
        """The recorded state of each stream's unfinished line."""
        self._open_line_s = (OPEN_LINE_MS if rank == 0 else OPEN_LINE_OTHER_RANKS_MS) / 1000
        self._open_line_due = 0.0
        self._capture = Capture(self._take)

    def tick(self) -> None:
        """Writes queued lines, and the number of lines skipped since the last call."""
        self._capture.settle()
        skipped, self._skipped = self._skipped, 0
        if skipped:
            self._enqueue("[rankzero: %d lines were printed too fast to be recorded]" % skipped, "stderr")
            if not self._has_warned:
                self._has_warned = True
                self._say(
                    "this rank prints too fast, so some lines are missing from rankzero console and the "
                    "Logs tab. Print less, or pass --no-capture to rankzero run."
                )
        self._note_open_lines()
        self._drain()

    def close(self) -> None:
        self._capture.close()
        self.tick()

    def forget(self) -> None:
        """Called in a forked child: what is queued belongs to the parent."""
        self._capture.forget()
        self._queue.clear()

    def _take(self, line: str, stream: str) -> None:
        if len(self._queue) < QUEUED_LINES_MAX and (self._is_requested or self._spend(len(line))):
            self._enqueue(line, stream)
            self._drain()
        else:
            self._skipped += 1

    def _note_open_lines(self) -> None:
        """A progress bar may never end its line, and a killed process cannot record it later."""
        if monotonic() < self._open_line_due:
            return
        for stream, line in self._capture.open_lines().items():
            if line != self._open_lines.get(stream, ""):
                self._open_lines[stream] = line
                self._open_line_due = monotonic() + self._open_line_s
                self._queue.append({"open": cut_text(line)["line"], "stream": stream})

    def _spend(self, length: int) -> bool:
        now = monotonic()
        refill = (now - self._refilled_at) * OUTPUT_BYTES_PER_S
        self._allowance, self._refilled_at = min(OUTPUT_BURST_BYTES, self._allowance + refill), now
        if self._allowance < length + OUTPUT_LINE_BYTES:
            return False
        self._allowance -= length + OUTPUT_LINE_BYTES
        return True

    def _enqueue(self, line: str, stream: str) -> None:
        # Readers drop the unfinished line at the next finished one.
        self._open_lines.pop(stream, None)
        body = {**cut_text(line), "stream": stream}
        if not self._is_requested:
            body["printed"] = body.pop("line")
        self._queue.append(body)

    def _drain(self) -> None:
        recorder = self._recorder
        if self._queue and recorder.lock.acquire(blocking=False):
            try:
                recorder.submit("text", "", self._write)
            finally:
                recorder.lock.release()

    def _write(self) -> bool:
        is_whole = True
        while self._queue:
            body = self._queue.popleft()
            if self._recorder.is_open and not self._recorder.payload(Kind.text, body):
                is_whole = False
        return is_whole
