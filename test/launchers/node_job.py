"""One rank of a job on two nodes. It logs `loss`, 100 × rank + step, at four steps."""

import argparse
import os
import sys
import time
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("name")
parser.add_argument("--naming", default="all", choices=("flags", "all", "rank-0", "take"))
parser.add_argument("--first", type=int, default=0, help="the first step")
parser.add_argument("--late", type=int, help="the rank that calls init() last")
parser.add_argument("--after", help="a file that the late rank also waits for")
parser.add_argument("--fails", type=int, help="the rank that fails at its first attempt")
parser.add_argument("--pause", help="a file to wait for after two steps")
parser.add_argument("--key", help="a key to resume")
parser.add_argument("--resume", action="store_true", help="marks a retry")
parser.add_argument("--then", help="the name of a second run")
args = parser.parse_args()


def variable(*names):
    return next((int(os.environ[name]) for name in names if name in os.environ), 0)


def wait_for(condition):
    while not condition():
        time.sleep(0.05)


rank = variable("RANK", "HOROVOD_RANK", "OMPI_COMM_WORLD_RANK", "SLURM_PROCID")
world = variable("WORLD_SIZE", "HOROVOD_SIZE", "OMPI_COMM_WORLD_SIZE", "SLURM_STEP_NUM_TASKS") or 1
attempt = len(list(Path().glob(f"arrived-{args.name}-*-{rank}")))


def arrived():
    return len(list(Path().glob(f"arrived-{args.name}-{attempt}-*")))


def train(run):
    for step in range(args.first, args.first + 4):
        run.log({"loss": 100 * rank + step}, step=step)
        wait_for(lambda step=step: step != args.first + 1 or not args.pause or os.path.exists(args.pause))


tracker = __import__("wandb" if args.naming == "take" else "rankzero")
is_silent = args.naming == "flags" or (args.naming == "rank-0" and rank > 0)
options = {} if is_silent else {"project": "p", "name": args.name, "config": {"model": args.name}}
wait_for(lambda: rank != args.late or arrived() == world - 1)
wait_for(lambda: rank != args.late or not args.after or os.path.exists(args.after))
run = tracker.init(**options, **({"key": args.key, "resume": "allow"} if args.key else {}))
print("resumed:", run.resumed, flush=True)
Path(f"arrived-{args.name}-{attempt}-{rank}").touch()
wait_for(lambda: arrived() == world)
train(run)
if args.then:
    run.end()
    train(tracker.init(project="p", name=args.then))
sys.exit(rank == args.fails and attempt == 0)
