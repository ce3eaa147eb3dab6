"""Rows in columns: lists with the standard library alone, data frames where pandas or polars is installed."""
from collections.abc import Iterator
from typing import Any, overload

from ..errors import RankzeroError
from .columns import Column

ROWS_SHOWN = 5
"""Of either end, in a repr."""
WIDTH_SHOWN = 100
CELL_SHOWN = 40
"""Characters of a line, and of one value."""


class Table:
    """A query result. `table["value"]` is a column, `table[0]` is a row, and iteration yields dicts.

    The list of a column is cached, so copy it before changing it.
    """

    def __init__(self, columns: list[Column], rows: int) -> None:
        self._columns = {column.name: column for column in columns}
        self._rows = rows

    @property
    def columns(self) -> list[str]:
        """The names of the columns."""
        return list(self._columns)

    def __len__(self) -> int:
        return self._rows

    @overload
    def __getitem__(self, key: str) -> list[Any]: ...
    @overload
    def __getitem__(self, key: int) -> dict[str, Any]: ...
    @overload
    def __getitem__(self, key: slice) -> list[dict[str, Any]]: ...

    def __getitem__(self, key: str | int | slice) -> Any:
        """A column by name, a row by number, or some rows. The list of a column is made once: copy it to
        change it.

        Raises KeyError and IndexError.
        """
        if isinstance(key, str):
            return self._column(key).list()
        if isinstance(key, slice):
            return [self[at] for at in range(*key.indices(self._rows))]
        at = key + self._rows if key < 0 else key
        if not 0 <= at < self._rows:
            raise IndexError("row %d is out of range: the table has %d rows" % (key, self._rows))
        return {name: column.part(at, at + 1)[0] for name, column in self._columns.items()}

    def __iter__(self) -> Iterator[dict[str, Any]]:
        names = self.columns
        for values in zip(*(column.list() for column in self._columns.values())):
            yield dict(zip(names, values))

    def buffer(self, name: str) -> memoryview:
        """Returns a numeric column without copying it: `numpy.asarray(table.buffer("value"))`.

        The type is float64, with NaN for null, or int32, with -1 for null.

        Args:
            name: The name of the column.

        Raises:
            RankzeroError: The column contains strings.
        """
        column = self._column(name)
        if column.type in ("f64", "i32"):
            return memoryview(column.numbers)
        raise RankzeroError(
            "USAGE", "column '%s' contains strings and cannot be returned as a buffer" % name,
            "Read it as a list: table['%s']." % name,
        )

    def to_pandas(self) -> Any:
        """Returns a `pandas.DataFrame`. Raises `RankzeroError` if pandas is not installed."""
        from .dataframes import to_pandas

        return to_pandas(list(self._columns.values()))

    def to_polars(self) -> Any:
        """Returns a `polars.DataFrame`. Raises `RankzeroError` if Polars is not installed."""
        from .dataframes import to_polars

        return to_polars(list(self._columns.values()))

    def _column(self, name: str) -> Column:
        found = self._columns.get(name)
        if found is None:
            raise KeyError("no column '%s'; available columns: %s" % (name, ", ".join(self._columns)))
        return found

    def __repr__(self) -> str:
        """Both ends, and as many columns as a line has room for."""
        cut = self._rows > 2 * ROWS_SHOWN
        lines = [""] * (1 + (2 * ROWS_SHOWN + 1 if cut else self._rows))
        for column in self._columns.values():
            values = column.part(0, ROWS_SHOWN if cut else None)
            cells = [column.name, *map(_cell, values)]
            if cut:
                cells += ["…", *map(_cell, column.part(self._rows - ROWS_SHOWN, None))]
            width = max(map(len, cells))
            if len(lines[0]) + width > WIDTH_SHOWN:
                lines[0] += "…"
                break
            lines = [line + cell.rjust(width) + "  " for line, cell in zip(lines, cells)]
        shown = [line.rstrip() for line in lines]
        return "\n".join([*shown, "%s rows, %d columns" % (format(self._rows, ","), len(self._columns))])


def _cell(value: Any) -> str:
    text = "%.6g" % value if isinstance(value, float) else "–" if value is None else str(value)
    return text if len(text) <= CELL_SHOWN else text[:CELL_SHOWN - 1] + "…"
