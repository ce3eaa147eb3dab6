"""The media classes of the wandb stand-in. media.py stores them, and those of the real package."""

import os
from collections.abc import Callable, Iterator, Sequence
from importlib import import_module
from typing import Any

from ..._base.interrupts import is_foreign
from ..._media import media
from ..._media.histogram import Bins
from ..shims import Missing, missing, say_once

Keep = Callable[[str, Any], Any]
"""Stores a table cell under a name."""


def warn_overlays() -> None:
    say_once("wandb", "Image(masks=…, boxes=…)", "overlays are not supported, so only the image is stored")


def is_file_cell(cell: Any) -> bool:
    """Whether a table cell is a media object of the stand-in or of the real package."""
    return isinstance(cell, Media) or is_real(cell, "Media")


def is_real(value: Any, name: str) -> bool:
    """Whether `value` is an instance of the real wandb's class `name`, without importing wandb."""
    return any(base.__name__ == name and base.__module__.startswith("wandb.") for base in type(value).__mro__)


def csv_of(columns: Any, rows: Any, name: str, keep: Keep | None) -> Any:
    """The table as CSV. A media cell is stored by `keep`, and the CSV holds its name."""

    def cell_of(row: int, column: int, cell: Any) -> Any:
        if not is_file_cell(cell):
            return repr(cell) if isinstance(cell, Missing) else cell
        path = "%s/%d/%d" % (name, row, column)
        if keep is not None:
            keep(path, cell)
        return path

    if isinstance(rows, (list, tuple)):
        rows = [
            [cell_of(y, x, cell) for x, cell in enumerate(row)] if type(row) in (list, tuple) else row
            for y, row in enumerate(rows)
        ]
    return media.table_of(rows, columns)


class Media:
    """A file within a log() call. `kind` is its asset type."""

    kind = "asset"
    suffix = ""

    def __init__(self, data: Any = None, caption: str | None = None, **more: Any) -> None:
        self.data: Any = more.get("data_or_path") if data is None else data
        self.caption = caption

    def source(self) -> Any:
        return self.data


class Image(Media):
    """From a path, an array, a tensor, a figure or a Pillow image."""

    kind, suffix = "image", ".png"

    def __init__(
        self, data_or_path: Any = None, mode: Any = None, caption: str | None = None, **more: Any
    ) -> None:
        super().__init__(more.get("data") if data_or_path is None else data_or_path, caption)
        self._error: Exception | None = None
        if more.get("masks") or more.get("boxes"):
            warn_overlays()
        # Now, as in wandb: scripts reuse the buffer or close the figure before they log the image.
        try:
            self._source = self.data.source() if isinstance(self.data, Image) else media.image_of(self.data)
        except Exception as error:
            if is_foreign(error):
                raise
            self._error = error

    def source(self) -> Any:
        if self._error is not None:
            raise self._error
        return self._source


class Audio(Media):
    """From a path or samples."""

    kind, suffix = "audio", ".wav"

    def __init__(
        self, data: Any = None, sample_rate: int = 44_100, caption: str | None = None, **more: Any
    ) -> None:
        super().__init__(data, caption, **more)
        self.rate = sample_rate

    def source(self) -> Any:
        return media.audio_of(self.data, self.rate)


class Html(Media):
    """From a path, an open file or markup."""

    kind, suffix = "html", ".html"

    def source(self) -> Any:
        text = self.data.read() if hasattr(self.data, "read") else self.data
        return text if os.path.exists(str(text)) else str(text).encode("utf-8")


class Plotly(Media):
    """From a Plotly figure."""

    kind, suffix = "html", ".html"

    def __init__(self, val: Any = None) -> None:
        super().__init__(val)

    def source(self) -> Any:
        if not hasattr(self.data, "to_html"):
            raise TypeError("it is not a Plotly figure: log the figure itself, or install wandb")
        return media.page_of(self.data)


class Video(Media):
    """From a path or an in-memory file. Encoding frames needs the real package."""

    kind = "video"

    def __init__(self, data: Any = None, caption: str | None = None, *_: Any, **more: Any) -> None:
        super().__init__(data, caption, **more)
        if hasattr(self.data, "getvalue"):
            self.data, self.suffix = self.data.getvalue(), ".%s" % (more.get("format") or "gif")

    def source(self) -> Any:
        if not isinstance(self.data, (str, bytes, os.PathLike)):
            raise TypeError("raw data is not supported: log the path of a file, or install wandb")
        return self.data


class Object3D(Video):
    """From a path."""

    kind = "asset"


class Table(Media):
    """Columns and rows, or a data frame."""

    kind, suffix = "table", ".csv"

    def __init__(
        self,
        columns: Sequence[Any] | None = None,
        data: Any = None,
        rows: Any = None,
        dataframe: Any = None,
        **_: Any,
    ) -> None:
        given: Any = next((one for one in (dataframe, data, rows) if one is not None), [])
        if type(given) in (list, tuple):
            given = [list(row) if type(row) in (list, tuple) else row for row in given]
        super().__init__(given)
        self.columns: Any = None if columns is None else list(columns)

    def _rows(self) -> list[list[Any]]:
        """Turns a data frame or an array into lists, which can be edited."""
        if hasattr(self.data, "itertuples"):
            self.columns = list(self.data.columns)
            self.data = [list(row) for row in self.data.itertuples(index=False)]
        elif not isinstance(self.data, list) or (self.data and not isinstance(self.data[0], list)):
            self.data = [list(row) for row in self.data]
        rows: list[list[Any]] = self.data
        return rows

    def _names(self) -> list[Any]:
        rows = self._rows()
        if self.columns is None:
            width = len(rows[0]) if rows else 0
            self.columns = ["Input", "Output", "Expected"] if width == 3 else list(range(width))
        return self.columns  # type: ignore[no-any-return]

    def add_data(self, *row: Any) -> None:
        self._rows().append(list(row))

    add_row = add_data

    def add_column(self, name: Any, data: Any, optional: bool = False) -> None:
        rows, names = self._rows(), self._names()
        if not names:
            rows.extend([] for _ in data)
        if len(data) != len(rows):
            raise ValueError("column %r has %d values for %d rows" % (name, len(data), len(rows)))
        names.append(name)
        for row, cell in zip(rows, data):
            row.append(cell)

    def add_computed_columns(self, fn: Callable[[int, dict[Any, Any]], dict[Any, Any]]) -> None:
        computed = [fn(index, dict(zip(self._names(), row))) for index, row in self.iterrows()]
        for name in computed[0] if computed else ():
            self.add_column(name, [row[name] for row in computed])

    def get_column(self, name: Any, convert_to: str | None = None) -> Any:
        index = self._names().index(name)
        column = [row[index] for row in self._rows()]
        if convert_to != "numpy":
            return column
        import numpy

        return numpy.array(column)

    def get_index(self) -> list[int]:
        return list(range(len(self._rows())))

    def iterrows(self) -> Iterator[tuple[int, list[Any]]]:
        return enumerate(self._rows())

    def get_dataframe(self) -> Any:
        return import_module("pandas").DataFrame.from_records(self._rows(), columns=self._names())

    def cast(self, *_: Any, **__: Any) -> None:
        missing("wandb", "Table.cast")

    def source(self, name: str = "", keep: Keep | None = None) -> Any:
        return csv_of(self.columns, self.data, name, keep)


class Histogram:
    """From numbers, or from the result of numpy.histogram. Those of all ranks are merged."""

    def __init__(self, sequence: Any = None, np_histogram: Any = None, num_bins: int = 64) -> None:
        self.values = sequence if np_histogram is None else Bins(*tuple(np_histogram)[:2])
