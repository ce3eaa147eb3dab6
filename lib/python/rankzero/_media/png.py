"""Pixels as PNG: the same bytes for the same picture on every rank, and in Node (lib/logger/assets/png.ts).

In: rows of numbers, arrays, tensors (see pixels.py). Out: a file. Invariant: zlib finds no matches but runs
of one byte (Z_RLE): what else it finds differs from one version to the next; runs are most of it after the
filter.
"""
import struct
import sys
import zlib
from collections.abc import Sequence
from typing import Any

from .pixels import Pixels, pixels_of

COLOUR_TYPES = {1: 0, 3: 2, 4: 6}
"""By channels: grey, RGB, RGBA."""


def png_of(data: Any, channels: str = "auto", minmax: Sequence[float] | None = None) -> bytes:
    """`channels` and `minmax` are the layout and the value range of pixels_of()."""
    pixels = pixels_of(data, channels, minmax)
    lines = _filtered(pixels)
    head = struct.pack(">IIBBBBB", pixels.width, pixels.height, 8, COLOUR_TYPES[pixels.channels], 0, 0, 0)
    packer = zlib.compressobj(strategy=zlib.Z_RLE)
    zipped = packer.compress(lines) + packer.flush()
    chunks = ((b"IHDR", head), (b"IDAT", zipped), (b"IEND", b""))
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))
        for kind, body in chunks
    )


def _filtered(pixels: Pixels) -> bytes:
    """PNG's Sub filter: each line is a 1, then the difference of each byte from the pixel to its left."""
    height, width, depth, data = pixels
    size = width * depth
    numpy: Any = sys.modules.get("numpy")
    if numpy is None:
        lines = (data[at:at + size] for at in range(0, len(data), size))
        return b"".join(
            b"\1" + bytes((byte - left) & 255 for byte, left in zip(line, bytes(depth) + line))
            for line in lines
        )
    rows = numpy.frombuffer(data, "uint8").reshape(height, size)
    filtered = numpy.ones((height, 1 + size), "uint8")
    filtered[:, 1:] = rows
    filtered[:, 1 + depth:] -= rows[:, :-depth]
    return bytes(filtered.tobytes())
