"""A journal that joins its run only if the process dies. See docs/contributing/journal.md."""

import os

from .._base.format import Kind
from .._base.limits import CHILD_RING_BYTES
from .._journal.files import find_place
from .._journal.writer import Journal, now_ms
from ..errors import RankzeroError
from .worker_run import WorkerRun


class StandbyRun(WorkerRun):
    """Records calls as `parent` would. It prints no warnings, because each call is repeated in a real run."""

    def __init__(self, parent: WorkerRun, journal: Journal) -> None:
        super().__init__(parent._lifecycle.facts, journal, parent._lifecycle.keeper)
        self.parent = parent
        self.last_step = parent.last_step
        self._step, self._is_marking = parent._step, False
        self._is_continued = parent._is_continued
        self._dimensions = parent._dimensions
        self._shapes.steps = parent._shapes.steps.copy()
        self._attachments.steps = parent._attachments.steps.copy()
        # As for automatic metrics, log() then never waits for the device values of an earlier call.
        self._exclusive = True
        journal.payload(Kind.open, {"source": "child"})

    def close(self, deliver: bool) -> None:
        """Passes the journal to the agent, or deletes it."""
        self._lifecycle.report()
        with self._recorder.lock:
            self._recorder.ended = True
            if deliver:
                self._journal.close()
            else:
                self._journal.discard()


def open_standby(parent: WorkerRun) -> StandbyRun | None:
    """Returns None if no directory can hold the journal."""
    options = parent._journal._place.options
    if options is None:
        return None  # The parent has no journal either, and has warned.
    origin = {name: value for name, value in options.origin.items() if name not in ("follows", "errorFile")}
    origin.update(instance=os.urandom(16).hex(), run=parent._known_id())
    origin.update(shared=True, standby=True, parent=parent._journal.instance)
    # Where both have a value for a step, that of the younger instance counts.
    origin["startedAt"] = max(now_ms(), origin["startedAt"] + 1)
    options = options._replace(origin=origin, ring_bytes=CHILD_RING_BYTES)
    try:
        return StandbyRun(parent, Journal(find_place(options._replace(say=lambda line: None))))
    except (RankzeroError, OSError) as error:
        line = "records between two trainings are only in memory, where a kill loses them: %s" % error
        parent._recorder.refusals.warn(line, "standby")
        return None
