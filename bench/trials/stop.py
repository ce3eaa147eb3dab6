"""usage: stop.py loop|cost   The worker of stop.js."""

import json
import sys
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

import rankzero

STEP_S = 0.01
CALLS = 500


def loop(run: rankzero.Run) -> None:
    while not run.should_stop():
        run.log({"loss": 1.0})
        Path("training").touch()
        time.sleep(STEP_S)
    Path("stopped").write_text(str(1000 * time.time()))


def median_micros(calls: dict[str, Callable[[], object]]) -> dict[str, float]:
    times: dict[str, list[float]] = {name: [] for name in calls}
    for _ in range(CALLS):
        for name, call in calls.items():
            start = time.perf_counter()
            call()
            times[name].append(time.perf_counter() - start)
    return {name: 1e6 * median(each) for name, each in times.items()}


def cost(run: rankzero.Run) -> None:
    if run.world_size == 1:
        result = median_micros({"one process": run.should_stop})
    else:
        import torch
        import torch.distributed as dist

        dist.init_process_group("gloo")
        flag = torch.zeros(1, dtype=torch.int32)
        result = median_micros({"two ranks": run.should_stop, "all_reduce": lambda: dist.all_reduce(flag)})
        dist.destroy_process_group()
    if run.rank == 0:
        print(json.dumps(result))


{"loop": loop, "cost": cost}[sys.argv[1]](rankzero.init())
