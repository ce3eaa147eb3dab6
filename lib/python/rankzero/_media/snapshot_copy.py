"""Copies files into a snapshot, once for all ranks. lib/artifact/store/snapshot-copy.ts is the same for Node.

Ranks coordinate through hard links, which are atomic on NFS and independent of PIDs. Each rank writes only
its own inode and publishes it when complete, so a rank that stalls or dies cannot corrupt another's copy.
"""
import fcntl
import os
import re
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .._base.limits import (
    ASSET_CHUNK_BYTES,
    SNAPSHOT_CHECK_BYTES,
    SNAPSHOT_POLL_MS,
    SNAPSHOT_RESERVE_BYTES,
    SNAPSHOT_STALL_MS,
)
from .._base.process import write_whole

FICLONE = 0x40049409
"""The ioctl that makes a reflink. The fcntl module has the name only from Python 3.12."""

Entry = dict[str, Any]
"""A file of the inventory: InventoryFile in lib/record/artifact.ts."""


class Source(NamedTuple):
    file: str
    facts: os.stat_result
    entry: Entry


def stamp_of(facts: os.stat_result) -> str:
    """Changes with every write, rename and replacement. It has no device, which differs between hosts."""
    return "%d-%d-%d-%d" % (facts.st_ino, facts.st_size, facts.st_mtime_ns, facts.st_ctime_ns)


def create_file(path: str) -> None:
    """Creates an empty file for those who may write to its directory, and whom the umask lets read."""
    shared = os.stat(os.path.dirname(path)).st_mode
    mode = 0o600 | (0o060 if shared & 0o020 else 0) | (0o006 if shared & 0o002 else 0)
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode))
    if mode != 0o600:
        with suppress(OSError):  # Some file systems have fixed modes.
            readers = os.stat(path).st_mode & 0o044
            os.chmod(path, mode & (0o600 | readers | readers >> 1))


def copy_files(sources: Sequence[Source], directory: str, sharded: bool) -> list[Entry]:
    """Copies the n-th source to `<directory>/<n>`, and returns the entries for the inventory.

    Raises:
        OSError: The copies do not fit on the disk, or cannot be written.
        ValueError: A file of an unsharded artifact is being written.
    """
    copier = _Copier(sources, os.path.dirname(directory))
    entries: dict[int, Entry] = {}
    left = list(range(len(sources)))
    while left:
        for index in left:
            entry = copier.take(sources[index], os.path.join(directory, str(index)))
            if entry is None:
                continue  # Another rank is copying it. Going on with the next file shares the work.
            if entry["state"] == "busy" and not sharded:
                raise ValueError("%s changed while it was being copied: log it after it is fully written"
                                 % sources[index].file)
            entries[index] = entry
        left = [index for index in left if index not in entries]
        if left:
            time.sleep(SNAPSHOT_POLL_MS / 1000)
    return [entries[index] for index in range(len(sources))]


