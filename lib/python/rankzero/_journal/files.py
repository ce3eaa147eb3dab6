"""Where a journal goes, and its files: made under temporary names, locked, filled, renamed into sight last.

Invariants: nothing is mapped that could fault later (only allocated tmpfs; ext4 and xfs on request); shared
memory is used only while it has room for everyone; the lock file is opened once in the owner and never
again, since closing any descriptor of it would free the lock; a disk that does not answer is passed over.
"""
import mmap
import os
import sys
from typing import Any, Callable, Dict, List, Mapping, NamedTuple, Optional, Tuple

if sys.platform != "win32":
    import fcntl

from .._base.bounded_io import answers
from .._base.format import LOCK_NONE, LOCK_POSIX, OWNER_AT, TEXT_AT, encode_header
from .._base.limits import RING_BYTES, SEGMENT_BYTES, SHM_FACTOR, SHM_FREE_BYTES_MIN
from .._base.process import (
    ForeignDirectory,
    file_system,
    free_bytes,
    is_in_memory,
    own_directory,
    remove_file,
    shm_dir,
    temporary_suffix,
    write_whole,
)
from .._base.texts import as_utf8
from ..errors import RankzeroError


class JournalOptions(NamedTuple):
    origin: Dict[str, Any]
    env: Mapping[str, str]
    overflow_cap: int
    """Outstanding segment bytes after which loss is counted."""
    local_world_size: int
    """Ranks on this node: all of their rings must fit."""
    ring_bytes: int = RING_BYTES
    say: Callable[[str], None] = lambda line: None
    """Told once for each place that another user could write in, which is passed over."""


class Place(NamedTuple):
    """Where one journal is."""

    instance: str
    path: str
    map: Optional[mmap.mmap]
    """The mapping of header and ring, or None: then `fd` is the header's file."""
    header_bytes: int
    fd: int
    lock_fd: int
    directories: List[str]
    """Where segments may be, in the order in which they are tried."""
    overflow_cap: int
    may_use: Callable[[str], bool]
    options: Optional[JournalOptions] = None
    """What the files were made of; None: there are none."""

    def is_named(self) -> bool:
        """False when somebody has deleted its file."""
        if self.map is None:
            return self.fd < 0 or os.fstat(self.fd).st_nlink > 0
        return os.path.exists(self.path)

    def remove(self) -> None:
        """Deletes the journal and its lock file."""
        remove_file(self.path)
        remove_file(os.path.join(os.path.dirname(self.path), self.instance + ".lock"))

    def release(self) -> None:
        """Frees mapping and lock."""
        close_map(self.map)
        for fd in (self.fd, self.lock_fd):
            if fd >= 0:
                os.close(fd)


class Kept(NamedTuple):
    """What a journal takes into new files."""

    cells: bytes
    ring: bytes
    directories: List[str]


def close_map(mapping: Optional[mmap.mmap]) -> None:
    try:
        if mapping is not None:
            mapping.close()
    except BufferError:
        pass  # A view of it is still in use: it goes with the view.


def pending_dirs(directory: str) -> List[str]:
    """Where journals and segments go when shared memory does not take them."""
    home = os.path.expanduser("~")
    own = [os.path.join(home, ".rankzero", "pending")] if os.path.isabs(home) else []
    return [os.path.join(directory, ".pending")] + own


def nowhere(o: JournalOptions) -> Place:
    """Where an instance has no files: nothing is written, and what is logged is counted as lost."""
    return Place(o.origin["instance"], "", None, 0, -1, -1, [], o.overflow_cap, lambda directory: False)


def remake(place: Place) -> Optional[Place]:
    """The same journal in files of its own again, as somebody has deleted them; None: nowhere."""
    if place.options is None:
        return None
    try:
        if place.map is not None:
            content = place.map[:]
        else:
            content = os.pread(place.fd, os.fstat(place.fd).st_size, 0)
        kept = Kept(content[OWNER_AT:TEXT_AT], content[place.header_bytes:], place.directories)
        # Segments go to any of these disks, too, and nobody asks before.
        return find_place(place.options, lambda disk: True, kept)
    except (OSError, RankzeroError, ValueError):
        return None


