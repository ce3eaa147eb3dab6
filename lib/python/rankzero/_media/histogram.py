"""Histograms that add up over ranks: lib/record/histogram.ts says how their bins are chosen.

In: numbers, as whatever library has them. Out: the same bins as for any other holder of the same numbers.
Invariants: no library is imported here: a value brings its own; a GPU counts what lies on it, a piece at a
time, so that training keeps its memory. Of a sharded DTensor it is the local shard.
"""
import itertools
import math
import sys
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .._base.dtensor import is_dtensor, is_sharded, local_shard, whole
from .._base.limits import HISTOGRAM_BINS_MAX
from .._base.messages import say_once
from .._base.values import number_of

PIECE = 1 << 18
"""Values that are counted at a time: 2 MiB as doubles, which a cache holds."""
ARRAY_FROM = 500
"""Values from which on it is faster to make an array of them, where NumPy is in use."""
E_MIN = -1022
MAX = sys.float_info.max
SHARD_WARNING = (
    "only this rank's shard is counted. The histogram is complete only if every rank logs it; "
    "otherwise log full_tensor()"
)


class Part(NamedTuple):
    """Of some of the values; the fields are those of the record."""

    e: int = 0
    first: int = 0
    counts: Sequence[int] = ()
    nan: int = 0
    inf: int = 0
    min: float | None = None
    max: float | None = None
    sum: float = 0.0
    squares: float = 0.0


class Bins(NamedTuple):
    """A precomputed histogram."""

    counts: Any
    edges: Any
    sums: tuple[Any, Any] | None = None
    """The sum of the values and the sum of their squares, if they are known."""


def histogram_of(values: Any) -> dict[str, Any]:
    """Raises ValueError where something is not a number."""
    bins = _precomputed(values)
    if bins is not None:
        part = _of_bins(_list_of(bins.counts), _list_of(bins.edges))
        if bins.sums is not None:
            part = part._replace(sum=float(bins.sums[0]), squares=float(bins.sums[1]))
        return merged([part])
    return merged(list(_parts_of(values)))


def merged(parts: Sequence[Part]) -> dict[str, Any]:
    """The histogram of all values together."""
    filled = [part for part in parts if part.counts]
    e = max((part.e for part in filled), default=0)
    ends = [(part.first >> e - part.e, part.first + len(part.counts) - 1 >> e - part.e) for part in filled]
    lowest, highest = min((low for low, _ in ends), default=0), max((high for _, high in ends), default=-1)
    e, first, last = _fit(e, lowest, highest)
    counts = [0] * (last - first + 1)
    for part in filled:
        for place, count in enumerate(part.counts, part.first):
            counts[(place >> e - part.e) - first] += count
    return {
        "e": e, "first": first, "counts": counts,
        "nan": sum(part.nan for part in parts), "inf": sum(part.inf for part in parts),
        # Minus zero is no other number here.
        "min": min(part.min + 0.0 for part in filled if part.min is not None) if filled else None,
        "max": max(part.max + 0.0 for part in filled if part.max is not None) if filled else None,
        "sum": _clamped(sum(part.sum for part in parts)),
        "squares": _clamped(sum(part.squares for part in parts)),
    }


def _clamped(value: float) -> float:
    return min(MAX, max(-MAX, value))


def _fit(e: int, low: int, high: int) -> tuple[int, int, int]:
    """Exponent and ends of the narrowest bins that are not too many."""
    while high - low >= HISTOGRAM_BINS_MAX:
        e, low, high = e + 1, low >> 1, high >> 1
    return e, low, high


def _bins_for(low: float, high: float) -> tuple[int, int, int]:
    """… of values from `low` to `high`."""
    largest = max(-low, high)
    # From here on the numbers of bins are exact doubles.
    e = max(E_MIN, math.frexp(largest)[1] - 53) if largest > 0 else E_MIN
    return _fit(e, _bin_of(low, e), _bin_of(high, e))


def _bin_of(value: float, e: int) -> int:
    """What is below zero stays there, though the quotient may be too small for a double."""
    return math.floor(value / 2.0 ** e) or (-1 if value < 0 else 0)


# --- what libraries have