class _Copier:
    def __init__(self, sources: Sequence[Source], snapshots: str) -> None:
        self._sources = sources
        self._snapshots = snapshots
        self._reserve = min(SNAPSHOT_RESERVE_BYTES, sum(source.facts.st_size for source in sources))
        self._without_reflink: set[int] = set()
        self._has_sendfile = True
        self._progress: dict[str, tuple[int, float]] = {}
        """Of each copy that another rank is making: its size, and when that last changed."""
        self._is_checked = False
        self._unchecked = 0
        """Bytes written since free space was checked."""

    def take(self, source: Source, target: str) -> Entry | None:
        """None: another rank is copying the file."""
        shared = self._shared(source)
        reused = self._reuse(shared, target)
        if reused is not None:
            return {**source.entry, "state": "copied", **reused}
        if self._is_in_progress(shared + ".copying"):
            return None
        try:
            create_file(target)
            if not self._reflink(source, target) and not self._copy(source, target, shared):
                os.unlink(target)
                return None
        except OSError:
            if _has_same_bytes(source):
                raise
        return {**source.entry, "state": "copied" if _has_same_bytes(source) else "busy"}

    def _shared(self, source: Source) -> str:
        return os.path.join(self._snapshots, "%s-%s" % (source.entry["scope"], source.entry["stamp"]))

    def _reuse(self, shared: str, target: str) -> Entry | None:
        with suppress(OSError):
            os.link(shared + ".copy", target)
            return {}
        with suppress(OSError), open(shared + ".sha256", encoding="latin1") as file:
            digest = file.read()
            if re.fullmatch("[0-9a-f]{64}", digest):
                os.link(os.path.join(os.path.dirname(self._snapshots), digest), target)
                return {"sha256": digest}
        return None

    def _is_in_progress(self, claim: str) -> bool:
        """A claim whose copy has stopped growing is removed: its rank was killed."""
        try:
            size = os.stat(claim).st_size
        except FileNotFoundError:
            return False
        last = self._progress.get(claim)
        if last is None or last[0] != size:
            self._progress[claim] = size, time.monotonic()
        elif time.monotonic() - last[1] > SNAPSHOT_STALL_MS / 1000:
            with suppress(FileNotFoundError):
                os.unlink(claim)
            del self._progress[claim]
        return True

    def _reflink(self, source: Source, target: str) -> bool:
        if source.facts.st_dev in self._without_reflink:
            return False
        with open(source.file, "rb", 0) as reader, open(target, "r+b", 0) as writer:
            try:
                fcntl.ioctl(writer, FICLONE, reader.fileno())
                return True
            except OSError:
                self._without_reflink.add(source.facts.st_dev)
                return False

    def _copy(self, source: Source, target: str, shared: str) -> bool:
        """False: another rank was faster. Without hard links, each rank makes its own copy."""
        if not self._is_checked:
            self._check_space(sum(one.facts.st_size for one in self._sources if not self._is_claimed(one)))
        try:
            os.link(target, shared + ".copying")
            has_claim = True
        except FileExistsError:
            return False
        except OSError:
            has_claim = False
        try:
            if has_claim and os.path.exists(shared + ".copy"):
                return False
            # NFS writes the data back on close, which must come before other hosts can link to it.
            with open(source.file, "rb", 0) as reader, open(target, "r+b", 0) as writer:
                self._write(reader.fileno(), writer.fileno(), source.facts.st_size)
            if _has_same_bytes(source):
                with suppress(OSError):
                    os.link(target, shared + ".copy")
            return True
        finally:
            if has_claim:
                with suppress(FileNotFoundError):
                    os.unlink(shared + ".copying")

    def _write(self, reader: int, writer: int, size: int) -> None:
        done, count = 0, 1
        while done < size and count > 0:
            if self._unchecked >= SNAPSHOT_CHECK_BYTES:
                self._check_space(0)  # Other ranks and jobs write to the same disk meanwhile.
            count = self._transfer(reader, writer, done, min(SNAPSHOT_CHECK_BYTES, size - done))
            done += count
            self._unchecked += count

    def _transfer(self, reader: int, writer: int, offset: int, count: int) -> int:
        if self._has_sendfile:
            try:
                return os.sendfile(writer, reader, offset, count)
            except OSError:
                self._has_sendfile = False  # If the disk has failed, the plain write fails as well.
        data = os.pread(reader, min(count, ASSET_CHUNK_BYTES), offset)
        write_whole(writer, data)
        return len(data)

    def _is_claimed(self, source: Source) -> bool:
        shared = self._shared(source)
        return any(os.path.exists(shared + kind) for kind in (".copying", ".copy", ".sha256"))

    def _check_space(self, size: int) -> None:
        disk = os.statvfs(self._snapshots)
        free = disk.f_bavail * disk.f_frsize
        # Some FUSE file systems report no size at all.
        if disk.f_blocks > 0 and free < size + self._reserve:
            raise OSError(
                "not enough disk space in %s (%.1f MB to copy, %.1f MB reserved for training, %.1f MB free)"
                % (self._snapshots, size / 1e6, self._reserve / 1e6, free / 1e6))
        self._is_checked, self._unchecked = True, 0


def _has_same_bytes(source: Source) -> bool:
    """Ignores ctime, which a new hard link also changes."""
    try:
        now, then = os.stat(source.file), source.facts
    except FileNotFoundError:
        return False
    return (now.st_ino, now.st_size, now.st_mtime_ns) == (then.st_ino, then.st_size, then.st_mtime_ns)
