"""Converts arrays, tensors and nested lists to 8-bit pixels.

lib/logger/assets/png.ts maps values the same way.

NumPy is used when the process has imported it. Without it, the same result is computed from lists.
"""

import math
import sys
from collections.abc import Sequence
from typing import Any, NamedTuple

from .._base.dtensor import whole
from .._base.messages import say_once

CHANNELS = (1, 3, 4)
GRID_COLUMNS = 8
"""A batch becomes a grid with this many images per row, as in TensorBoard and torchvision."""
BYTE_RANGE_FROM = 16
"""Floats with a larger maximum are taken as 0..255. A heat map with a smaller one would be nearly black."""
SIGNED_RANGE_FROM = -0.25
"""Floats with this minimum or a lower one are taken as -1..1. A higher one is 0..1 with an overshoot."""

Range = Sequence[float]


class Pixels(NamedTuple):
    height: int
    width: int
    channels: int
    data: bytes
    """Row by row, with interleaved channels."""


def pixels_of(data: Any, layout: str = "auto", value_range: Range | None = None) -> Pixels:
    """Raises ValueError if `data` is neither an image nor a batch of images.

    `layout` names the axes, as in "CHW" or "NHWC". With "auto", "first" or "last" they are inferred from the
    shape. Where channels could be at either end, "first" and "last" decide, and "auto" means first for
    tensors and last for others. `value_range` has the values of black and white; by default it is inferred.
    """
    if layout == "auto":
        layout = "first" if _is_tensor(data) else "last"
    numpy = sys.modules.get("numpy")
    if numpy is None:
        return _of_lists(_nested(data), layout, value_range)
    return _of_array(numpy, as_array(numpy, data), layout, value_range)


def _is_tensor(data: Any) -> bool:
    if isinstance(data, (list, tuple)):
        return len(data) > 0 and _is_tensor(data[0])
    return hasattr(data, "detach")


def _axes(shape: Sequence[int], layout: str) -> str:
    """A letter per axis. Of several leading axes, all but one must have size 1; those are `_`."""
    if layout not in ("first", "last"):
        axes = layout.upper()
        if len(axes) != len(shape) or sorted(axes) not in (list("HW"), list("CHW"), list("CHNW")):
            raise ValueError("the layout %s does not fit the shape %s" % (layout, tuple(shape)))
    elif len(shape) < 3:
        axes = "HW"
    else:
        is_first = shape[-3] in CHANNELS and (layout == "first" or shape[-1] not in CHANNELS)
        axes = "".join("_" if size == 1 else "N" for size in shape[:-3]) + ("CHW" if is_first else "HWC")
    sizes = dict(zip(axes, shape))
    if len(axes) != len(shape) or 0 in shape or axes.count("N") > 1 or sizes.get("C", 1) not in CHANNELS:
        raise ValueError(
            "the shape %s is not an image: use (H, W), (C, H, W) or (H, W, C) with 1, 3 or 4 channels, "
            "or a batch (N, C, H, W) or (N, H, W, C)" % (tuple(shape),)
        )
    return axes


def _range_of(kind: str, low: float, high: float) -> Range:
    """The values of black and white. `kind`: "bool", "int", "uint16" or "float"."""
    if kind == "bool" or (kind == "float" and low >= 0 and high <= 1):
        return 0, 1
    if low >= 0 and high <= 255 and (kind != "float" or high > BYTE_RANGE_FROM):
        return 0, 255
    if kind == "uint16":
        # Cameras and scanners store 10, 12 or 14 bits in it.
        return 0, next(top for top in (1023, 4095, 16383, 65535) if high <= top)
    if kind == "float" and -1 <= low <= SIGNED_RANGE_FROM and high <= 1:
        return -1, 1
    return low, high


def _warn_not_finite() -> None:
    say_once("image", "NaN or infinite values", "NaN and -inf are drawn black, and +inf white")


