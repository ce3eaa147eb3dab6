"""The trainer's side of floor.cjs: a ring in shared memory, whose first cell counts the records."""
from __future__ import annotations

import mmap
import os
import struct
from collections.abc import Callable

Log = Callable[[dict[str, float], int], None]


def begin(directory: str, rank: int, world: int) -> tuple[Log, Callable[[], None]]:
    with open(os.path.join(os.environ["RANKZERO_SHM_DIR"], str(rank)), "r+b") as file:
        ring = mmap.mmap(file.fileno(), 0)
    cells = memoryview(ring).cast("d")

    def log(values: dict[str, float], step: int) -> None:
        width = len(values)
        slot = step % ((len(cells) - 2) // width)
        struct.pack_into("%dd" % width, ring, 8 * (2 + slot * width), *values.values())
        cells[0] = step + 1

    return log, lambda: None