def _parts_of(values: Any) -> Iterator[Part]:
    array = _array_of(values)
    if array is not None:
        library, flat = array
        for at in range(0, len(flat), PIECE):
            yield _of_array(library, flat[at:at + PIECE])
        return
    plain: list[float] = []
    for value in _each(values):
        number = value if type(value) is float else None if is_dtensor(value) else number_of(value)[0]
        if number is not None:
            plain.append(float(number))
        elif value is not values and (hasattr(value, "__iter__") or hasattr(value, "__array__")):
            yield from _parts_of(value)
        else:
            raise ValueError("%s is not a number" % _named(value))
    numpy = sys.modules.get("numpy")
    if numpy is not None and len(plain) > ARRAY_FROM:
        yield from _parts_of(numpy.array(plain))
    else:
        yield _of_numbers(plain)


def _each(values: Any) -> Any:
    is_several = hasattr(values, "__iter__") and not isinstance(values, (str, bytes, dict))
    return values if is_several and getattr(values, "shape", None) != () else [values]


def _named(value: Any) -> str:
    return "'%.40s'" % value if isinstance(value, str) else "None" if value is None else (
        "a value of type %s" % type(value).__name__)


def _array_of(values: Any) -> tuple[Any, Any] | None:
    """Its library, and its values in one row; None: it is no array of numbers."""
    torch, numpy = sys.modules.get("torch"), sys.modules.get("numpy")
    if torch is not None and isinstance(values, torch.Tensor):
        local = local_shard(values).detach()
        if is_sharded(values):
            say_once("histogram", "sharded DTensor", SHARD_WARNING)
        if local.is_complex():
            raise ValueError("complex numbers are not supported")
        # Others have no doubles, or count each step of it as a program of its own.
        return torch, (local if local.device.type in ("cpu", "cuda") else local.cpu()).reshape(-1)
    if numpy is None or not hasattr(values, "__array__"):
        return None
    if isinstance(values, numpy.ma.MaskedArray):
        values = values.astype(float).filled(math.nan)
    array = numpy.asarray(values)
    if array.dtype.kind in "cmMSU":
        raise ValueError("arrays of type %s are not supported" % array.dtype)
    return (numpy, array.reshape(-1)) if array.dtype != object else None


def _of_array(library: Any, values: Any) -> Part:
    numpy = sys.modules.get("numpy")
    if library is not numpy:
        values = values.double()
        if numpy is None or values.is_cuda:
            return _of_doubles(library, values)
        values = values.numpy()  # It takes a tenth of the time.
    assert numpy is not None
    # Squares may be too large, and a script may have made an error of that.
    with numpy.errstate(all="ignore"):
        return _of_doubles(numpy, values.astype("float64", copy=False))


def _of_doubles(library: Any, values: Any) -> Part:
    finite = library.isfinite(values)
    nan = inf = 0
    if not finite.all():
        nan = int(library.isnan(values).sum())
        inf = len(values) - int(finite.sum()) - nan
        values = values[finite]
    if len(values) == 0:
        return Part(nan=nan, inf=inf)
    low, high = float(values.min()), float(values.max())
    e, first, last = _bins_for(low, high)
    places = library.floor(values * 2.0 ** -e)
    if e > 0 and low < 0:
        places[(places == 0) & (values < 0)] = -1  # As in _bin_of.
    places -= first
    whole = places.long() if hasattr(places, "long") else places.astype("int64")
    counts = library.bincount(whole, minlength=last - first + 1).tolist()
    return Part(e, first, counts, nan, inf, low, high, float(values.sum()), float((values * values).sum()))


def _of_numbers(values: Sequence[float]) -> Part:
    finite = [value for value in values if math.isfinite(value)]
    nan = sum(value != value for value in values)
    inf = len(values) - len(finite) - nan
    if not finite:
        return Part(nan=nan, inf=inf)
    low, high = min(finite), max(finite)
    e, first, last = _bins_for(low, high)
    counts = [0] * (last - first + 1)
    for value in finite:
        counts[_bin_of(value, e) - first] += 1
    return Part(e, first, counts, nan, inf, low, high, sum(finite), sum(value * value for value in finite))


# --- counts and edges, as numpy.histogram() returns them


def _length(values: Any) -> int:
    return len(values) if hasattr(values, "__len__") and getattr(values, "shape", None) != () else 0


