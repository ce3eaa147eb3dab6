"""Relates the probe's count of optimizer updates to the steps of the charts.

lib/diagnosis/steps.ts reads the result. Scripts also log by epoch, so their steps count only if they advance
with every update, or if they are logged at intervals and have advanced exactly as the optimizer has.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from .._base.trainers import TrainerStep
from . import format
from .limits import STEP_HISTORY
from .probe import Probe

UNKNOWN = float("nan")
DAMAGE = ("nonfinite", "diverged")
STEADY_UPDATES = 2
"""So many increases in a row show that the script's step advances with every update."""


class ChartSteps:
    def __init__(self, probe: Probe, script: Callable[[], Any]) -> None:
        """`script` returns the `UpdateSteps` of the process's run, or None."""
        self._probe, self._counters, self._script = probe, probe.counters, script
        self.trainer: TrainerStep | None = None
        self._history: deque[tuple[int, int]] = deque(maxlen=STEP_HISTORY)
        """The latest updates that have a step of the script, each with that step."""
        self._update = self._step = -1
        """The last entry of the history."""
        self._increases = 0
        self._is_steady = False
        self._line: tuple[int, int, bool] | None = None
        """The published offset and stride, and whether they are the trainer's."""
        self._unsent: list[str] = []
        self._send_until = 0
        probe.before_record = self._before_record

    def end_step(self) -> None:
        """Call it before the count advances."""
        counters, script = self._counters, self._script()
        update = int(counters[format.STEPS])
        completed = None if self.trainer is None else self.trainer.completed()
        # A trainer's charts have its own step as their axis, even if rows advance with every update.
        is_apart = completed is not None and script is not None and script.counts_rows()
        if script is not None:
            step = script.advance()
            if is_apart:
                self._is_steady = False
            elif step != self._step and step >= 0 and update:
                self._follow(update - 1, step, script)
            elif self._is_steady and update - self._update > STEADY_UPDATES + 1:
                self._is_steady, self._increases = False, 0
                if self._line is not None and self._line[1] != 1:
                    self._line, counters[format.CHART_STRIDE] = None, UNKNOWN
                    counters[format.CHART_OFFSET] = UNKNOWN
            self._note_logged(script)
        if completed is not None and self.trainer is not None:
            # In each step, because the trainer also counts those that a gradient scaler skips.
            counters[format.STEP_OFFSET] = completed - update
            if not self._is_steady:
                self._publish(update, completed + self.trainer.first, 1, update, True)
                counters[format.CHART_APART] = is_apart
        if self._unsent:
            self._send_history()
            if update >= self._send_until:
                self._unsent = []

    def _follow(self, update: int, step: int, script: Any) -> None:
        since, updates, stride = self._update, update - self._update, step - self._step
        self._update, self._step = update, step
        self._history.append((update, step))
        if since < 0:
            return
        self._increases = self._increases + 1 if updates == 1 and stride > 0 else 0
        self._is_steady = self._is_steady or self._increases >= STEADY_UPDATES
        line = self._line
        if stride == updates and (self._is_steady or self.trainer is None):
            if line is None or line[0] != step - update or line[1] != 1 or line[2]:
                self._publish(update, step, 1, since, False)
                if self.trainer is None and not script.counts_rows():
                    self._counters[format.STEP_OFFSET] = step - update
        elif self._is_steady and stride > 0:
            self._publish(update, step, stride, since, False)
        elif self._is_steady and line is not None:  # The steps have restarted.
            self._publish(update, step, line[1], update, False)

    def _publish(self, update: int, step: int, stride: int, since: int, is_trainer: bool) -> None:
        line = (step - stride * update, stride, is_trainer)
        if line != self._line:
            counters = self._counters
            # The first line also holds for the updates before the script's first call.
            counters[format.CHART_FROM] = 0 if self._line is None and len(self._history) <= 3 else since
            counters[format.CHART_OFFSET], counters[format.CHART_STRIDE] = line[:2]
            counters[format.CHART_APART] = 0
            self._line = line

    def refresh(self) -> None:
        """Publishes what the script has logged since the last update."""
        script = self._script()
        if script is not None:
            self._note_logged(script)

    def _note_logged(self, script: Any) -> None:
        counters, step = self._counters, script()
        if step >= 0 and step != counters[format.LOGGED_STEP]:
            counters[format.LOGGED_STEP], counters[format.COUNTED] = step, script.is_counted()
            line = self._line
            if step < self._step and self._is_steady and line is not None and line[1] == 1:
                # The steps have restarted, which the history shows only after the next update.
                update = int(counters[format.STEPS]) - (not script.is_ahead())
                self._publish(update, step, 1, update, False)

    def _before_record(self, type: str) -> None:
        self.refresh()
        if type in DAMAGE:
            # The step of this update is known after the next one, and may not be trusted until later.
            self._unsent.append(type)
            self._send_until = self._probe.step + STEADY_UPDATES + 1

    def _send_history(self) -> None:
        """A NaN may be reported long after its onset, when the line no longer leads there."""
        if self._is_steady:
            for type in self._unsent:
                self._probe.emit(type + "_steps", steps=list(self._history))
