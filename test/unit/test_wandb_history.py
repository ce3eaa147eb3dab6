"""The rows of `scan_history()` do not depend on where the command's answer is cut into frames."""

import random
from array import array
from types import SimpleNamespace
from unittest import TestCase, mock

from rankzero._compat.stored_runs import StoredRun
from rankzero._compat.wandb.api import history
from rankzero._reader import frames
from rankzero._reader.columns import Sent

TYPES = {"metric": "dict", "role": "dict", "step": "f64", "value": "f64", "time": "f64", "superseded": "i32"}
TYPES["rejected"] = "dict"
STARTED_MS = 5000
VALUES = [0.5, 3, -7, 2**53 - 1, 2.0**53, float("inf")]


def frame_of(records, names):
    """As in the command, each frame has its own codes for texts."""
    columns = []
    for name in names:
        cells = [one.get(name) for one in records]
        texts = list(dict.fromkeys(filter(None, cells))) if TYPES[name] == "dict" else []
        if TYPES[name] == "dict":
            cells = [-1 if cell is None else texts.index(cell) for cell in cells]
        numbers = array("d" if TYPES[name] == "f64" else "i", cells)
        columns.append(Sent(numbers.tobytes(), texts))
    described = [{"name": name, "type": TYPES[name]} for name in names]
    return frames.Frame({"length": len(records), "columns": described}, columns)


def scan(logged, ranks, has_superseded, frame_rows):
    """`logged` has the values by step and name. Each step takes one second."""
    rows = [
        {"metric": name, "role": "default", "step": step, "value": value}
        for name, step, value in sorted(
            (name, step, row[name]) for step, row in logged.items() for name in row
        )
    ]
    points = []
    for row in rows:
        points += [{**row, "time": STARTED_MS + 1000 * row["step"], "superseded": 0}] * ranks
        points += [{**row, "time": 1, "superseded": 1}] * has_superseded
        points += [{**row, "time": 2, "superseded": 0, "rejected": "unmatched"}] * has_superseded

    def answer(arguments):
        names = [one[len("--column=") :] for one in arguments if one.startswith("--column=")]
        records = rows if arguments[1] == "rows" else points
        return (frame_of(records[at : at + frame_rows], names) for at in range(0, len(records), frame_rows))

    metrics = [{"metric": name} for name in sorted({row["metric"] for row in rows})]
    run = StoredRun(None, SimpleNamespace(dir="run", status={"metrics": metrics}), {"startedAt": STARTED_MS})
    with mock.patch.object(frames, "_ask", answer):
        return history.rows_of(run, None)


def typed(rows):
    return [{name: (type(value), value) for name, value in row.items()} for row in rows]


class FramesTest(TestCase):
    def test_rows_are_as_logged(self):
        for seed in range(60):
            draw = random.Random(seed)
            shares = {name: draw.choice([1, 0.5, 0.2]) for name in "abc"}
            drawn = {
                step: {name: draw.choice(VALUES) for name in shares if draw.random() < shares[name]}
                for step in range(12)
            }
            logged = {step: row for step, row in drawn.items() if row}
            expected = [
                {"_step": step, **row, "_runtime": float(step), "_timestamp": step + STARTED_MS / 1000}
                for step, row in logged.items()
            ]
            with self.subTest(seed):
                found = scan(logged, draw.choice([1, 2]), draw.random() < 0.5, draw.choice([1, 5, 1000]))
                self.assertEqual(typed(found), typed(expected))
