"""Writes down what a process logs, so that a test can compute the expected rows without rankzero."""

import json
import os
import pathlib
import time
from typing import Any

FOLDER = pathlib.Path(os.environ["T_WITNESS"])


def log(run: Any, role: str, step: int, values: "dict[str, float]", launch: int = 0) -> None:
    run.log(values, step=step)
    with open(FOLDER / f"{os.getpid()}.jsonl", "a") as file:
        for metric, value in values.items():
            point = {"role": role, "launch": launch, "metric": metric, "step": step, "value": value}
            file.write(json.dumps(point) + "\n")


def wait_for(name: str) -> None:
    """Blocks until the test creates this file."""
    while not (FOLDER / name).exists():
        time.sleep(0.05)
