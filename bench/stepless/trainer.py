"""Prints the time of a call without a step on rank 1, in its fastest burst. The argument is own or wandb."""

import os
import sys
import time

import rankzero
from rankzero import wandb

BURSTS, CALLS = 50, 1000
PAUSE_S = 0.01
"""Lets the agent drain the ring."""


def main() -> None:
    run = wandb.init() if sys.argv[1] == "wandb" else rankzero.init()
    log, values = run.log, {"loss": 0.5, "accuracy": 0.25}
    times = []
    for _ in range(BURSTS):
        start = time.perf_counter_ns()
        for _ in range(CALLS):
            log(values)
        times.append(time.perf_counter_ns() - start)
        time.sleep(PAUSE_S)
    if os.environ["RANK"] == "1":
        print("nanoseconds: %d" % (min(times) / CALLS))


main()
