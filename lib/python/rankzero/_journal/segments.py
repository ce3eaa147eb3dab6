"""Segments: append-only files of records, made when there is no ring or it is full.

Invariants (docs/contributing/journal.md, "Segments"): n+1 is made only when n will never be written again; a
failed write leaves no part of a record behind. The agent deletes a segment once all of it is safe elsewhere.
"""
import io
import os
from typing import Callable, List, Optional, Tuple

from .._base.limits import SEGMENT_BYTES
from .._base.process import own_directory, remove_file, temporary_suffix, write_whole

SEGMENT_BYTES_MIN = 16 * 1024
"""Segments are deleted whole, so a low cap needs several below it; smaller than this is all overhead."""


def segment_name(instance: str, n: int) -> str:
    return "%s.%d.seg" % (instance, n)


class Segments:
    def __init__(
        self, instance: str, directories: List[str], cap: int, may_use: Callable[[str], bool]
    ) -> None:
        self._instance = instance
        self._directories = directories
        self._may_use = may_use
        self.limit = int(min(SEGMENT_BYTES, max(SEGMENT_BYTES_MIN, cap / 4)))
        """Size at which a segment is closed."""
        self.closed_bytes = 0
        """Bytes in closed segments that the agent has not deleted."""
        self._file: Optional[io.FileIO] = None
        self._path = ""
        self._n = 0
        self._closed: List[Tuple[int, int]] = []

    # `used` is the size of the open segment. The journal keeps it, in one tuple with its other counters.

    def fits(self, used: int, size: int) -> bool:
        """Whether the open segment takes `size` more bytes; one that is empty takes any record."""
        return self._file is not None and (used == 0 or used + size <= self.limit)

    def open(self, skip: int) -> int:
        """Opens the next segment, in the first directory after `skip` others that takes it; -1: in none."""
        for i in range(skip, len(self._directories)):
            directory = self._directories[i]
            try:
                if not self._takes(directory):
                    continue
                path = os.path.join(directory, segment_name(self._instance, self._n + 1))
                # Not exclusively: the name is ours alone, and an interrupted open may have left it empty.
                self._file = io.FileIO(path, "w+", opener=_open_private)
                self._path = path
                self._n += 1
                return i
            except OSError:
                continue  # The next directory may do; when none does the caller counts the loss.
        return -1

    def _takes(self, directory: str) -> bool:
        """It is made first: what is not there has no room. Raises OSError where it cannot be ours."""
        own_directory(directory)
        return self._may_use(directory)

    def write(self, record: bytes, used: int) -> bool:
        """False when the file system refuses; the segment then ends before this record."""
        file = self._file
        if file is None:
            return False
        done = 0
        try:
            while done < len(record):
                done += file.write(record if done == 0 else record[done:]) or 0
        except (OSError, ValueError):
            self.cut(used)
            return False
        return True

    def tail(self, used: int) -> bytes:
        """What the open segment holds beyond `used`: all or part of an interrupted write."""
        if self._file is None:
            return b""
        try:
            fd = self._file.fileno()
            return os.pread(fd, os.fstat(fd).st_size - used, used)
        except (OSError, ValueError):
            return b""

    def is_named(self) -> bool:
        """False when somebody has deleted the open segment."""
        return self._file is None or os.fstat(self._file.fileno()).st_nlink > 0

    def remake(self, used: int) -> None:
        """The open segment, if it was deleted, gets a file again, in the first directory that takes it."""
        if self._file is None or self.is_named():
            return
        content = os.pread(self._file.fileno(), used, 0)
        for directory in self._directories:
            path = os.path.join(directory, segment_name(self._instance, self._n))
            half = path + temporary_suffix()
            file: Optional[io.FileIO] = None
            try:
                if not self._takes(directory):
                    continue
                file = io.FileIO(half, "w+", opener=_open_private)
                write_whole(file.fileno(), content)
                os.rename(half, path)
            except OSError:
                if file is not None:
                    file.close()
                remove_file(half)
                continue
            self._file.close()
            self._file, self._path = file, path
            return

    def finish(self, last_seq: int, used: int) -> None:
        """No more records go to the open segment; an empty one is removed and its number used again."""
        if self._file is None:
            return
        self._file.close()
        self._file = None
        if used > 0:
            self._closed.append((last_seq, used))
            self.closed_bytes += used
        else:
            self._n -= 1
            remove_file(self._path)

    def forget(self, trimmed: float) -> None:
        """The agent has deleted the segments whose records are all up to `trimmed`."""
        while self._closed and self._closed[0][0] <= trimmed:
            self.closed_bytes -= self._closed.pop(0)[1]

    def remove(self) -> None:
        """Deletes all segments of a closed standby journal."""
        for n in range(1, self._n + 1):
            paths = (os.path.join(each, segment_name(self._instance, n)) for each in self._directories)
            # Later directories are on disks, which may hang.
            path = next(filter(os.path.exists, paths), None)
            if path is not None:
                remove_file(path)

    def cut(self, used: int) -> None:
        try:
            if self._file is not None:
                self._file.truncate(used)
                self._file.seek(used)
        except (OSError, ValueError):
            pass  # Readers pass over a torn end when the next segment continues the sequence.

    def abandon(self) -> None:
        """In a forked child: the file is the parent's, only this copy of its descriptor is ours."""
        if self._file is not None:
            self._file.close()
            self._file = None


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_CLOEXEC, 0o600)
