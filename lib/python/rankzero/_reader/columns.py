"""One column of a table, as the memory that it was sent in, and as a list that is made when it is asked for.

In: the parts of the column, one per frame (frames.py). Invariants: its numbers are one piece of memory,
whatever the number of frames; a text has one code in all of it, though each frame counts its own from 0.
"""
import builtins
import json
from array import array
from collections.abc import Sequence
from typing import Any, NamedTuple


class Sent(NamedTuple):
    """What one frame has of a column."""

    data: bytes
    values: Sequence[str] = ()
    """Of type `dict`: what the codes stand for; -1 is null."""
    nulls: bytes | None = None
    """A byte per row, 1: null."""
    repeats: int = 1
    """How many times `data` follows itself. If more than once, it is one number."""


class Column:
    def __init__(self, name: str, type: str, is_bool: bool = False) -> None:
        """`type`: f64, i32, dict (texts of which many are equal) or utf8. `is_bool`: of 0 and 1."""
        self.name = name
        self.type = type
        self.is_bool = is_bool
        self.is_whole = name in ("step", "time")
        """Sent as f64, since they are larger than an i32."""
        self.is_exact = False
        """Whether list() has integers that `numbers` may round."""
        self.is_nan_null = type == "f64" and name != "value"
        """What is logged may be NaN; weights and statistics are so only where there is none."""
        self.values: list[str] = []
        self.nulls: bytearray | None = None
        """A byte per row, 1: null; None: there are none."""
        self._parts: list[tuple[bytes, int]] = []
        """Its bytes, with their repeats. A data frame needs its own copy, so none is made here."""
        self._texts: list[str | None] = []
        self._codes: dict[str, int] = {}
        self._list: list[Any] | None = None

    def add(self, sent: Sent, before: int, rows: int) -> None:
        """`before`: rows that it has; `rows`: those that are added."""
        if self.type == "utf8":
            self._texts += json.loads(sent.data)
            return
        self._parts.append((self._recoded(sent) if self.type == "dict" else sent.data, sent.repeats))
        if self.nulls is None and sent.nulls is not None:
            self.nulls = bytearray(before)
        if self.nulls is not None:
            self.nulls += bytes(rows) if sent.nulls is None else sent.nulls

    def _recoded(self, sent: Sent) -> bytes:
        codes = [self._codes.setdefault(value, len(self._codes)) for value in sent.values]
        self.values = list(self._codes)
        if codes == list(range(len(codes))):
            return sent.data
        # The code of null takes the last one.
        return array("i", map([*codes, -1].__getitem__, memoryview(sent.data).cast("i"))).tobytes()

    @property
    def numbers(self) -> Any:
        """Or codes; read only."""
        data = b"".join(part * repeats for part, repeats in self._parts)
        self._parts = [(data, 1)]
        memory = memoryview(data)
        return memory.cast("d") if self.type == "f64" else memory.cast("i")

    def to_numpy(self, numpy: Any, dtype: str | None = None) -> Any:
        """A new array of its numbers or codes, of the given type or of their own."""
        own = numpy.dtype("d" if self.type == "f64" else "i")
        parts = [(numpy.frombuffer(data, own), repeats) for data, repeats in self._parts]
        numbers, at = numpy.empty(sum(len(part) * repeats for part, repeats in parts), dtype or own), 0
        for part, repeats in parts:
            numbers[at:at + len(part) * repeats] = part
            at += len(part) * repeats
        return numbers

    def list(self) -> list[Any]:
        """One value per row; made once."""
        if self._list is None:
            self._list = self.part(0, None)
        return self._list

    def part(self, begin: int, end: int | None) -> builtins.list[Any]:
        if self.type == "utf8":
            return self._texts[begin:end]
        numbers = self.numbers[begin:end]
        if self.type == "dict":
            return list(map([*self.values, None].__getitem__, numbers))
        if self.is_whole:
            return list(map(int, numbers))
        found: list[Any] = list(map(bool, numbers)) if self.is_bool else numbers.tolist()
        if self.nulls is not None:
            return [None if null else value for value, null in zip(found, self.nulls[begin:end])]
        # Only NaN differs from itself, and any of them makes the sum so.
        total = sum(found) if self.is_nan_null else 0
        return found if total == total else [value if value == value else None for value in found]
