"""Background copies of the files that `wandb.save()` follows, so that a killed job leaves a recent one."""

import math
import os
import threading
import time
from collections.abc import Callable

from ..._logger.child import ChildRun
from ..._logger.worker_run import WorkerRun
from ..._media.assets import FileChangedError, asset_body
from ...types import Run
from ..large_files import is_too_large, log_reference
from ..limits import LIVE_BYTES_PER_INTERVAL_S, LIVE_POLL_S, LIVE_RECHECK_S
from ..shims import say_once
from .open_files import Prefix, open_for_writing, prefix_of

Version = tuple[int, int, int]
"""The modification time, size and inode of a file."""


def version_of(path: str) -> Version | None:
    try:
        facts = os.stat(path)
    except OSError:
        return None
    return facts.st_mtime_ns, facts.st_size, facts.st_ino


def _next_copy_at(now: float, copied_bytes: int) -> float:
    """Rounded to a grid, so that ranks that save one file copy the same version, which is stored once."""
    interval = 1 << (copied_bytes // LIVE_BYTES_PER_INTERVAL_S).bit_length()
    return float((math.floor(now / interval) + 1) * interval)


class LiveFiles:
    """It has no lock of its own, because a signal handler may call `wandb.save()` during any `log()`."""

    def __init__(self, run: Run, matches: Callable[[], dict[str, str]], stored: dict[str, Version]) -> None:
        """`matches` returns the asset name of each path. `stored` is shared with the script's own calls."""
        self._run = run
        self._matches = matches
        self._stored = stored
        self._prefixes: dict[str, Prefix | None] = {}
        """Of the stored version of each file."""
        self._copied_bytes: dict[str, int] = {}
        self._due_at: dict[str, float] = {}
        self._new_files_due_at = 0.0
        self._thread_pid: int | None = None
        self.is_stopped = False

    def start(self) -> None:
        """Idempotent. A forked child gets a thread only if it saves a file itself."""
        if self._thread_pid == os.getpid():
            return
        self._thread_pid = os.getpid()
        try:
            threading.Thread(target=self._watch, name="rankzero", daemon=True).start()
        except RuntimeError as error:
            _warn("save()", error)

    def note_stored(self, path: str, version: Version) -> None:
        self._stored[path] = version
        self._prefixes[path] = prefix_of(path, version[1])

    def _watch(self) -> None:
        while True:
            time.sleep(LIVE_POLL_S - time.time() % LIVE_POLL_S)
            if self.is_stopped or self._run._state() == "ended":
                return
            try:
                self.poll(time.time())
            except Exception as error:
                _warn("save()", error)

    def poll(self, now: float) -> None:
        """Copies the changed files that are due and complete, and the logs that have grown."""
        names = self._matches()
        versions = {path: version for path in names for version in [version_of(path)] if version}
        due = {
            path: version
            for path, version in versions.items()
            if self._stored.get(path) != version and now >= self._due_at.get(path, self._new_files_due_at)
        }
        if due:
            time.sleep(LIVE_RECHECK_S)
        # Before the search for writers: a file that is opened later will have changed when its copy ends.
        current = {path: version for path in due for version in [version_of(path)] if version}
        unfinished = open_for_writing(current)
        has_new = False
        for path, version in current.items():
            # A writer on another node shows only by this.
            is_growing = version[2] == due[path][2] and version[1] > due[path][1]
            is_log = self._is_appended(path, version)
            is_complete = is_log or not (is_growing or path in unfinished)
            if is_complete and self._stored.get(path) != version and not self.is_stopped:
                has_new = has_new or path not in self._due_at
                cost = self._copy(path, names[path], version, is_log)
                self._copied_bytes[path] = self._copied_bytes.get(path, 0) + cost
                self._due_at[path] = _next_copy_at(now, self._copied_bytes[path])
        if has_new:
            # Checkpoints that rotate under new names are one file that is rewritten.
            removed = sum(size for path, size in self._copied_bytes.items() if path not in versions)
            self._new_files_due_at = _next_copy_at(now, removed)

    def _is_appended(self, path: str, version: Version) -> bool:
        stored = self._prefixes.get(path)
        return stored is not None and stored.size < version[1] and stored == prefix_of(path, stored.size)

    def _copy(self, path: str, name: str, version: Version, is_log: bool) -> int:
        """Returns the bytes that it has cost."""
        run = self._run._opened() if isinstance(self._run, ChildRun) else self._run
        if not isinstance(run, WorkerRun):
            return 0
        earlier = self._stored.get(path)
        try:
            if is_too_large(path):
                self.note_stored(path, version)
                log_reference(run, path, name)
                return 0
            body = asset_body(run._dir, path, name, "asset", None, None)
        except (FileChangedError, FileNotFoundError):
            return 0
        except (OSError, ValueError) as error:
            _warn(name, error)
            return version[1]
        # A log may have grown again while its copy was being stored.
        if version_of(path) == version or (is_log and self._is_appended(path, version)):
            prefix = prefix_of(path, version[1])
            with run._recorder.lock:
                # The script may have saved a newer version meanwhile, which has to stay the last.
                if self._stored.get(path) == earlier and run._recorder.is_open and not self.is_stopped:
                    run._attachments.record_asset(body, is_background=True)
                    self._stored[path], self._prefixes[path] = version, prefix
        return version[1]


def _warn(what: str, error: Exception) -> None:
    why = "a background copy failed (%s), so a killed job may leave an older one. Call wandb.save() after "
    say_once("wandb", what, why % error + "each write")