def _grid(count: int) -> tuple[int, int]:
    """Rows and columns."""
    return -(-count // GRID_COLUMNS), min(count, GRID_COLUMNS)


def as_array(numpy: Any, data: Any) -> Any:
    data = whole(data)
    if hasattr(data, "detach"):
        data = data.detach().cpu()
        # NumPy has no bfloat16 or float8.
        return (data.float() if data.is_floating_point() and data.element_size() < 4 else data).numpy()
    if isinstance(data, (list, tuple)) and _is_tensor(data):
        return numpy.stack([as_array(numpy, each) for each in data])
    array = numpy.asarray(data)
    # The types of ml_dtypes, which JAX uses.
    return array.astype("float32") if array.dtype.type.__module__.startswith("ml_dtypes") else array


def _of_array(numpy: Any, array: Any, layout: str, value_range: Range | None) -> Pixels:
    if array.dtype == object and array.ndim > 1:
        return _of_lists(array.tolist(), layout, value_range)
    if array.dtype.kind not in "buif":
        raise ValueError("an image needs real numbers, not values of type %s" % array.dtype)
    axes = _axes(array.shape, layout)
    order = sorted(range(len(axes)), key=lambda at: "_NHWC".index(axes[at]))
    count, height, width, channels = (dict(zip(axes, array.shape)).get(axis, 1) for axis in "NHWC")
    if array.dtype != "uint8" or value_range is not None:
        # The script may have turned NumPy's warnings into errors.
        with numpy.errstate(all="ignore"):
            array = _scaled(numpy, array, value_range)
    rows, columns = _grid(count)
    tiles = numpy.zeros((rows * columns, height, width, channels), "uint8")
    tiles[:count] = array.transpose(order).reshape(count, height, width, channels)
    grid = tiles.reshape(rows, columns, height, width, channels).swapaxes(1, 2)
    return Pixels(rows * height, columns * width, channels, grid.tobytes())


def _scaled(numpy: Any, array: Any, value_range: Range | None) -> Any:
    kind = {"b": "bool", "f": "float"}.get(array.dtype.kind, "int")
    kind = "uint16" if array.dtype.name == "uint16" else kind
    values = known = array.astype("float64")
    finite = numpy.isfinite(values)
    if not finite.all():
        _warn_not_finite()
        known = values[finite] if finite.any() else numpy.zeros(1)
    low, high = _range_of(kind, known.min(), known.max()) if value_range is None else value_range
    scaled = numpy.rint((values - low) / ((high - low) or 1.0) * 255).clip(0, 255)
    return numpy.where(numpy.isnan(scaled), 0, scaled).astype("uint8")


def _nested(data: Any) -> Any:
    if isinstance(data, (int, float)):
        return data
    if hasattr(data, "tolist"):
        return whole(data).tolist()
    if isinstance(data, str) or not hasattr(data, "__iter__"):
        raise ValueError("an image needs real numbers, not values of type %s" % type(data).__name__)
    return [_nested(each) for each in data]


def _of_lists(data: Any, layout: str, value_range: Range | None) -> Pixels:
    shape: list[int] = []
    values = [data]
    while values and isinstance(values[0], list):
        shape.append(len(values[0]))
        if any(not isinstance(each, list) or len(each) != shape[-1] for each in values):
            raise ValueError("the rows of an image must have the same length")
        values = [value for each in values for value in each]
    axes = _axes(shape, layout)
    levels = _scaled_list(values, value_range)
    count, height, width, channels = (dict(zip(axes, shape)).get(axis, 1) for axis in "NHWC")
    strides = {axis: math.prod(shape[at + 1:]) for at, axis in enumerate(axes)}
    per_image, per_row, per_pixel, per_channel = (strides.get(axis, 0) for axis in "NHWC")
    rows, columns = _grid(count)
    grid = bytes(
        levels[image * per_image + y * per_row + x * per_pixel + c * per_channel] if image < count else 0
        for row in range(rows) for y in range(height)
        for image in range(row * columns, (row + 1) * columns) for x in range(width) for c in range(channels)
    )
    return Pixels(rows * height, columns * width, channels, grid)


def _scaled_list(values: Sequence[Any], value_range: Range | None) -> bytes:
    is_int = all(isinstance(value, int) for value in values)
    kind = "bool" if all(isinstance(value, bool) for value in values) else "int" if is_int else "float"
    known = [value for value in values if math.isfinite(value)]
    if len(known) < len(values):
        _warn_not_finite()
    if value_range is None:
        value_range = _range_of(kind, min(known, default=0), max(known, default=0))
    low, high = value_range
    scaled = ((value - low) / ((high - low) or 1.0) * 255 for value in values)
    return bytes(0 if math.isnan(value) else round(min(255, max(0, value))) for value in scaled)
