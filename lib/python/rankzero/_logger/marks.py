"""The marks of calls without a step. lib/record/call-mark.ts defines them.

native/python/writer.c and the fast path of log() repeat `mark_values`. Callers hold the recorder's lock.
"""

from .._base import ticks
from .._journal.native import RunState, writer

COUNTED, PINNED, ATTACHED, CONTINUED, NUMBERED = 1, 2, 3, 4, 7
PLACEMENTS = 8
NO_STEP = -1


class CountedStep(int):
    """A step that a drop-in has counted itself, because the script passed none."""

    __slots__ = ()


class NumberedStep(CountedStep):
    """The number of a value within its metric, which says nothing about the steps of other metrics."""

    __slots__ = ()


if writer is not None:
    writer.share_marks(ticks.current, CountedStep)


def mark_values(state: RunState, step: int) -> int:
    """The mark of a log() call without a step that has got `step`, or 0 in a standby journal."""
    if not state._is_marking:
        return 0
    state._marked_step = step
    return PLACEMENTS * ticks.current[0] + (PINNED if step == state._named_step else COUNTED)


def mark_given(state: RunState, given: int | None, step: int) -> int:
    """As `mark_values`, for a call with any `step` argument."""
    mark = 0 if type(given) is int else mark_values(state, step)
    return with_placement(mark, NUMBERED) if mark and type(given) is NumberedStep else mark


def mark_media(state: RunState, step: int) -> int:
    """As `mark_values`, for a histogram, a confusion matrix or a file. The only rank marks none."""
    if state._is_alone:
        return 0
    is_attached = step == state._marked_step and step != state._named_step
    return with_placement(mark_values(state, step), ATTACHED) if is_attached else mark_values(state, step)


def mark_current(state: RunState, step: int) -> int:
    """The mark of a record that only refers to the current `step`, or 0 if no marked call has counted it."""
    if state._is_alone or state._marked_step == NO_STEP or step in (NO_STEP, state._named_step):
        return 0
    return PLACEMENTS * ticks.current[0] + ATTACHED


def with_placement(mark: int, placement: int) -> int:
    return mark - mark % PLACEMENTS + placement
