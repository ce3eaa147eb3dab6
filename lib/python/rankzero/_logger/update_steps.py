"""Finds the step at which the script logs the values of each optimizer update."""

from collections.abc import Callable
from typing import Any

from .._base.call_sites import AFTER, BEFORE, Site, current_site, position_of
from .marks import NO_STEP
from .steps import Span


class UpdateSteps:
    """Follows one run. Its owner calls `advance()` at the end of each update.

    A script that logs after the update has not named its step by then, so each step is known one update late.
    """

    def __init__(self, run: Callable[[], Any]) -> None:
        """`run` returns the run, or None once it is gone."""
        self._run = run
        self._before: list[Span] = []
        self._after: list[Span] = []
        """Metrics that the loop logs before the update, and those that it logs once after it or elsewhere."""
        self._has_micro_steps = False
        """Calls that follow the update in the loop's code also ran before the first one."""
        self._sites = 0
        self._updates = 0
        self._first_update: Site = []
        self._step: int | None = None
        """The script's step at the latest update. None before the first."""
        self._first_free = 0
        """The lowest step that the script had not logged by the latest update."""
        self._has_moved = False
        self._after_step = NO_STEP
        self._records = 0
        self._is_ahead = False
        """`_step` was logged for the latest update, before it."""
        self._is_always_ahead = False
        """So was that of the update before, and nothing was logged after that one."""

    def __call__(self) -> int:
        """The step of the script's last call, or NO_STEP."""
        run = self._run()
        return NO_STEP if run is None or not run._shapes.steps.sites else int(run._step)

    def is_counted(self) -> bool:
        """Whether the process has counted that step, so that a lower rank may decide where it is stored."""
        run = self._run()
        return run is not None and run._step == run._marked_step != run._named_step

    def counts_rows(self) -> bool:
        return bool(getattr(self._run(), "_counts_rows", False))

    def is_ahead(self) -> bool:
        """Whether the script logs the step of every update before that update."""
        return self._is_always_ahead

    def latest(self) -> int:
        """The step of the latest update, by the calls so far. If it has none, an earlier step or NO_STEP."""
        run, then = self._run(), self._step
        if run is None:
            return NO_STEP
        step: int = run._step
        if then is None:
            return step
        if self._before:
            after = _last(self._after)
            has_followed = after > self._after_step
            if self._is_ahead and (self._is_always_ahead or not has_followed):
                return then
            if step != then and step == _last(self._before):  # It belongs to the next update.
                return after if has_followed else then
        elif self._has_micro_steps and self._has_moved:
            if step == then + 1 and _last(self._after) == then > self._after_step:
                return then  # The step counts updates, and the next micro-batch has begun a new one.
            if 0 < step - then <= run._journal.seq() - self._records:
                return then + 1  # Each step has a call, and the first one after the update belongs to it.
        if step > self._first_free:  # An evaluation may have followed at a higher step.
            return min([step, *(span.last for span in self._after if span.last >= self._first_free)])
        return step

    def advance(self) -> int:
        """An update has ended. Returns the step of the one before it, as `latest()` does."""
        run = self._run()
        if run is None:
            return NO_STEP
        step, sites = run._step, run._shapes.steps.sites
        if not self._updates:
            self._first_update = current_site()
        if len(sites) != self._sites:
            self._classify(sites)
        self._updates += 1
        previous = NO_STEP if self._step is None else self.latest()
        self._has_moved = has_moved = step != self._step
        if self._before:
            before, after = _last(self._before), _last(self._after)
            # A span has only its highest step, which says nothing once the steps have restarted.
            is_ahead = has_moved and (before == step or (before > step and self._is_always_ahead))
            has_followed = after > self._after_step and after != self._step
            self._is_always_ahead = is_ahead and self._is_ahead and not has_followed
            self._is_ahead, self._after_step = is_ahead, after
        elif self._has_micro_steps:
            self._records, self._after_step = run._journal.seq(), _last(self._after)
        self._step, self._first_free = step, step + bool(sites)
        return previous

    def _classify(self, sites: list[Any]) -> None:
        update, is_first = current_site(), self._step is None
        for span, site in sites[self._sites :]:
            self._sites += 1
            position = position_of(site, update)
            # A call that skips only the first update logs the previous one, as does a call between two.
            if position == BEFORE and (self._updates == 1 or position_of(site, self._first_update) == AFTER):
                position = AFTER
            if is_first and position == AFTER:
                self._has_micro_steps = True
            # Or the loop has repeated the names of an initial evaluation, before its first update.
            elif position == BEFORE or (is_first and span.last == span.first + 1):
                self._before.append(span)
            else:
                self._after.append(span)


def _last(spans: list[Span]) -> int:
    last = NO_STEP
    for span in spans:  # Faster than max() for the usual one or two.
        if span.last > last:
            last = span.last
    return last
