"""Converts data frames, rows, columns and CSV files to CSV.

It writes the same bytes as lib/logger/assets/tabular.ts.

pandas, polars and NumPy are never imported. Text that a spreadsheet would run as a formula stays text.
"""

import math
import os
import re
import sys
from collections.abc import Iterable, Sequence
from decimal import Decimal
from itertools import chain, islice
from typing import Any

from .._base.dtensor import whole
from .._base.fields import fields_of
from .._base.format import json_bytes
from .._base.limits import ASSET_BYTES_MAX
from .._base.texts import decode_file
from .csv_numbers import Text, clean_numbers, without_blank_lines, without_spacing

FORMULA = re.compile(r"'*[\s\ufeff]*[=+\-@＝＋－＠]")
NUMBER = re.compile(r"[-+]?(Infinity|(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?)", re.I | re.A)
"""As in lib/record/csv.ts."""
QUOTED = re.compile('["\r\n]')
SAMPLED_ROWS = 20
DELIMITERS = {".csv": ",", ".tsv": "\t"}

Table = tuple[Sequence[Any] | None, Iterable[Sequence[Any]]]
"""The header, if there is one, and the rows."""


class _Formatted(list[str]):
    """The cells of a column of numbers, which need neither quotes nor escapes."""


class _Columns(list[list[Any]]):
    """In place of rows, so that a whole column can be formatted at once."""


def table_of(
    data: Any, columns: Sequence[Any] | None = None, delimiter: str = ",", index: bool = True
) -> bytes:
    """Raises ValueError if `data` is not a table. `index`: whether to keep the row labels of pandas."""
    header, body = _parse(whole(data), None if columns is None else list(columns), index)
    formatted = (_cells(values, delimiter) for values in body)
    rows = zip(*formatted) if isinstance(body, _Columns) else formatted
    lines = chain(() if header is None else [_cells(header, delimiter)], rows)
    # A line of one empty cell has quotes: readers skip empty lines.
    text = "".join((delimiter.join(cells) or '""' * len(cells)) + "\n" for cells in lines)
    try:
        return text.encode("utf-8")
    except UnicodeEncodeError:  # As in Node, a lone surrogate becomes U+FFFD.
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode("utf-8")


def _parse(data: Any, columns: list[Any] | None, index: bool) -> Table:
    if isinstance(data, (str, os.PathLike)):
        return columns, _read_file(os.path.expanduser(os.fsdecode(data)))
    if isinstance(data, (bytes, bytearray)) or hasattr(type(data), "read"):
        content = data if isinstance(data, (bytes, bytearray)) else data.read()
        return columns, _read_text(content if isinstance(content, str) else _decode(bytes(content)), ",")
    if hasattr(type(data), "to_frame"):  # A Series of pandas or polars.
        data = data.to_frame("value") if data.name in (None, "") else data.to_frame()
    if hasattr(data, "iloc"):
        return _of_pandas(data, index)
    if hasattr(data, "get_columns"):
        return data.columns, _Columns(map(_polars_cells, data.get_columns()))
    if hasattr(data, "to_pydict"):  # PyArrow
        return data.column_names, zip(*(column.to_pylist() for column in data.columns))
    if hasattr(data, "keys"):
        return _of_columns({name: data[name] for name in data.keys()}, columns, index)  # noqa: SIM118
    if columns is None:
        columns = getattr(getattr(data, "dtype", None), "names", None)  # A structured array.
    return _of_rows(data.tolist() if hasattr(data, "detach") else list(data), columns)


def _is_sequence(value: Any) -> bool:
    is_scalar = isinstance(value, (str, bytes, bytearray)) or getattr(value, "ndim", None) == 0
    return hasattr(value, "__iter__") and not is_scalar and not hasattr(value, "keys")


def _items(values: Any) -> list[Any]:
    if hasattr(values, "detach"):
        return list(whole(values).tolist())
    # list() of a structured array's row gives its fields.
    return list(values) if _is_sequence(values) or type(values).__name__ in ("void", "record") else [values]


def _of_rows(rows: list[Any], columns: Sequence[Any] | None) -> Table:
    # With `columns`, a named tuple is a row like any other tuple.
    records = [None if columns is not None and isinstance(row, tuple) else _record(row) for row in rows]
    if columns is None and any(record is not None for record in records):
        if None in records:
            raise ValueError("only some rows have column names: pass `columns`, or a dict for every row")
        columns = list(dict.fromkeys(name for record in records for name in record or ()))
    return columns, (
        _items(row) if record is None else [record.get(name) for name in columns or ()]
        for row, record in zip(rows, records)
    )


