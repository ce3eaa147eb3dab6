"""Tables as data frames of pandas or polars, which are imported only here, and only when asked for."""
import sys
from importlib import import_module
from typing import Any

from ..errors import RankzeroError
from .columns import Column


def to_pandas(columns: list[Column]) -> Any:
    pandas = library("pandas")
    numpy = import_module("numpy")

    def content(column: Column) -> Any:
        if column.type == "utf8":
            return column.list()
        if column.is_exact:
            dtype = "int64" if column.nulls is None else "Int64"
            return pandas.Series(column.list(), dtype=dtype if _fits_int64(column) else object)
        if column.type == "dict":
            # The code of null, -1, takes the last one.
            return pandas.Series([*column.values, None], dtype=str).array.take(column.to_numpy(numpy))
        numbers = _typed(numpy, column)
        if column.nulls is None or column.type == "f64":
            return numbers
        return pandas.arrays.IntegerArray(numbers, numpy.frombuffer(column.nulls, "?").copy())

    return pandas.DataFrame({column.name: content(column) for column in columns}, copy=False)


def to_polars(columns: list[Column]) -> Any:
    polars = library("polars")
    try:
        numpy = import_module("numpy")
    except ImportError:
        numpy = None
    types = {"f64": polars.Float64, "i32": polars.Int32, "dict": polars.String, "utf8": polars.String}

    def content(column: Column) -> Any:
        if column.is_exact and _fits_int64(column):
            return polars.Series(column.list(), dtype=polars.Int64)
        if column.is_exact:
            return polars.Series([None if one is None else str(one) for one in column.list()])
        type = polars.Int64 if column.is_whole else polars.Boolean if column.is_bool else types[column.type]
        if column.type == "dict":
            # The code of null, -1, takes the last one.
            return polars.Series([*column.values, None], dtype=type).gather(column.numbers)
        if column.type == "utf8" or numpy is None:
            return polars.Series(column.list(), dtype=type)
        numbers = polars.Series(_typed(numpy, column), nan_to_null=column.is_nan_null)
        if column.nulls is None:
            return numbers
        return numbers.set(polars.Series(numpy.frombuffer(column.nulls, "?")), None)

    return polars.DataFrame({column.name: content(column) for column in columns})


def _fits_int64(column: Column) -> bool:
    return all(one is None or -(2**63) <= one < 2**63 for one in column.list())


def _typed(numpy: Any, column: Column) -> Any:
    return column.to_numpy(numpy, "i8" if column.is_whole else "?" if column.is_bool else None)


def library(name: str) -> Any:
    """Raises RankzeroError where it is not installed."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if error.name != name:
            raise
    raise RankzeroError(
        "NOT_FOUND", "%s is not installed for %s" % (name, sys.executable),
        "Install it with pip install %s, or read the columns as lists: rows['value']" % name,
    )
