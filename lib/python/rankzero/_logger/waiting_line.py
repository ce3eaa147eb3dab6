"""One line on a terminal that is rewritten while a process waits; nothing anywhere else."""
import os
from contextlib import suppress
from time import monotonic

from .._base.limits import PROGRESS_AFTER_MS

REDRAW_S = 0.1
CLEAR = "\r\x1b[2K"


class WaitingLine:
    """It appears when the wait has lasted PROGRESS_AFTER_MS. As lib/base/terminal.ts does it."""

    def __init__(self, may_show: bool) -> None:
        self._draw_at = monotonic() + PROGRESS_AFTER_MS / 1000 if may_show and os.isatty(2) else float("inf")
        self._is_drawn = False

    def show(self, text: str) -> None:
        if monotonic() < self._draw_at:
            return
        self._draw_at = monotonic() + REDRAW_S
        self._is_drawn = True
        try:
            room = (os.get_terminal_size(2).columns or 80) - 1
        except OSError:
            room = 80
        _write(CLEAR + (text if len(text) <= room else text[:room - 1] + "…"))

    def clear(self) -> None:
        if self._is_drawn:
            self._is_drawn = False
            _write(CLEAR)


def _write(text: str) -> None:
    with suppress(OSError):  # The terminal may have gone.
        os.write(2, text.encode("utf-8"))
