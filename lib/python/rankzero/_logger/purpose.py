"""Lets a drop-in or framework integration say why it calls `init()`, which helps to choose the run."""

import threading
from contextlib import contextmanager
from typing import Any, Iterator, Mapping, NamedTuple, Optional

from .._rank.continuing import INTEGRATIONS


class Purpose(NamedTuple):
    kind: str = "script"
    """See `RunClaim` in lib/rank/claim.ts."""
    state: Optional[str] = None
    """The state in the checkpoint that the caller has loaded."""
    config: Any = None
    """Tells runs apart in place of a config, and is not logged."""
    alias: Optional[str] = None
    """The ID by which the script knows the run."""
    is_lazy: bool = False
    """A rank may open the run only with its first value, so the ranks may do so at different steps."""
    choices: Optional[Mapping[str, Any]] = None
    """See `TrackerChoices` in lib/record/destination.ts."""
    drop_in: Optional[Mapping[str, Any]] = None
    """See `dropIn` of the `open` record in lib/record/index.ts."""

    @property
    def is_integration(self) -> bool:
        return self.kind in INTEGRATIONS


class _Thread(threading.local):
    purpose = Purpose()


_thread = _Thread()


def current() -> Purpose:
    return _thread.purpose


@contextmanager
def opening_for(
    kind: str,
    state: Optional[str] = None,
    config: Any = None,
    alias: Optional[str] = None,
    is_lazy: bool = False,
    choices: Optional[Mapping[str, Any]] = None,
    drop_in: Optional[Mapping[str, Any]] = None,
) -> Iterator[None]:
    before, _thread.purpose = _thread.purpose, Purpose(kind, state, config, alias, is_lazy, choices, drop_in)
    try:
        yield
    finally:
        _thread.purpose = before
