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
from itertools import batched
from typing import Any

JOB: dict[str, Any] = json.loads(sys.argv[1])
WIDTH: int = JOB["width"]
TIMED_POINTS = 1000
"""Calls are prepared and timed together, since reading the clock costs as much as one."""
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


def calls_of(step: int, rank: int, pick: random.Random) -> list[tuple[dict[str, Any], int | None, int]]:
    """The values, the step and the number of points of each call."""
    names, value = ["loss", *VARIETIES[JOB["variety"]](pick, step)], TYPES[JOB["type"]](step % 1000 + rank)
    parts = [dict.fromkeys(names[at :: JOB["calls"]], value) for at in range(min(JOB["calls"], len(names)))]
    number = step * JOB["stride"] if JOB["stride"] > 0 else None
    return [(nested(part) if JOB["isNested"] else part, number, len(part)) for part in parts]


def main(first: int, end: int) -> None:
    run = import_module(JOB.get("tracker", "rankzero")).init()
    rank, points, seconds = getattr(run, "rank", 0), 0, 0.0
    pick = random.Random(f"{first} {0 if JOB['ranksAgree'] else rank}")
    if JOB["define"] is not None:
        run.define("loss", **JOB["define"])
    if first > 0 and JOB["stride"] > 0:
        run.resume(first * JOB["stride"])
    for steps in batched(range(first, end), max(1, TIMED_POINTS // (WIDTH + 1))):
        calls = [call for step in steps for call in calls_of(step, rank, pick)]
        begun = time.thread_time()
        for values, number, _ in calls:
            run.log(values, step=number)
        seconds += time.thread_time() - begun
        points += sum(count for _, _, count in calls)
    if JOB.get("tracker") == "wandb":
        run.finish()
    print(f"logged {points} points in {seconds} s\n", end="", flush=True)


main(int(sys.argv[2]), int(sys.argv[3]))
