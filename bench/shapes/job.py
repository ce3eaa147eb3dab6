"""Logs the steps of a job that draw.js describes, and prints how many points it logged.

usage: job.py JOB FIRST END. JOB is JSON, and the steps are range(FIRST, END).
"""

import json
import random
import sys
import time
from collections.abc import Callable
from fractions import Fraction
from importlib import import_module
from typing import Any

JOB: dict[str, Any] = json.loads(sys.argv[1])
WIDTH: int = JOB["width"]
NAMES = [f"acc/{at}" for at in range(max(200, 4 * WIDTH))]
FIXED = NAMES[:WIDTH]
TYPES: dict[str, Callable[[int], Any]] = {"float": float, "int": int, "bool": bool, "object": Fraction}
VARIETIES: dict[str, Callable[[random.Random, int], list[str]]] = {
    "fixed": lambda pick, step: FIXED,
    "classes": lambda pick, step: [NAMES[at] for at in sorted(pick.sample(range(10 * WIDTH // 3), WIDTH))],
    "shuffled": lambda pick, step: pick.sample(FIXED, WIDTH),
    "one missing": lambda pick, step: [*FIXED[: (at := pick.randrange(WIDTH))], *FIXED[at + 1 :]],
    "tasks": lambda pick, step: [*FIXED[1:], f"task/{pick.randrange(200)}"],
    "new name": lambda pick, step: [*FIXED[1:], f"sample/{step}"],
}


def nested(values: dict[str, Any]) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    for name, value in values.items():
        group, _, leaf = name.rpartition("/")
        (tree.setdefault(group, {}) if group else tree)[leaf] = value
    return tree


def main(first: int, end: int) -> None:
    run = import_module(JOB.get("tracker", "rankzero")).init()
    rank, points, seconds = getattr(run, "rank", 0), 0, 0.0
    pick = random.Random(f"{first} {0 if JOB['ranksAgree'] else rank}")
    choose, convert, calls = VARIETIES[JOB["variety"]], TYPES[JOB["type"]], JOB["calls"]
    if JOB["define"] is not None:
        run.define("loss", **JOB["define"])
    if first > 0 and JOB["stride"] > 0:
        run.resume(first * JOB["stride"])
    for step in range(first, end):
        names = ["loss", *choose(pick, step)]
        values = dict.fromkeys(names, convert(step % 1000 + rank))
        parts = [values] if calls == 1 else [{name: values[name] for name in names[at::calls]} for at in range(calls)]
        parts = [nested(part) if JOB["isNested"] else part for part in parts if part]
        number = step * JOB["stride"] if JOB["stride"] > 0 else None
        begun = time.perf_counter()
        for part in parts:
            run.log(part, step=number)
        seconds += time.perf_counter() - begun
        points += len(values)
    if JOB.get("tracker") == "wandb":
        run.finish()
    print(f"logged {points} points in {seconds} s\n", end="", flush=True)


main(int(sys.argv[2]), int(sys.argv[3]))
