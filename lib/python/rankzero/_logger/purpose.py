"""Lets a drop-in or framework integration say why it calls `init()`, which helps to choose the run."""

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

from .._rank.continuing import INTEGRATIONS


class Purpose(NamedTuple):
    kind: str = "script"
    """See `RunClaim` in lib/rank/claim.ts."""
    state: str | None = None
    """The state in the checkpoint that the caller has loaded."""
    config: Any = None
    """Tells runs apart in place of a config, and is not logged."""
    alias: str | None = None
    """The ID by which the script knows the run."""
    is_lazy: bool = False
    """A rank may open the run only with its first value, so the ranks may do so at different steps."""
    choices: Mapping[str, Any] | None = None
    """See `TrackerChoices` in lib/record/destination.ts."""
    drop_in: Mapping[str, Any] | None = None
    """See `dropIn` of the `open` record in lib/record/index.ts."""

    @property
    def is_integration(self) -> bool:
        return self.kind in INTEGRATIONS

    @property
    def reads_id(self) -> bool:
        """The caller hands the run's ID to the script, but not its directory, which may not exist yet."""
        return self.kind != "script"


class _Thread(threading.local):
    purpose = Purpose()


_thread = _Thread()


def current() -> Purpose:
    return _thread.purpose


@contextmanager
def opening_for(
    kind: str,
    state: str | None = None,
    config: Any = None,
    alias: str | None = None,
    is_lazy: bool = False,
    choices: Mapping[str, Any] | None = None,
    drop_in: Mapping[str, Any] | None = None,
) -> Iterator[None]:
    before, _thread.purpose = _thread.purpose, Purpose(kind, state, config, alias, is_lazy, choices, drop_in)
    try:
        yield
    finally:
        _thread.purpose = before