def find_place(
    o: JournalOptions, answers: Callable[[str], bool] = answers, kept: Optional[Kept] = None
) -> Place:
    """`answers`: whether a disk does. Raises RankzeroError when no directory takes a journal."""
    shm = os.path.abspath(shm_dir(o.env))
    ranks = max(1, o.local_world_size)
    pending = pending_dirs(o.origin["dir"])
    refusals: List[str] = []
    wanted = o.ring_bytes if kept is None else len(kept.ring)

    def may_use(directory: str) -> bool:
        return directory != shm or _is_roomy(shm, SEGMENT_BYTES, ranks)

    if sys.byteorder != "little":
        raise RankzeroError("JOURNAL", "this machine is big-endian", "Run on a little-endian machine.")
    for directory in [shm] + pending:
        try:
            if not is_in_memory(directory) and not answers(directory):
                raise OSError("the file system is not responding")
            _own(directory, o.say)
            if directory == shm and not _is_roomy(shm, wanted, ranks):
                raise OSError("not enough free space")
            ring_bytes = wanted if directory == shm and _may_map(shm, o.env) else 0
            directories = [shm] + pending if directory == shm else pending
            kept_or_new = kept or Kept(b"", b"", directories)
            return _create(o, directory, ring_bytes, may_use, kept_or_new)
        except OSError as error:
            refusals.append("%s: %s" % (directory, error))
    raise RankzeroError(
        "JOURNAL", "cannot create a journal in any of these directories (%s)" % "; ".join(refusals),
        "Make one of them writable, or set RANKZERO_SHM_DIR or RANKZERO_DIR to a writable directory.",
    )


def _is_roomy(directory: str, size: int, ranks: int) -> bool:
    """Room in shared memory for each local rank, with others living there too (NCCL, data loaders)."""
    free = free_bytes(directory)
    return free >= SHM_FREE_BYTES_MIN or free >= SHM_FACTOR * size * ranks


def _may_map(directory: str, env: Mapping[str, str]) -> bool:
    """The file system decides: elsewhere a store may stall for write-back or fault."""
    type_ = file_system(directory)
    return type_ == "tmpfs" or ("RANKZERO_SHM_DIR" in env and type_ in ("ext4", "xfs"))


def _own(directory: str, say: Callable[[str], None]) -> None:
    try:
        own_directory(directory)
    except ForeignDirectory as error:
        say("using another directory for the journal: %s" % error)
        raise


def _create(
    o: JournalOptions, directory: str, ring_bytes: int, may_use: Callable[[str], bool], kept: Kept
) -> Place:
    """`kept`: what the files begin with; of a new journal only the directories."""
    instance: str = o.origin["instance"]
    extension = ".standby-%s.jnl" % o.origin["parent"] if o.origin.get("standby") else ".jnl"
    path = os.path.join(directory, instance + extension)
    lock = os.path.join(directory, instance + ".lock")
    suffix = temporary_suffix()
    mapping: Optional[mmap.mmap] = None
    lock_fd = fd = -1
    try:
        lock_fd = _lock_file(lock + suffix)
        lock_mode = LOCK_POSIX if lock_fd >= 0 else LOCK_NONE
        origin = {**o.origin, "dir": as_utf8(o.origin["dir"])}
        directories = [as_utf8(each) for each in kept.directories]
        page = encode_header(origin, ring_bytes, directories, lock_mode)
        if ring_bytes > 0:
            mapping = _map_file(path + suffix, len(page) + ring_bytes)
        if mapping is None:
            page = encode_header(origin, len(kept.ring), directories, lock_mode)
            fd = os.open(path + suffix, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        page[OWNER_AT:OWNER_AT + len(kept.cells)] = kept.cells
        if mapping is not None:
            mapping[:len(page) + len(kept.ring)] = bytes(page) + kept.ring
        else:
            write_whole(fd, page + kept.ring)
        if lock_fd >= 0:
            os.rename(lock + suffix, lock)
        os.rename(path + suffix, path)
        segments = (kept.directories, o.overflow_cap, may_use)
        return Place(instance, path, mapping, len(page), fd, lock_fd, *segments, options=o)
    except BaseException:
        close_map(mapping)
        for each in (fd, lock_fd):
            if each >= 0:
                os.close(each)
        for file in (lock + suffix, path + suffix, lock):
            remove_file(file)
        raise


def _lock_file(path: str) -> int:
    """Descriptor of a new file with a POSIX write lock on all of it, or -1 where that is not supported."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return fd
    except OSError:
        os.close(fd)
        remove_file(path)
        return -1


def _map_file(path: str, size: int) -> Optional[mmap.mmap]:
    """A new file, allocated before it is mapped: a store to a hole of a full file system is SIGBUS."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
    try:
        os.posix_fallocate(fd, 0, size)
        return _populated(fd, size)
    except (AttributeError, OSError, ValueError):
        remove_file(path)
        return None
    finally:
        os.close(fd)


def _populated(fd: int, size: int) -> mmap.mmap:
    """Every page is there at once: a first touch inside log() would cost a fault each."""
    flags: Tuple[int, int] = (mmap.MAP_SHARED, getattr(mmap, "MAP_POPULATE", 0))
    mapping = mmap.mmap(fd, size, flags=flags[0] | flags[1], prot=mmap.PROT_READ | mmap.PROT_WRITE)
    if not flags[1]:
        for at in range(0, size, mmap.PAGESIZE):
            mapping[at] = 0
    return mapping
