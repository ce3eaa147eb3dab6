"""Tells a complete file from one that is still being written."""

import hashlib
import os
import stat
from collections.abc import Iterable
from contextlib import suppress
from glob import glob
from typing import NamedTuple

from ..limits import LIVE_SAMPLE_BYTES


class Prefix(NamedTuple):
    """Recognizes the first `size` bytes of a file by their two ends, because a checkpoint can be large."""

    inode: int
    size: int
    digest: bytes


def prefix_of(path: str, size: int) -> Prefix | None:
    """Returns None if the file cannot be read."""
    count = min(size, LIVE_SAMPLE_BYTES)
    with suppress(OSError), open(path, "rb") as file:
        ends = os.pread(file.fileno(), count, 0) + os.pread(file.fileno(), count, size - count)
        return Prefix(os.fstat(file.fileno()).st_ino, size, hashlib.sha256(ends).digest())
    return None


def open_for_writing(paths: Iterable[str]) -> set[str]:
    """Returns those that a process of this user on this node has open for writing. It needs /proc."""
    targets = {path: os.path.realpath(path) for path in paths}
    wanted, found = set(targets.values()), set()
    for link in glob("/proc/[0-9]*/fd/*") if wanted else ():
        with suppress(OSError):
            target = os.readlink(link)
            # The permissions of the link are the access mode of its descriptor.
            if target in wanted and os.lstat(link).st_mode & stat.S_IWUSR:
                found.add(target)
    return {path for path, target in targets.items() if target in found}
