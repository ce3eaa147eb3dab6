"""A generated script for three ranks. One process runs it with the values that they would reduce.

Usage: one_process.py API PROJECT SEED LAUNCH. All values are such that sums and means are exact.
"""

import os
import random
import sys

import rankzero

API, PROJECT, SEED, LAUNCH = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
RANK, IS_ALONE = int(os.environ["RANKZERO_RANK"]), os.environ["RANKZERO_WORLD_SIZE"] == "1"
REDUCE = {"mean": lambda values: sum(values) / 3, "sum": sum, "min": min, "max": max}
chance = random.Random(SEED)
REDUCTIONS = {name: chance.choice(sorted(REDUCE)) for name in ("score", "test", "val")}
REDUCTIONS.update(tokens="sum", loss="mean", acc="mean")


def draw(name):
    values = [3 * chance.randrange(1, 1000) for _ in range(3)]
    return REDUCE[REDUCTIONS[name]](values) if IS_ALONE else values[RANK]


# The second launch goes on, the third repeats some of its steps, and the fourth only tests.
first = [0, 8, 9 + chance.randrange(5), 0][LAUNCH]
definer = chance.randrange(3)
chance.seed(SEED * 10 + LAUNCH)
if API == "wandb":
    from rankzero import wandb

    again = {"resume_from": "k?_step=%d" % (first - 1)} if LAUNCH == 2 else {"id": "k", "resume": "allow"}
    tracker = wandb.init(project=PROJECT, **again)
    tracker.define_metric("acc", summary="max,mean,first")
    tracker.define_metric("sco*", summary="min,last")
    run = rankzero.run
else:
    tracker = run = rankzero.init(project=PROJECT, key="k", resume="allow")
    run.define("acc", best="max")
    if LAUNCH == 2:
        run.resume(first)
if IS_ALONE or definer == RANK:
    run.define("tokens", rate=True)
    for name in ("score", "test", "val"):
        run.define(name, reduce=REDUCTIONS[name])

if LAUNCH < 3:
    tracker.summary["best step"] = -1
for step in range(first, first + [8, 8, 2, 0][LAUNCH]):
    for _ in range(2):
        tracker.log({"tokens": draw("tokens")}, step=step)
    tracker.log({name: draw(name) for name in ("loss", "score")}, step=step)
    if step % 2:
        tracker.log({"acc": draw("acc")}, step=step)
        tracker.summary["val"] = draw("val")
        if RANK == 0:
            tracker.summary["best step"] = step
if LAUNCH == 3:
    tracker.summary.update({"test": draw("test"), "details": {"loss": draw("loss"), "split": "test"}})
tracker.finish() if API == "wandb" else run.end()
