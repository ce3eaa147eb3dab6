"""Patterns of names, in which `*` matches any characters. A port of lib/record/glob.ts."""

from collections.abc import Iterable
from math import inf
from typing import Generic, TypeVar

Value = TypeVar("Value")

SCANNED_MAX = 16


def matches(glob: str, name: str) -> bool:
    if "*" not in glob:
        return glob == name
    first, *middle, last = glob.split("*")
    if not name.startswith(first) or not name.endswith(last):
        return False
    end = len(first)
    for part in middle:
        at = name.find(part, end)
        if at < 0:
            return False
        end = at + len(part)
    return end <= len(name) - len(last)


class GlobMap(Generic[Value]):
    """Values by name or pattern. A lookup takes no longer with thousands of patterns than with a few."""

    def __init__(self) -> None:
        self.values: dict[str, Value] = {}
        self._patterns: list[str] = []
        self._by_part: dict[str, list[str]] = {}
        self._part_lengths: set[int] = set()

    def set(self, glob: str, value: Value) -> None:
        if "*" in glob and glob not in self.values:
            part = min(glob.split("*"), key=lambda one: len(self._by_part.get(one, ())) if one else inf)
            self._patterns.append(glob)
            self._by_part.setdefault(part, []).append(glob)
            self._part_lengths.add(len(part))
        self.values[glob] = value

    def find(self, name: str) -> Value | None:
        """The value of the name itself, or else that of the longest pattern that matches it."""
        if name in self.values and "*" not in name:
            return self.values[name]
        globs = [glob for glob in self._candidates(name) if matches(glob, name)]
        return self.values[min(globs, key=lambda glob: (-len(glob), glob))] if globs else None

    def _candidates(self, name: str) -> Iterable[str]:
        if len(self._patterns) <= SCANNED_MAX:
            return self._patterns
        parts = {
            name[at : at + size] for size in tuple(self._part_lengths) for at in range(len(name) - size + 1)
        }
        return [glob for part in self._by_part.keys() & parts for glob in self._by_part[part]]
