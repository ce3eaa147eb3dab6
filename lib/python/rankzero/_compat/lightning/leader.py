"""Rank 0: sees where its drop-ins store the values of `self.log()`, and tells the other ranks."""

from collections.abc import Callable, Mapping
from typing import Any

from ..._base import active_run
from ..._logger.companion import invitation_to
from ..._logger.lightning_merging import log_reduced, read_reductions
from ..._logger.lightning_results import Reduction, logging_call
from ...types import Run
from .channel import Channel, Message
from .current import current


class Leader:
    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._sources: dict[int, tuple[str, Reduction]] | None = None
        """The name and reduction of each value of the present call, by the identity of the value."""
        self._rows: dict[tuple[Run, int, str | None], Message] = {}
        """By run, step and the prefix that the logger has added. None if it has renamed the value."""
        # A rank that joins only with its first value would be too late for that row.
        channel.send({"run": invitation_to(active_run.get())})

    def begin_call(self) -> None:
        self._sources, self._rows = None, {}
        current.log = self.log

    def log(self, run: Run, values: Mapping[str, Any], step: int | None, label: Any = None) -> None:
        """Logs what a drop-in has received from its logger.

        Args:
            run: The run of the drop-in.
            values: The values under their final names.
            step: Their step, or None for the next one.
            label: The label of the Comet drop-in.
        """
        if self._sources is None:
            self._sources = _sources_of(run)
        # A value that a subclass has converted is another object, and stays rank 0's.
        own = {name: self._sources[id(one)] for name, one in values.items() if id(one) in self._sources}
        log_reduced(run, values, step, {name: reduction for name, (_, reduction) in own.items()})
        stored = int(getattr(run, "_step", -1) if step is None else step)
        for name, (source, _) in own.items() if stored >= 0 else ():
            prefix = name.removesuffix(source) if name.endswith(source) else None
            row = self._rows.setdefault((run, stored, prefix), {"step": stored, "label": label, "names": {}})
            row["names"][source] = name

    def end_call(self, key: str, _: Callable[[], Mapping[str, Any]]) -> None:
        rows = []
        for (run, _step, prefix), row in self._rows.items():
            # The prefix also names the metrics that only other ranks have.
            if prefix is not None and len(row["names"]) == len(self._sources or ()):
                row.update(names=None, prefix=prefix)
            rows.append({**row, "run": invitation_to(run)})
        self._channel.send({"key": key, "rows": rows})

    def finish(self, has_failed: bool) -> None:
        self._channel.send({"isLast": True})
        if not has_failed:
            self._channel.wait_for_readers()


def _sources_of(run: Run) -> dict[int, tuple[str, Reduction]]:
    try:
        sent = (logging_call() or (None, {}))[1]
    except LookupError:
        sent = {}  # read_reductions() reports it.
    reductions = read_reductions(run, sent)
    return {id(sent[name]): (name, one) for name, one in reductions.items() if type(sent[name]) is float}
