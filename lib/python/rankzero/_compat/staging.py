"""Temporary copies of the files that a script has added to an artifact and not yet logged.

Each process has one directory, removed at exit. The next process on the host removes that of a killed one.
"""

import atexit
import os
import shutil
import sys
import tempfile
import threading
from contextlib import suppress
from typing import Any

from .._base import active_run
from .._base.process import boot_id
from .._base.settings import is_switched_off, read_settings

_directories: dict[int, str] = {}
"""By process ID, so that a forked child does not remove its parent's."""
_lock = threading.Lock()


def runs_directory(run: Any) -> str:
    """The parent of the run directories, without waiting for the run to get an ID."""
    return str(getattr(run, "_dir", None) or read_settings({}, os.environ, lambda _: None).dir)


def directory() -> str:
    """Beside the runs if possible: /tmp is often too small for a checkpoint."""
    with _lock:
        pid = os.getpid()
        if not os.path.isdir(_directories.get(pid, "")):
            try:
                _directories[pid] = _claim(_preferred())
            except OSError:
                _directories[pid] = _claim(tempfile.gettempdir())
            atexit.register(_remove)
        return _directories[pid]


def _preferred() -> str:
    return tempfile.gettempdir() if is_switched_off() else runs_directory(active_run.get())


def new_path() -> str:
    return os.path.join(directory(), os.urandom(8).hex())


def copy(path: Any) -> str:
    """Copies a file, so that the script may delete it before it logs the artifact."""
    target = new_path()
    try:
        shutil.copyfile(path, target)
    except BaseException:
        release(target)
        raise
    return target


def release(source: Any) -> None:
    """Deletes `source` if it is a staged copy."""
    if isinstance(source, str) and os.path.dirname(source) == _directories.get(os.getpid()):
        with suppress(OSError):
            os.unlink(source)


def _claim(parent: str) -> str:
    if sys.platform == "win32":
        return tempfile.mkdtemp()
    import fcntl

    parent = os.path.abspath(parent)
    # Some network file systems have only local locks, so other hosts' directories are left alone.
    prefix = ".staging-%s-" % boot_id()
    os.makedirs(parent, exist_ok=True)
    for name in os.listdir(parent):
        if name.startswith(prefix):
            with suppress(OSError), open(os.path.join(parent, name, "lock"), "r+b") as file:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                shutil.rmtree(os.path.join(parent, name), ignore_errors=True)
    path = tempfile.mkdtemp(prefix=prefix, dir=parent)
    descriptor, draft = tempfile.mkstemp(dir=path)  # Open for the life of the process.
    with suppress(OSError):
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        os.rename(draft, os.path.join(path, "lock"))
    return path


def _remove() -> None:
    path = _directories.pop(os.getpid(), None)
    if path is not None:
        shutil.rmtree(path, ignore_errors=True)
