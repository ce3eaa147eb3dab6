"""Writes the files that format.py describes."""

import fcntl
import json
import mmap
import os
import struct
from collections.abc import Mapping
from functools import cache
from typing import Any

from .._base.bounded_io import answers
from .._base.interrupts import raise_if_foreign, suppress_own
from .._base.process import is_in_memory, own_directory, remove_file, write_whole
from . import format
from .limits import RECORD_BYTES_MAX, RECORDS_FILE_BYTES


@cache
def responds(directory: str) -> bool:
    """RANKZERO_SHM_DIR may be on a disk, and touching one that hangs would stop the script."""
    return is_in_memory(directory) or answers(directory)


class ProbeFiles:
    """The directory of one probe. Its methods raise OSError if shared memory is full or missing."""

    def __init__(self, parent: str, identity: Mapping[str, Any]) -> None:
        if not responds(parent):
            raise OSError("%s is not responding" % parent)
        own_directory(parent)
        final = os.path.join(parent, identity["instance"] + format.SUFFIX)
        self.directory = final + ".tmp"
        self._number = self._bytes = 0
        self._lock = -1
        os.mkdir(self.directory, 0o700)
        try:
            self.counters = self._map_counters()
            self.write_identity(identity)
            lock = os.path.join(self.directory, format.LOCK_FILE)
            self._lock = os.open(lock, os.O_RDWR | os.O_CREAT, 0o600)
            fcntl.lockf(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            os.rename(self.directory, final)
        except OSError:
            self.close()
            remove_directory(self.directory)
            raise
        self.directory = final

    def _map_counters(self) -> Any:
        values = [float("nan") if name in format.UNKNOWN_AT_START else 0.0 for name in format.COUNTERS]
        # Written, not truncated: a store to an unallocated page of a full tmpfs would raise SIGBUS.
        self._write(format.COUNTERS_FILE, struct.pack("<%dd" % len(values), *values), os.O_EXCL)
        with open(os.path.join(self.directory, format.COUNTERS_FILE), "r+b") as file:
            return memoryview(mmap.mmap(file.fileno(), 0)).cast("d")

    def close(self) -> None:
        """Drops the mapping and the lock."""
        self.counters = None
        with suppress_own(OSError):
            os.close(self._lock)

    def write_identity(self, identity: Mapping[str, Any]) -> None:
        content = json.dumps({"version": format.VERSION, **identity, "counters": format.COUNTERS})
        path = os.path.join(self.directory, format.IDENTITY_FILE)
        self._write(format.IDENTITY_FILE + ".tmp", content.encode(), os.O_TRUNC)
        os.rename(path + ".tmp", path)

    def append(self, record: Mapping[str, Any]) -> None:
        """Raises ValueError for a record that is too large or holds a NaN, which JSON cannot represent."""
        line = json.dumps(record, separators=(",", ":"), allow_nan=False).encode() + b"\n"
        if len(line) > RECORD_BYTES_MAX:
            raise ValueError("a '%s' record exceeds %d bytes" % (record["type"], RECORD_BYTES_MAX))
        if self._bytes >= RECORDS_FILE_BYTES:
            self._number, self._bytes = self._number + 1, 0
            remove_file(os.path.join(self.directory, format.RECORDS_FILE % (self._number - 2)))
        self._bytes += len(line)
        self._write(format.RECORDS_FILE % self._number, line, os.O_APPEND)

    def _write(self, name: str, content: bytes, flag: int) -> None:
        fd = os.open(os.path.join(self.directory, name), os.O_WRONLY | os.O_CREAT | flag, 0o600)
        try:
            write_whole(fd, content)
        finally:
            os.close(fd)


def read_counters(directory: str) -> tuple[float, ...]:
    """The counters of another process's probe. Empty if it is gone."""
    try:
        with open(os.path.join(directory, format.COUNTERS_FILE), "rb") as file:
            content = file.read()
        # Another version of rankzero may have more or fewer, in the same order.
        return struct.unpack("<%dd" % (len(content) // 8), content)
    except (OSError, struct.error) as error:
        raise_if_foreign(error)
        return ()


def remove_directory(directory: str) -> None:
    """Removes the directory of a probe, if it exists."""
    with suppress_own(OSError):
        for name in os.listdir(directory):
            remove_file(os.path.join(directory, name))
        os.rmdir(directory)
