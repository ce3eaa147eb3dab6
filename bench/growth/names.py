"""Logs per-layer statistics under many names, and prints the median CPU time of a call.

usage: names.py rankzero|wandb NAMES LOSSES [PAUSE_S]
LOSSES is a JSON file with the loss of each rank at each step. It is logged last, and under `probe` in the
middle. The other values are float32 noise.
"""

import array
import json
import os
import random
import statistics
import sys
import time
from importlib import import_module
from typing import Any

STATISTICS = ("grad_norm", "weight_norm", "update_ratio", "activation_rms", "token_share")
EXPERTS = 128
NOISE_PERIOD = 100_003


def name_of(index: int) -> str:
    module, statistic = divmod(index, len(STATISTICS))
    layer, expert = divmod(module, EXPERTS)
    return f"{STATISTICS[statistic]}/layers.{layer}.mlp.experts.{expert}"


def main(tracker: str, count: int, losses_path: str, pause: float) -> None:
    rank = int(os.environ.get("RANK", 0))
    with open(losses_path) as file:
        losses = json.load(file)[rank]
    names = [name_of(index) for index in range(count - 1)]
    names[count // 2] = "probe"
    generator = random.Random(rank)
    noise = array.array("f", (generator.random() for _ in range(NOISE_PERIOD + count))).tolist()
    module: Any = import_module(tracker)
    run = module.init(project="bench")
    seconds = []
    for step, loss in enumerate(losses):
        offset = 613 * step % NOISE_PERIOD
        values = dict(zip(names, noise[offset : offset + count]), probe=loss, loss=loss)
        before = time.thread_time()
        run.log(values, step=step)
        seconds.append(time.thread_time() - before)
        time.sleep(pause)
    print(f"log_ms {1000 * statistics.median(seconds)}", flush=True)
    if tracker == "wandb":
        run.finish()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3], float(sys.argv[4]) if len(sys.argv) > 4 else 0)
