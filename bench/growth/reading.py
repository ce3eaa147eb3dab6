"""Prints the time of reading through `wandb.Api()` as a multiple of rankzero's own reader."""

import sys
from collections.abc import Callable
from time import perf_counter
from typing import Any

import rankzero
import rankzero.wandb as wandb

ROUNDS = 5


def seconds(read: Callable[[], Any]) -> float:
    start = perf_counter()
    assert len(read()) >= int(sys.argv[2])
    return perf_counter() - start


def ratio(drop_in: Callable[[], Any], own: Callable[[], Any]) -> float:
    """Other load only adds time, so the least of the rounds counts."""
    rounds = [(seconds(drop_in), seconds(own)) for _ in range(ROUNDS)]
    return min(first for first, _ in rounds) / min(second for _, second in rounds)


if sys.argv[1] == "runs":
    print(
        ratio(
            lambda: [(run.config, run.summary) for run in wandb.Api().runs("bench")],
            lambda: [(run.params, run.summary) for run in rankzero.runs()],
        )
    )
else:
    print(ratio(wandb.Api().runs("bench")[0].scan_history, rankzero.read().rows))
