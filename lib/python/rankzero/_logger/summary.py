"""What this process has logged, in short: last values, and the best ones where define() asks for them.

In: the newest record of each layout, which the journal keeps anyway, and the values of metrics that have a
best. Out: mappings to read. Invariant: a metric without a best costs log() nothing here.
"""
import struct
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from math import isfinite
from typing import (
    TYPE_CHECKING,
    Any,
    NamedTuple,
    Optional,
)

from .._base.format import REST, SEQ_MASK, SIZE_AND_MARK
from .._base.globs import GlobMap, matches
from .._journal.layouts import Layout
from .._journal.writer import now_ms

if TYPE_CHECKING:
    from .run_state import RunState

BESTS = ("min", "max")
BESTS_KEPT_MAX = 1000
"""Earlier best values of one metric that a process keeps, for a rewind."""


class Tracked(NamedTuple):
    """A metric of a call that has a best: its place in the call."""

    at: int
    name: str
    is_max: bool


class Improvement(NamedTuple):
    """A value that was the best when it was logged."""

    value: float
    step: int
    time: float
    after: Optional["RunState"]
    """The last state that the process had taken."""


class Bests:
    """The best value of each metric that define() named, by itself or by a pattern, from then on."""

    def __init__(self) -> None:
        self._is_max: GlobMap[bool] = GlobMap()
        self.last_state: RunState | None = None
        self._history: dict[str, tuple[bool, list[Improvement]]] = {}
        """With whether the highest was the best."""

    @property
    def values(self) -> dict[str, float]:
        """A value that was best in the other direction does not count."""
        return {
            name: history[-1].value
            for name, (is_max, history) in list(self._history.items())
            if history and self._is_max.find(name) is is_max
        }

    def define(self, pattern: str, best: str) -> None:
        self._is_max.set(pattern, best == "max")

    def among(self, names: Sequence[str]) -> list[Tracked] | None:
        """Those of a call's metrics that have one; None: none has, as in most calls."""
        if not self._is_max.values:
            return None
        found = [(at, name, self._is_max.find(name)) for at, name in enumerate(names)]
        return [Tracked(at, name, is_max) for at, name, is_max in found if is_max is not None] or None

    def take(
        self, tracked: Iterable[Tracked], numbers: Sequence[float], step: int, time: float | None = None
    ) -> None:
        """What is not finite is no best."""
        for at, name, is_max in tracked:
            entry = self._history.get(name)
            if entry is None or entry[0] is not is_max:
                entry = self._history[name] = (is_max, [])
            number, history = numbers[at], entry[1]
            best = history[-1].value if history else None
            if isfinite(number) and (best is None or (number > best if is_max else number < best)):
                history.append(Improvement(float(number), step, time or now_ms(), self.last_state))
                if len(history) > BESTS_KEPT_MAX:
                    # Of the older half, only the last best before each state can still matter to `rewind_to`.
                    older = {one.after: one for one in history[:BESTS_KEPT_MAX // 2]}
                    history[:BESTS_KEPT_MAX // 2] = list(older.values())[-BESTS_KEPT_MAX // 4:]

    def rewind_to(self, state: "RunState") -> None:
        """Values of a step before another rank's state also stay, unless this process has saved since."""
        def is_kept(_: str, one: Improvement) -> bool:
            if self.last_state is not None and self.last_state.instance == state.instance:
                # A value that was on a device was logged earlier than it was taken here.
                return one.after is None or one.after.ordinal < state.ordinal or one.time < state.time
            is_unsaved = one.after is None or one.after.time < state.time
            return one.time < state.time + 1 or (is_unsaved and one.step < (state.step or 0))

        self._keep(is_kept)

    def rewind_after(self, step: int, globs: Sequence[str]) -> None:
        self._keep(lambda name, one: one.step <= step or not any(matches(glob, name) for glob in globs))

    def _keep(self, is_kept: Callable[[str, Improvement], bool]) -> None:
        for name, (_, history) in self._history.items():
            while history and not is_kept(name, history[-1]):
                history.pop()


UNASSIGNED: Any = object()
"""Assigning it withdraws a key's value, so that the metric of that name shows again."""


class Summary(Mapping[str, Any]):
    """The last value of each metric that this process logged, and the values that it assigned.

    `run.summary["test/acc"] = 0.93` stores a result with the run. An assigned value takes precedence over a
    metric of the same name, and the ranks' numbers are reduced like logged ones. Keys can also be read and
    assigned as attributes.
    """

    def __init__(
        self, layouts: Sequence[Layout] = (), bests: Bests | None = None,
        arrive: Callable[[], None] = lambda: None, assigned: Mapping[str, Any] | None = None,
        assign: Callable[[str, Any], None] = lambda key, value: None,
    ) -> None:
        """`arrive` waits for values that are on their way from a device. `assign` adds to `assigned`."""
        self._layouts = layouts
        self._bests = bests
        self._arrive = arrive
        self._assigned = {} if assigned is None else assigned
        self._assign = assign

    def __setitem__(self, key: str, value: Any) -> None:
        self._assign(key, value)

    def __setattr__(self, name: str, value: Any) -> None:
        if name.startswith("_"):
            super().__setattr__(name, value)
        else:
            self[name] = value

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or name not in self:
            raise AttributeError("the summary has no key '%s'" % name)
        return self[name]

    def update(self, values: Any = (), /, **more: Any) -> None:
        """Stores several results with the run.

        Args:
            values: A mapping, or pairs of key and JSON-serializable value.
            **more: Further results.
        """
        for key, value in dict(values, **more).items():
            self[key] = value

    def setdefault(self, key: str, value: Any = None) -> Any:
        """Stores a result unless the key exists, and returns the value of the key.

        Args:
            key: The name of the result.
            value: Its default value.
        """
        if key not in self:
            self[key] = value
        return self.get(key, value)

    @property
    def best(self) -> dict[str, float]:
        """The best value that this process logged, for each metric with `run.define(metric, best=...)`."""
        self._arrive()
        return {} if self._bests is None else self._bests.values

    def __getitem__(self, metric: str) -> Any:
        return self._last()[metric]

    def __iter__(self) -> Iterator[str]:
        return iter(self._last())

    def __len__(self) -> int:
        return len(self._last())

    def __repr__(self) -> str:
        return repr(self._last())

    def _last(self) -> dict[str, Any]:
        self._arrive()
        records = [(layout, layout.last) for layout in list(self._layouts) if layout.last]
        values: dict[str, float] = {}
        # A metric may be in several layouts: the newest record is the last to speak.
        for layout, record in sorted(records, key=lambda each: _order_of(each[1])):
            numbers = struct.unpack_from("<%dd" % layout.count, record, len(record) - 8 * layout.count)
            values.update(zip(layout.names, numbers))
        return {**values, **{key: one for key, one in self._assigned.items() if one is not UNASSIGNED}}


def _order_of(record: bytes) -> tuple[int, float]:
    """Its seq; of records that found no room, which have the same one, the time."""
    _, mark = SIZE_AND_MARK.unpack_from(record)
    _, _, _, time = REST.unpack_from(record, SIZE_AND_MARK.size)
    return mark & SEQ_MASK, time
