"""Tells the workers of pools and data loaders when their parent begins another run.

They outlive runs, and do the work of whichever is current. Any other child belongs to the run in which it
was started, such as an evaluation that is still going on. Both sides use the job's log.
"""

import os
import sys

from .._base.process import proc_start, read_facts
from .detect import Owner, format_owner, parse_owner
from .job_runs import add_to_job_log, job_runs_path, read_job_log_from
from .owner import with_mark

WORKER_MODULES = (
    "multiprocessing.pool",
    "concurrent.futures.process",
    "joblib.externals.loky.process_executor",
    "torch.utils.data._utils.worker",
)

_has_told = False
_watch: "_Watch | None" = None


def _scope(pid: int) -> str:
    return f"owner {pid} {proc_start(pid)}"


def tell(owner: Owner) -> None:
    """In the parent, once its next run is open."""
    global _has_told
    # Later workers read these lines too, so the last one must stay true.
    _has_told = _has_told or bool(getattr(sys.modules.get("multiprocessing.process"), "_children", None))
    if _has_told:
        line = {"launch": _scope(owner.pid), "mark": format_owner(owner)}
        add_to_job_log(job_runs_path(os.environ, owner.job), line)


def newer_mark() -> str | None:
    """In a worker, the mark of a run that its parent has begun since the last call."""
    global _watch
    module = sys.modules.get("multiprocessing.process")
    target = module and getattr(module.current_process(), "_target", None)
    if module is None or getattr(target, "__module__", None) not in WORKER_MODULES:
        return None
    if _watch is None or _watch.pid != os.getpid():
        _watch = _Watch(getattr(module.parent_process(), "pid", None))
    return _watch.look()


class _Watch:
    def __init__(self, parent: int | None) -> None:
        owner = parse_owner(with_mark(os.environ), read_facts())
        self.pid = os.getpid()
        self._path = self._scope = self._mark = ""
        self._inode = self._offset = 0
        if owner is not None and owner.pid == parent:
            self._path, self._scope = job_runs_path(os.environ, owner.job), _scope(owner.pid)
            self._mark = format_owner(owner)

    def look(self) -> str | None:
        try:
            stats = os.stat(self._path)
        except OSError:
            return None
        if stats.st_ino != self._inode:
            self._inode, self._offset = stats.st_ino, 0
        if stats.st_size == self._offset:
            return None
        lines, self._offset = read_job_log_from(self._path, self._scope, self._offset)
        if not lines or lines[-1]["mark"] == self._mark:
            return None
        self._mark = str(lines[-1]["mark"])
        return self._mark
