"""Interning of the key sets of log() calls.

A shape is an ordered tuple of names; it maps to one layout of the journal, or to several when it does not fit
into one or when there are too many shapes already.
"""
from typing import Any, Callable, Dict, List, Optional, Sequence, Set, Tuple

from .._base.limits import LAYOUT_NAMES_MAX, LAYOUTS_MAX, NAMES_MAX, RECORD_BYTES_MAX, STEP_MAX
from .._base.values import split_names
from .._journal.layouts import Layout
from .._journal.native import writer
from .steps import Span, Steps
from .summary import Bests, Tracked

DEFINITION_BYTES_MAX = RECORD_BYTES_MAX // 2
"""Half of a record, since names are counted as JSON and the definition has a frame of its own."""
WIDE_NAMES = 4096
"""From this many names on, a call skips the fast paths of log(), which hash all names: see `find_wide`."""
UNRESOLVED: List[Tracked] = []


class Shape:
    """The metrics of a call, in its order."""

    __slots__ = ("layouts", "layout", "spans", "best")

    def __init__(self, layouts: Sequence[Layout], spans: Sequence[Span]) -> None:
        self.layouts = layouts
        self.layout = layouts[0]
        """The only one, where the fast road of log() finds this shape."""
        self.spans = spans
        self.best: Optional[List[Tracked]] = None
        """Its metrics of which the best value is kept."""


class Shapes:
    def __init__(
        self, define: Callable[[Layout], object], names_max: int = NAMES_MAX, layouts_max: int = LAYOUTS_MAX
    ) -> None:
        """`define` is told each new layout once, before it is used."""
        self._define = define
        self._names_max = names_max
        self._layouts_max = layouts_max
        self.single: Dict[Tuple[str, ...], Shape] = {}
        """The shapes that are one layout: what the fast road of log() looks up."""
        self._split: Dict[Tuple[str, ...], Shape] = {}
        self._wide: Dict[Tuple[str, int], List[Tuple[Tuple[str, ...], Shape]]] = {}
        """Wide and split shapes with their names, by the first name and the count."""
        self._resolved: List[Shape] = []
        """Those whose `best` follows the current definitions."""
        self._singles: Dict[str, Layout] = {}
        self._names: Set[str] = set()
        self.steps = Steps()
        self.bests = Bests()
        self._next_id = 1
        self._held = 0
        """Names in all layouts, with repetition: what the shapes cost in memory."""

    def admit(self, name: str) -> bool:
        """Whether a value of this name may be taken; False once there are too many others."""
        if name in self._names:
            return True
        if len(self._names) >= self._names_max:
            return False
        self._names.add(name)
        return True

    def find(self, names: Tuple[Any, ...]) -> Optional[Shape]:
        """The shape of an earlier call, whose names need no second check."""
        return self.single.get(names) or self._split.get(names)

    def of(self, names: Tuple[str, ...]) -> Shape:
        """The shape of these names, which were all admitted."""
        known = self.find(names)
        if known is not None:
            return known
        if self._next_id > self._layouts_max or self._held + len(names) > self._names_max:
            shape = Shape([self._single(name) for name in names], self.steps.some_of(names))
            shape.best = self.bests.among(names)
            return shape
        parts = split_names(list(names), DEFINITION_BYTES_MAX, LAYOUT_NAMES_MAX)
        shape = Shape([self._layout(part) for part in parts], self.steps.spans_of(names))
        shape.best = self.bests.among(names)
        (self.single if len(parts) == 1 else self._split)[names] = shape
        if len(parts) > 1 or len(names) >= WIDE_NAMES:
            self._wide.setdefault((names[0], len(names)), []).append((names, shape))
        self._held += len(names)
        self._resolved.append(shape)
        return shape

    def find_wide(self, values: Any) -> Optional[Tuple[Tuple[str, ...], Shape, Sequence[float]]]:
        """The names, shape and values of a repeated wide call, if no value needs a check of its own."""
        first = next(iter(values), None) if self._wide and type(values) is dict else None
        if type(first) is not str:
            return None
        for names, shape in self._wide.get((first, len(values)), ()):
            numbers = _plain_numbers(values, names)
            if numbers is not None:
                return names, shape, numbers
        return None

    def define_best(self, pattern: str, best: str) -> None:
        self.bests.define(pattern, best)
        # Scripts define thousands of metrics one by one, so a shape is updated only when it is logged again.
        while self._resolved:
            self._resolved.pop().best = UNRESOLVED

    def take_bests(
        self, shape: Shape, numbers: Sequence[float], step: int, time: Optional[float] = None
    ) -> None:
        """For a shape whose `best` is not None."""
        if shape.best is UNRESOLVED:
            shape.best = self.bests.among([name for layout in shape.layouts for name in layout.names])
            self._resolved.append(shape)
        self.bests.take(shape.best or (), numbers, step, time)

    def forget(self) -> None:
        """After the end: no call finds the fast road any more."""
        self.single.clear()
        self._split.clear()
        self._wide.clear()

    def _single(self, name: str) -> Layout:
        layout = self._singles.get(name)
        if layout is None:
            layout = self._singles[name] = self._layout([name])
        return layout

    def _layout(self, names: List[str]) -> Layout:
        layout = Layout(self._next_id, names)
        self._next_id += 1
        self._define(layout)
        return layout


def _plain_numbers(values: Dict[str, Any], names: Tuple[str, ...]) -> Optional[Sequence[float]]:
    """None unless the keys are `names` and the values are plain numbers."""
    if writer is not None:
        packed = writer.pack(values, names)
        return None if packed is None else memoryview(packed).cast("d")
    numbers = list(values.values())
    if tuple(values) != names:
        return None
    others = [number for number in numbers if type(number) is not float]
    return numbers if all(type(each) in (int, bool) and abs(each) <= STEP_MAX for each in others) else None
