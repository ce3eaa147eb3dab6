"""Converts float32 records to Parquet with pyarrow's defaults: write_parquet.py IN OUT RANKS NAME..."""

import sys
from importlib import import_module
from typing import Any

numpy: Any = import_module("numpy")
pyarrow: Any = import_module("pyarrow")
parquet: Any = import_module("pyarrow.parquet")

source, target, ranks, *names = sys.argv[1:]
values = numpy.fromfile(source, dtype="float32").reshape(-1, len(names))
steps, rank = numpy.divmod(numpy.arange(len(values)), int(ranks))
columns = {"step": steps, "rank": rank, **{name: values[:, i] for i, name in enumerate(names)}}
parquet.write_table(pyarrow.table(columns), target)
