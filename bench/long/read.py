"""Reads the mean of one metric per step, and prints a checksum: read.py READER PATH METRIC."""

import json
import sys
from importlib import import_module
from operator import mul
from typing import Any

reader, path, metric = sys.argv[1:]

if reader == "rankzero":
    rankzero: Any = import_module("rankzero")
    rows = rankzero.read(path).rows(metric)
    steps, means = rows["step"], rows["value"]
elif reader == "pyarrow":
    parquet: Any = import_module("pyarrow.parquet")
    table = parquet.read_table(path, columns=["step", metric])
    rows = table.group_by("step").aggregate([(metric, kind) for kind in ("mean", "min", "max")])
    steps, means = rows["step"].to_pylist(), rows[metric + "_mean"].to_pylist()
else:
    duckdb: Any = import_module("duckdb")
    query = f'SELECT step, avg("{metric}"), min("{metric}"), max("{metric}") FROM \'{path}\' GROUP BY step'
    steps, means, _, _ = zip(*duckdb.sql(query).fetchall())

print(json.dumps({"rows": len(steps), "checksum": sum(map(mul, steps, means)) + sum(means)}))
