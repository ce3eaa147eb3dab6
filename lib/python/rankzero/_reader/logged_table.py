"""Builds a `Table` from the columns of a logged table, which lib/reader/logged-table.ts parses and types."""

from array import array
from math import nan
from typing import Any

from .columns import Column
from .table import Table


class LoggedColumn(Column):
    """Keeps its cells as a list, because integers can have any size."""

    def __init__(self, name: str, type: str, cells: list[Any]) -> None:
        super().__init__(name, "utf8" if type == "text" else "f64")
        # The names `step`, `time` and `value` have no special meaning here.
        self.is_whole = self.is_nan_null = False
        self.is_exact = type == "integer"
        if type != "text":
            convert = int if self.is_exact else float
            cells = [None if cell is None else convert(cell) for cell in cells]
            self._parts = [(array("d", [nan if cell is None else cell for cell in cells]).tobytes(), 1)]
            if None in cells:
                self.nulls = bytearray(cell is None for cell in cells)
        self._cells = cells

    def part(self, begin: int, end: int | None) -> list[Any]:
        return self._cells[begin:end]


def logged_table(columns: list[dict[str, Any]]) -> Table:
    return Table([LoggedColumn(**column) for column in columns], len(columns[0]["cells"]) if columns else 0)