def _precomputed(values: Any) -> Bins | None:
    """The counts and edges that `values` holds; None if it holds samples."""
    if isinstance(values, Bins):
        return values
    if isinstance(values, dict) and "counts" in values and "edges" in values:
        return Bins(values["counts"], values["edges"])
    # What rankzero.read() returns, and wandb's own Histogram.
    for counts, edges in (("counts", "edges"), ("histogram", "bins")):
        if hasattr(values, counts) and hasattr(values, edges):
            return Bins(getattr(values, counts), getattr(values, edges))
    if not isinstance(values, (tuple, list)) or len(values) < 2:
        return None
    counts_shape = tuple(getattr(values[0], "shape", (_length(values[0]),)))
    if isinstance(values, list):
        # A list is usually of samples, such as a tensor per layer, so it has to look like a histogram.
        is_pair = len(values) == 2 and all(getattr(each, "ndim", None) == 1 for each in values)
        if not is_pair or len(values[1]) != len(values[0]) + 1 or not _is_histogram(*values):
            return None
    # histogramdd() has a sequence of edges, and histogram2d() has them one after the other.
    for axes in (values[1] if isinstance(values[1], (tuple, list)) else (), values[1:]):
        if 0 not in counts_shape and len(axes) == len(counts_shape) > 0 and all(
            _length(edges) == size + 1 for edges, size in zip(axes, counts_shape)
        ):
            if len(axes) > 1:
                raise ValueError("the histogram has %d dimensions: log one histogram per dimension"
                                 % len(axes))
            return Bins(values[0], axes[0])
    # pyplot.hist() also returns what it has drawn.
    is_drawn = len(values) == 3 and type(values[2]).__name__ == "BarContainer"
    return Bins(values[0], values[1]) if is_drawn else None


def _is_histogram(counts: Any, edges: Any) -> bool:
    if is_dtensor(counts) or is_dtensor(edges):
        return False
    return bool((edges[1:] > edges[:-1]).all() and (counts >= 0).all() and (counts % 1 == 0).all())


def _list_of(values: Any) -> list[float]:
    values = whole(values)
    numbers = [number_of(value)[0] for value in (values.tolist() if hasattr(values, "tolist") else values)]
    if not all(number is not None and math.isfinite(number) for number in numbers):
        raise ValueError("counts and edges must be finite numbers")
    return [float(number) for number in numbers if number is not None]


def _of_bins(counts: Sequence[float], edges: Sequence[float]) -> Part:
    """As if the values of a bin were spread evenly over it; no finer than its narrowest bins are."""
    if len(edges) != len(counts) + 1:
        raise ValueError("%d counts need %d edges, not %d" % (len(counts), len(counts) + 1, len(edges)))
    if any(count < 0 or count != int(count) for count in counts):
        raise ValueError("counts must be non-negative integers: call numpy.histogram() without density=True")
    if any(low > high for low, high in itertools.pairwise(edges)):
        raise ValueError("edges must be in ascending order")
    bins = [(int(count), low, high) for count, low, high in zip(counts, edges, edges[1:]) if count > 0]
    if not bins:
        return Part()
    low, high = bins[0][1], bins[-1][2]
    narrowest = min(high - low for _, low, high in bins)
    e, first, last = _bins_for(low, high)
    while 2.0 ** (e + 1) <= narrowest:
        e, first, last = e + 1, first >> 1, last >> 1
    out = [0] * (last - first + 1)
    for count, begin, end in bins:
        place, given = _bin_of(begin, e), 0
        while given < count:
            reached = min(1.0, ((place + 1) * 2.0 ** e - begin) / (end - begin)) if end > begin else 1.0
            upto = count if place == last else math.floor(count * reached + 0.5)
            out[place - first] += upto - given
            place, given = place + 1, upto
    # The last edge is at the end of a bin, and a few values leave much of a wide one empty.
    held = [place for place, count in enumerate(out) if count > 0]
    first, out = first + held[0], out[held[0]:held[-1] + 1]
    middles = [(count, (begin + end) / 2) for count, begin, end in bins]
    return Part(e, first, out, 0, 0, low, high, sum(count * middle for count, middle in middles),
                sum(count * middle * middle for count, middle in middles))
