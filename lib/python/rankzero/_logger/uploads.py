"""Keeps an exiting process waiting while the files of its job are uploaded (lib/journal/uploads.ts)."""

import json
import os
from collections.abc import Callable, Iterable
from contextlib import suppress
from math import inf

from .._base.limits import SAME_SIGNAL_MS, UPLOAD_SHOWN_MS, UPLOAD_STALL_MS
from .._journal.writer import now_ms
from . import sigterm
from .agent import AgentKeeper


class UploadWait:
    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self._until = 0.0
        self._limit = inf
        self._first_signal = (0, inf)
        self._shown_at = now_ms()

    def is_extended(self, keepers: Iterable[AgentKeeper]) -> bool:
        """Whether the exit has to wait even beyond its timeout. Prints the progress now and then."""
        now = now_ms()
        is_due = now - self._shown_at >= UPLOAD_SHOWN_MS
        folders = {os.path.join(one.reports_dir, one.job + ".uploads") for one in keepers if one.reports_dir}
        for folder in folders:
            with suppress(OSError, ValueError, KeyError):
                for name in (one for one in os.listdir(folder) if one.endswith(".json")):
                    with open(os.path.join(folder, name), "rb") as file:
                        upload = json.load(file)
                    self._until = max(self._until, upload["until"])
                    if is_due and upload["line"] and now - upload["at"] < UPLOAD_STALL_MS:
                        self._say("uploading " + upload["line"])
                        self._shown_at = now
        received, (first, settled_at) = sigterm.received_bytes(), self._first_signal
        # A scheduler may send its signal twice.
        if received and now < settled_at:
            self._first_signal = (received, min(settled_at, now + SAME_SIGNAL_MS))
        elif received > first:
            self._limit = min(self._limit, now + UPLOAD_STALL_MS)
        return now < min(self._until, self._limit)
