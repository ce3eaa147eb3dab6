"""Converts samples to a 16-bit WAV file, with the same bytes as lib/logger/assets/showing.ts."""

import io
import math
import os
import sys
from array import array
from typing import Any, NamedTuple

from .._base.dtensor import whole
from .convert import flat
from .pixels import as_array

CHANNELS_MAX = 8
"""So many rows of samples are one channel each; more are samples of all channels."""
OVERSHOOT_MAX = 16
"""Floats up to this are clipped to 1. Larger samples are on the scale of integers."""
BLOCK_SAMPLES = 32_768
"""Converted at a time, so that the intermediate values stay in the CPU's cache."""


class Scale(NamedTuple):
    """A sample becomes `(sample - offset) / divisor * factor`, from `lowest` to 32,767."""

    factor: float
    lowest: int = -32_768
    offset: int = 0
    divisor: float = 1


def audio_of(data: Any, rate: int, normalizes: bool = False) -> Any:
    """A path or bytes, of these or of samples, with channels in front or behind. `rate`: samples a second.

    Samples are whole numbers, or floats from -1 to 1. Raises ValueError for a batch of clips.
    With `normalizes`, the peak is scaled to full volume.
    """
    if isinstance(data, (bytes, bytearray, str, os.PathLike)):
        return data
    import wave

    data, numpy = whole(data), sys.modules.get("numpy")
    dtype = str(getattr(data, "dtype", "")).split(".")[-1]
    # A mask would be lost in a plain array.
    values = as_array(numpy, data) if numpy and dtype and not hasattr(data, "mask") else None
    if values is not None and values.dtype.kind in "buif":
        frames = _frames_of(values)
        samples = _pcm_of_array(numpy, frames.ravel(), dtype, normalizes)
    else:
        frames = _frames_of(data.tolist() if hasattr(data, "tolist") else list(data))
        samples = _pcm_of_list(flat(frames), dtype, normalizes)
    out = io.BytesIO()
    with wave.open(out, "wb") as file:
        file.setnchannels(len(frames[0]) if _has_rows(frames) else 1)
        file.setsampwidth(2)
        file.setframerate(int(rate))
        file.writeframes(samples if len(samples) > 0 else b"")
    return out.getvalue()


def _has_rows(rows: Any) -> bool:
    return len(rows) > 0 and getattr(rows[0], "ndim", isinstance(rows[0], (list, tuple))) > 0


def _frames_of(rows: Any) -> Any:
    """The samples of one clip, with its channels last."""
    while len(rows) == 1 and _has_rows(rows) and _has_rows(rows[0]):
        rows = rows[0]
    if not _has_rows(rows):
        return rows
    if _has_rows(rows[0]) or min(len(rows), len(rows[0])) > CHANNELS_MAX:
        raise ValueError("it is a batch of %d clips: log each of them under its own name" % len(rows))
    if len(rows[0]) <= CHANNELS_MAX:
        return rows
    return rows.T if hasattr(rows, "T") else list(zip(*rows))


def _scale_of(dtype: str, peak: float, normalizes: bool) -> Scale:
    """`peak`: the largest finite magnitude."""
    if normalizes:
        return Scale(32_767, -32_767, divisor=peak or 1)
    if dtype in ("int16", "int8", "uint8"):
        return Scale(1 if dtype == "int16" else 256, offset=128 * (dtype == "uint8"))
    if peak <= OVERSHOOT_MAX:
        return Scale(32_767, -32_767)
    return Scale(1 if peak <= 2**15 else 2**-16 if peak <= 2**31 and dtype == "int32" else 32_767 / peak)


def _pcm_of_list(values: list[float], dtype: str, normalizes: bool) -> Any:
    peak = max(map(abs, filter(math.isfinite, values)), default=0.0)
    factor, lowest, offset, divisor = _scale_of(dtype, peak, normalizes)
    scaled = (0 if math.isnan(one) else (one - offset) / divisor * factor for one in values)
    return array("h", (round(max(lowest, min(32_767, one))) for one in scaled))


def _pcm_of_array(numpy: Any, values: Any, dtype: str, normalizes: bool) -> Any:
    def peak_of(some: Any) -> float:
        return max(float(some.max(initial=0)), -float(some.min(initial=0)))

    out = numpy.empty(len(values), "int16")
    # The script may have turned NumPy's warnings into errors.
    with numpy.errstate(all="ignore"):
        peak = peak_of(values)
        is_finite = math.isfinite(peak)
        peak = peak if is_finite else peak_of(values[numpy.isfinite(values)])
        factor, lowest, offset, divisor = _scale_of(dtype, peak, normalizes)
        for at in range(0, len(values), BLOCK_SAMPLES):
            block = values[at : at + BLOCK_SAMPLES].astype("float64")
            if not is_finite:
                block[numpy.isnan(block)] = 0
            if (offset, divisor) != (0, 1):
                block = (block - offset) / divisor
            block *= factor
            out[at : at + BLOCK_SAMPLES] = numpy.rint(block.clip(lowest, 32_767, out=block), out=block)
    return out