def _record(row: Any) -> Any:
    return None if type(row) in (list, tuple) else fields_of(row)


def _of_columns(data: Any, columns: Sequence[Any] | None, index: bool) -> Table:
    """A dict of columns, or else one row."""
    if any(hasattr(column, "iloc") for column in data.values()):
        return _of_pandas(sys.modules["pandas"].DataFrame(data, columns=columns), index)
    if not all(map(_is_sequence, data.values())):
        return _of_rows([data], columns)
    names = list(data) if columns is None else columns
    absent = [name for name in names if name not in data]
    if absent:
        raise ValueError("it has no column %r" % (absent[0],))
    cells = [_items(data[name]) for name in names]
    if len(set(map(len, cells))) > 1:
        raise ValueError("its columns must have the same length, not %s" % sorted(set(map(len, cells))))
    return names, zip(*cells)


def _of_pandas(frame: Any, index: bool) -> Table:
    header = [
        "/".join(str(level) for level in name if level != "") if isinstance(name, tuple) else name
        for name in frame.columns
    ]
    columns = [column for _, column in frame.items()]
    labels = frame.index
    is_default = labels.names == [None] and labels.equals(sys.modules["pandas"].RangeIndex(len(labels)))
    if index and not is_default:
        # Unnamed levels are named as by reset_index().
        unnamed = ["index"] if labels.nlevels == 1 else ["level_%d" % at for at in range(labels.nlevels)]
        header[:0] = [default if name is None else name for name, default in zip(labels.names, unnamed)]
        columns[:0] = [labels.get_level_values(at) for at in range(labels.nlevels)]
    return header, _Columns(map(_pandas_cells, columns))


def _pandas_cells(column: Any) -> list[Any]:
    kind, is_plain = column.dtype.kind, isinstance(column.dtype, sys.modules["numpy"].dtype)
    if column.dtype == object:
        return list(column)
    if kind == "f" and is_plain:
        values = column.to_numpy()
        # As text, a float32 has its shortest digits.
        return _floats(values.tolist() if values.itemsize == 8 else map(float, values.astype(str).tolist()))
    if kind == "f":
        return _floats(map(_scalar, column.array))
    if kind in "iu" and is_plain:
        return _Formatted(map(str, column.tolist()))
    values = (column.astype(str) if kind in "mM" else column.astype(object)).tolist()
    return [None if is_missing else value for value, is_missing in zip(values, column.isna().tolist())]


def _polars_cells(column: Any) -> list[Any]:
    # As text, Float32 has its shortest digits and Datetime its nanoseconds.
    if str(column.dtype).startswith("Float"):
        return _floats(None if text is None else float(text) for text in column.cast(str))
    return list((column.cast(str) if str(column.dtype).startswith("Datetime") else column).to_list())


def _floats(values: Iterable[float | None]) -> _Formatted:
    """Keeps the `.0` of a whole number, so that the column is read back as floats."""
    return _Formatted(["" if one is None else repr(one) if one == one else "NaN" for one in values])


def _read_file(path: str) -> Iterable[list[str]]:
    delimiter = DELIMITERS.get(os.path.splitext(path)[1].lower())
    if delimiter is not None and not os.path.exists(path):
        raise ValueError("%.200r does not exist" % path)
    if delimiter is None or not os.path.isfile(path) or os.path.getsize(path) > ASSET_BYTES_MAX:
        raise ValueError("%.200r is not a .csv or .tsv file of at most 2 GiB" % path)
    with open(path, "rb") as file:
        return _read_text(_decode(file.read()), delimiter)


def _read_text(text: str, usual: str) -> Iterable[list[str]]:
    hint = re.match(r"sep=([,;\t])\r?\n", text)
    delimiter = hint[1] if hint else _delimiter_of(text) if usual == "," else usual
    body = without_spacing(text[hint.end() :] if hint else text, delimiter)
    rows = without_blank_lines(list(_read_csv(body, delimiter)))
    clean_numbers(rows, delimiter)
    return rows


def _delimiter_of(text: str) -> str:
    """As `delimiterOf` in lib/record/csv.ts."""
    candidates = []
    for delimiter in "\t;,":
        try:
            rows = islice(_read_csv(without_spacing(text, delimiter), delimiter), SAMPLED_ROWS)
            widths = [len(row) for row in rows if len(row) > 1 or row[0].strip()]
        except ValueError:
            continue
        if widths and widths[0] > 1:
            candidates.append((delimiter, len(set(widths)) == 1))
    return next((one for one, is_even in candidates if is_even), candidates[-1][0] if candidates else ",")


