"""Repeated steps. MLflow keeps every value of a step, and a rankzero run keeps one.

Values without a step, which MLflow puts at step 0, are numbered 0, 1, 2 and so on, so that they form a curve.
Any other repeat replaces the value in the run. Events note both, so that MLflow's client reads every value at
its original step.
"""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable

from ..._base.limits import STEP_MAX
from ..._logger.marks import NumberedStep
from ..repeats import LatestValue
from .events import Event

Point = tuple[int, float]
"""A step and a value."""


class Repeats:
    """How a stored series differs from what MLflow was given."""

    def __init__(self) -> None:
        self.numbered: set[int] = set()
        """Stored steps whose value belongs to step 0."""
        self.kept: list[tuple[int, int, float]] = []
        """Values that are not in the run: their step, the step that they were stored at, and the value."""
        self.latest: Point | None = None
        """The value of the highest step, if numbered values are stored after it."""

    def apply(self, event: Event) -> None:
        step = event["step"]
        if event["how"] == "numbered":
            self.numbered.add(step)
        elif event["how"] == "latest":
            self.latest = (step, event["value"])
        else:
            self.kept.append((0 if step in self.numbered else step, step, event["value"]))
            self.numbered.discard(step)

    def history(self, stored: Iterable[Point]) -> list[Point]:
        """All values, by step and then in the order in which they were logged."""
        points = self.kept + [(0 if step in self.numbered else step, step, value) for step, value in stored]
        # Step 0 is written again only after the numbering has stopped.
        for at in [at for at, point in enumerate(points) if point[1] == 0][1:]:
            points[at] = (0, STEP_MAX, points[at][2])
        return [(step, value) for step, _, value in sorted(points, key=lambda point: point[:2])]

    def last(self, stored: Point | None) -> Point | None:
        """The latest value as MLflow defines it, given the one at the highest stored step."""
        if stored is None:
            return self.history([])[-1] if self.kept else None
        return (self.latest or (0, stored[1])) if stored[0] in self.numbered else stored


class Series:
    """Chooses the stored step for each value of one metric.

    It remembers the values, in 16 bytes each, because it must keep one that is about to be replaced.
    """

    def __init__(self, numbered: int, note: Callable[[Event], None]) -> None:
        """`numbered`: the last number that an earlier attempt used, or -1. `note` stores an event."""
        self._steps = array("q")
        self._values = array("d")
        self._numbered = numbered
        self._highest = 0
        """Of the steps that were given."""
        self._note = note
        self.latest = LatestValue()

    def place(self, step: int, value: float) -> int | None:
        """Returns the step at which to store the value, or None if a run has no such step."""
        if not 0 <= step <= STEP_MAX:
            self._note({"how": "kept", "step": step, "value": value})
            return None
        if step == 0 and self._highest == 0:
            step = self._numbered = self._numbered + 1
            if step > 0:
                self._note({"how": "numbered", "step": step})
            step = NumberedStep(step)
        elif step >= self._highest:
            self._highest = step
            if step < self._numbered:
                self._note({"how": "latest", "step": step, "value": value})
        at = bisect_left(self._steps, step)
        if at < len(self._steps) and self._steps[at] == step:
            # The chart loses nothing if the value is the same, as with the `epoch` of a Trainer.
            same = {"same": True} if self._values[at] == value else {}
            self._note({"how": "kept", "step": step, "value": self._values[at], **same})
            self._values[at] = value
        else:
            self._steps.insert(at, step)
            self._values.insert(at, value)
        return step
