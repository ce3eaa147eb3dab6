"""Which step a call of log() belongs to that names none.

The rule: to the current step, which is that of the last call. Where one of its metrics has a value there
already, the next step begins. So such a value never takes the place of an earlier one, unless resume() said
that training went back. Of each metric the first and the last step with a value are known; a step between
them counts as taken. Metrics that were always logged together share these two numbers, which is what makes
the rule cheap: most calls have one pair. native/python/writer.c has take() and next_step(), too.
"""
from typing import Container, Dict, List, Optional, Sequence, Tuple

from .._base.call_sites import Site, current_site
from .._base.globs import matches
from .._base.limits import STEP_MAX
from .._journal.native import SpanState

SITES_MAX = 64
"""Kinds of calls whose place in the training loop is looked at. Each costs every update a comparison."""


class Span(SpanState):
    """From the first to the last step with a value; `last` is below `first` where there is none."""

    __slots__ = ("size", "calls")

    def __init__(self, size: int) -> None:
        self.first = 0
        self.last = -1
        self.size = size
        """How many metrics share it."""
        self.calls: List[List["Span"]] = []
        """The spans of each kind of call that has these metrics."""


class Steps:
    def __init__(self) -> None:
        self._spans: Dict[str, Span] = {}
        self.sites: List[Tuple[Span, Site]] = []
        """For each kind of call of the script, one of its spans and where it was first made."""

    def spans_of(self, names: Sequence[str]) -> List[Span]:
        """Those of a kind of call, which is kept: the list grows when another has a part of the names."""
        spans = self._separate(names)
        for span in spans:
            span.calls.append(spans)
        if spans and len(self.sites) < SITES_MAX and not names[0].startswith("torch/"):
            self.sites.append((spans[-1], current_site()))
        return spans

    def _separate(self, names: Sequence[str]) -> List[Span]:
        """Spans that cover these metrics and no others."""
        counts: Dict[Span, int] = {}
        for name in names:
            span = self._spans.get(name)
            if span is not None:
                counts[span] = counts.get(span, 0) + 1
        parts = {span: _part_of(span, count) for span, count in counts.items()}
        fresh = Span(len(names) - sum(counts.values()))
        for name in names:
            span = self._spans.get(name)
            self._spans[name] = fresh if span is None else parts[span]
        return [*parts.values(), fresh] if fresh.size > 0 else list(parts.values())

    def some_of(self, names: Sequence[str]) -> List[Span]:
        """As spans_of, for a call that is not kept: it marks what shares a span with its metrics, too."""
        for name in names:
            if name not in self._spans:
                self._spans[name] = Span(1)
        return list({self._spans[name] for name in names})

    def reserve(self, names: Sequence[str], step: Optional[int], current: int, is_continued: bool) -> int:
        """Takes the step of a call that another rank records, and returns the new current step.

        In a continued run, a metric's first call without a step also takes all earlier steps.
        """
        spans = self._separate(names)
        if step is not None:
            take(spans, step)
            return step
        if not spans:
            return current
        fresh = [span for span in spans if span.last < span.first] if is_continued else []
        step = next_step(spans, current)
        for span in fresh:
            span.first = 0
        return step

    def copy(self) -> "Steps":
        """The steps that are taken, for another writer."""
        copy = Steps()
        for name, span in list(self._spans.items()):
            own = copy._spans[name] = Span(1)
            own.first, own.last = span.first, span.last
        return copy

    def has_any(self, ignored: Container[str] = ()) -> bool:
        return any(name not in ignored for name in list(self._spans))

    def first_free(self, current: int, ignored: Container[str] = ()) -> int:
        """The first step from `current` on that is free for every metric with a value at `current`."""
        spans = {span for name, span in list(self._spans.items()) if name not in ignored}
        return min(STEP_MAX, max([current, *(span.last + 1 for span in spans if span.first <= current)]))

    def rewind(self, step: int, globs: Sequence[str]) -> None:
        """Training went back: what was logged in `globs` from `step` on is going to be logged anew."""
        exact, patterns = set(globs), [glob for glob in globs if "*" in glob]
        names = [name for name in self._spans if name in exact or any(matches(p, name) for p in patterns)]
        for span in self._separate(names):
            if span.last >= step:
                span.last = step - 1
                span.first = min(span.first, step)


def _part_of(span: Span, size: int) -> Span:
    """The span of `size` of its metrics: itself for all, else a new one in every call that has them."""
    if size == span.size:
        return span
    part = Span(size)
    part.first, part.last = span.first, span.last
    span.size -= size
    for spans in span.calls:
        spans.append(part)
    part.calls = list(span.calls)
    return part


def take(spans: Sequence[Span], step: int) -> None:
    """The metrics have a value at `step`."""
    for span in spans:
        if step > span.last:
            if span.last < span.first:
                span.first = step
            span.last = step
        elif step < span.first:
            span.first = step


def next_step(spans: Sequence[Span], current: int) -> int:
    """The step of a call that names none, which takes it; `current` is -1 before the first."""
    step = begun = max(current, 0)
    for span in spans:
        if span.first <= step <= span.last:
            step = span.last + 1
    if step != begun:
        for span in spans:
            if span.first <= step <= span.last:
                step = 1 + max(span.last for span in spans)
                break
        # After the last of all steps there is none: the value takes the place of another.
        step = min(step, STEP_MAX)
    take(spans, step)
    return step