def _decode(content: bytes) -> str:
    try:
        text = decode_file(content)
    except UnicodeDecodeError as error:
        problem = "is not valid %s (%s)" % (error.encoding.upper(), error.reason)
        raise ValueError("the file %s: save it as UTF-8" % problem) from None
    if "\0" in text:
        raise ValueError("the file contains NUL bytes, so it is not text: save it as UTF-8")
    return text


def _read_csv(text: str, delimiter: str) -> Iterable[list[str]]:
    """The csv module limits the size of a cell, by a setting that belongs to the script."""
    pattern = re.compile(r'(?:"([^"]*(?:""[^"]*)*)"|(?!")([^%s\r\n]*))(%s|\r\n?|\n|\Z)' % ((delimiter,) * 2))
    row: list[str] = []
    at = 0
    while at < len(text) or row:
        match = pattern.match(text, at)
        if match is None:
            raise ValueError("line %d of the file has unbalanced quotes" % (text.count("\n", 0, at) + 1))
        quoted, cell, end = match.groups()
        at = match.end()
        if row or cell != "" or end == delimiter:  # Not a blank line.
            row.append(quoted.replace('""', '"') if cell is None else "-Infinity" if cell == "-inf" else cell)
        if row and end != delimiter:
            yield row
            row = []


def _cells(values: Sequence[Any], delimiter: str) -> list[str]:
    return values if isinstance(values, _Formatted) else [_cell(value, delimiter) for value in values]


def _cell(value: Any, delimiter: str) -> str:
    if type(value) is Text:
        return '"%s"' % value
    if type(value) is not str:
        value = _scalar(value)
        if value is None:
            return ""
        if isinstance(value, (int, float)):
            return _number(value)
        value = _json(value, ()) if _is_nested(value) else str(value)
    text: str = "'" + value if FORMULA.match(value) and not NUMBER.fullmatch(value) else value
    return '"%s"' % text.replace('"', '""') if delimiter in text or QUOTED.search(text) else text


def _scalar(value: Any) -> Any:
    """Python's counterpart of a tensor, a NumPy scalar or a missing value of pandas."""
    if value is None or type(value) in (str, int, float, bool):
        return value
    if type(value).__name__ in ("NAType", "NaTType", "MaskedConstant"):
        return None
    if hasattr(value, "detach"):
        return whole(value).tolist()
    if getattr(value, "ndim", None) != 0 or not hasattr(value, "dtype"):
        return value
    if value.dtype.kind in "mM":  # item() would turn nanoseconds into an integer.
        return None if str(value) == "NaT" else str(value)
    # The shortest digits of a float32: 0.1, not 0.10000000149011612.
    return float(str(value)) if value.dtype.kind == "f" else value.item()


def _is_nested(value: Any) -> bool:
    is_array = hasattr(value, "__array__") and hasattr(value, "__len__") and not isinstance(value, str)
    return isinstance(value, (list, tuple, set, frozenset)) or is_array or fields_of(value) is not None


def _json(value: Any, parents: tuple[int, ...]) -> str:
    """Unlike plain(), this keeps big integers as numbers and cuts nothing off."""
    value = _scalar(value)
    if value is None:
        return "null"
    if isinstance(value, (int, float)):
        return _number(value) if isinstance(value, int) or math.isfinite(value) else '"%s"' % _number(value)
    if not _is_nested(value):
        return json_bytes(str(value)).decode("utf-8")
    if id(value) in parents:
        return '"[circular]"'
    parents += (id(value),)
    fields = fields_of(value)
    if fields is None:
        return "[%s]" % ",".join(_json(each, parents) for each in value)
    pairs = ("%s:%s" % (_json(str(key), ()), _json(each, parents)) for key, each in fields.items())
    return "{%s}" % ",".join(pairs)


def _number(value: float) -> str:
    """The fewest digits that give it back, in the notation of JavaScript."""
    if isinstance(value, int):
        return str(value).lower() if isinstance(value, bool) else str(int(value))
    if not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    text = repr(float(value))
    if text.endswith(".0"):
        return text[:-2]
    digits, mark, exponent = text.partition("e")
    if mark == "":
        return text
    return format(Decimal(text), "f") if -7 < int(exponent) < 21 else "%se%+d" % (digits, int(exponent))
