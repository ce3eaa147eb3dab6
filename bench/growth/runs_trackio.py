"""Trackio's side of runs.js: `runs_trackio.py DIR fill RUNS NAMES`, then `runs_trackio.py DIR list`.

`list` makes the call behind `trackio list runs`, which returns names without values, and prints their number.
"""

import os
import sqlite3
import sys
from typing import Any


def fill(storage: Any, runs: int, names: int) -> None:
    """Logs one run and copies its rows, as runs.js does for rankzero."""
    values = {"grad_norm/layers.%d.mlp.experts.%d" % divmod(i, 128): 1 / (i + 3) for i in range(names - 1)}
    storage.bulk_log("bench", "trial-0", [{**values, "loss": 0.1}], steps=[0], config={"lr": 0.1, "seed": 0})
    with sqlite3.connect(storage.get_project_db_path("bench")) as store:
        for table in ("metrics", "configs"):
            cursor = store.execute("SELECT * FROM %s" % table)
            row = dict(zip((column[0] for column in cursor.description), cursor.fetchone()))
            del row["id"]
            insert = "INSERT INTO %s (%s) VALUES (%s)" % (table, ", ".join(row), ", ".join("?" * len(row)))
            for n in range(1, runs):
                store.execute(insert, list({**row, "run_id": str(n), "run_name": "trial-%d" % n}.values()))


def main() -> None:
    os.environ["TRACKIO_DIR"] = sys.argv[1]
    from trackio.sqlite_storage import SQLiteStorage

    if sys.argv[2] == "fill":
        fill(SQLiteStorage, int(sys.argv[3]), int(sys.argv[4]))
    else:
        print(len(SQLiteStorage.get_runs("bench")))


if __name__ == "__main__":
    main()
