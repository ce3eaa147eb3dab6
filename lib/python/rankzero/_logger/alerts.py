"""Validates and rate-limits the `run.alert()` calls of a process. Node's twin is lib/logger/alerts.ts."""

from collections.abc import Callable
from math import inf
from typing import Any

from .._base.limits import ALERT_CHARS_MAX, ALERT_TITLES_MAX, ALERT_WINDOW_MS, ALERTS_PER_WINDOW_MAX

LEVELS = {"info": "info", "warn": "warning", "warning": "warning", "error": "error"}
WINDOW_S = ALERT_WINDOW_MS / 1000


class AlertLimiter:
    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._last_at: dict[tuple[str, str], float] = {}
        """By level and title; the oldest first."""
        self._recent: list[tuple[float, str]] = []
        self._dropped = 0

    def admit(
        self, title: Any, text: Any, level: Any, wait: Any, step: int, now: float
    ) -> dict[str, Any] | None:
        """Returns the record of a call, or None if it is dropped.

        `step` is the last logged step, or -1. `now` is a monotonic time in seconds.
        """
        level, title = key = self._level_of(level), str(title)[:ALERT_CHARS_MAX]
        if now - self._last_at.get(key, -inf) < self._seconds_of(wait) or self._is_flood(level, now):
            self._dropped += 1
            return None
        text = "" if text is None else str(text)[:ALERT_CHARS_MAX]
        self._recent.append((now, level))
        self._last_at.pop(key, None)
        self._last_at[key] = now
        if len(self._last_at) > ALERT_TITLES_MAX:
            del self._last_at[next(iter(self._last_at))]
        alert = {"title": title, "text": text, "level": level, "step": None if step < 0 else step}
        return {"alert": alert, **self.take_dropped()}

    def take_dropped(self) -> dict[str, Any]:
        """Returns the record of the calls that were dropped since the last one. It is empty without any."""
        dropped, self._dropped = self._dropped, 0
        return {"alertsDropped": dropped} if dropped else {}

    def _is_flood(self, level: str, now: float) -> bool:
        self._recent = [(at, its) for at, its in self._recent if now - at < WINDOW_S]
        if sum(its == level for _, its in self._recent) < ALERTS_PER_WINDOW_MAX:
            return False
        self._warn(
            "alert(): more than %d alerts in a minute; the rest are dropped and counted. "
            "Put values that change into the text, not the title." % ALERTS_PER_WINDOW_MAX
        )
        return True

    def _level_of(self, given: Any) -> str:
        """An alert with a wrong option is still worth sending. wandb's `AlertLevel` is an enum."""
        level = "info" if given is None else LEVELS.get(str(getattr(given, "value", given)).lower())
        if level is None:
            self._warn("alert(): level must be info, warning or error; using warning.")
        return level or "warning"

    def _seconds_of(self, wait: Any) -> float:
        seconds = wait.total_seconds() if hasattr(wait, "total_seconds") else wait
        if isinstance(seconds, (int, float)) and seconds >= 0:
            return seconds
        if wait is not None:
            self._warn("alert(): wait must be a number of seconds, 0 or more; using 60.")
        return WINDOW_S
