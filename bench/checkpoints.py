"""A trainer that saves checkpoints, most of whose files stay the same, and logs each with one peer.

In: a plan of job.js as JSON in argv[1], with `steps` (checkpoints), `files` (in each), `tensorBytes`
and `changing` (files that differ from the checkpoint before).
Out: rank-0.json in the scratch directory. For each checkpoint it has the ms from the start of the call until
it returns (`call`), until the trainer may delete its files (`safe`), and until the copy is on disk
(`flushed`). A peer keeps all that it stores below the plan's `dir`, where tree.py counts the bytes.
"""
import functools
import json
import os
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

CHECKPOINT = "checkpoint"
WAIT_S = 60

# How to log a checkpoint, wait until it is stored (None: the call has stored it), and end.
Peer = tuple[Callable[[int], Any], Callable[[Any], None] | None, Callable[[], Any]]


def begin_rankzero(_store: str, policy: str) -> Peer:
    import rankzero

    run = rankzero.init(project="bench")

    def wait(version: Any) -> None:
        if version.wait(WAIT_S) is None:
            sys.exit(f"bench: the checkpoint is not a version after {WAIT_S} s")

    return lambda step: run.artifact("net", CHECKPOINT, step=step, policy=policy), wait, run.end


def begin_wandb(store: str) -> Peer:
    os.environ.update(WANDB_DATA_DIR=store, WANDB_CACHE_DIR=store, WANDB_ERROR_REPORTING="false")
    import wandb

    run = wandb.init(project="bench", dir=store, mode="offline")

    def log(_step: int) -> None:
        artifact = wandb.Artifact("net", type="model")
        artifact.add_dir(CHECKPOINT)
        run.log_artifact(artifact)

    return log, None, run.finish


def begin_dvc(store: str) -> Peer:
    os.environ.update(DVC_NO_ANALYTICS="1", DVC_SITE_CACHE_DIR=os.path.join(store, "site"))
    from dvc.repo import Repo
    from dvclive import Live

    subprocess.run(["git", "init", "--quiet"], check=True)
    with Repo.init() as repo, repo.config.edit() as config:
        config["core"].update(analytics=False, check_update=False)
        config["cache"]["dir"] = os.path.join(store, "cache")
    author = ["-c", "user.name=bench", "-c", "user.email=bench@example.com"]
    subprocess.run(["git", *author, "commit", "--quiet", "--all", "--message", "Set up DVC"], check=True)
    live = Live(save_dvc_exp=False)
    return lambda _step: live.log_artifact(CHECKPOINT, type="model", name="net"), None, live.end


PEERS: dict[str, Callable[[str], Peer]] = {
    "rankzero": functools.partial(begin_rankzero, policy="mutable"),
    "rankzero_immutable": functools.partial(begin_rankzero, policy="immutable"),
    "wandb": begin_wandb, "dvc": begin_dvc,
}


def flush(folder: str) -> int:
    """Puts all files below the folder on disk, and returns how many bytes they have."""
    total = 0
    for base, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(base, name)
            try:
                if os.path.isfile(path):
                    with open(path, "rb") as file:
                        os.fsync(file.fileno())
                        total += os.fstat(file.fileno()).st_size
            except FileNotFoundError:
                continue  # The peer has renamed a temporary file meanwhile.
    return total


@functools.cache
def tensor_bytes(seed: str, size: int) -> bytes:
    return random.Random(seed).randbytes(size)


def save(plan: dict[str, Any], step: int) -> None:
    """Writes every file again, as a trainer does, so that no peer knows an unchanged one by its time."""
    shutil.rmtree(CHECKPOINT, ignore_errors=True)
    os.mkdir(CHECKPOINT)
    for tensor in range(plan["files"]):
        seed = f"{tensor} {step if tensor < plan['changing'] else 0}"
        with open(os.path.join(CHECKPOINT, f"tensor-{tensor}.bin"), "wb") as file:
            file.write(tensor_bytes(seed, plan["tensorBytes"]))
    flush(CHECKPOINT)


def main(plan: dict[str, Any]) -> None:
    project = os.path.join(plan["scratch"], "project")
    os.mkdir(project)
    os.chdir(project)
    log, wait, end = PEERS[plan["peer"]](plan["dir"])
    time.sleep(plan["settleMs"] / 1000)
    times: dict[str, list[float]] = {"call": [], "safe": [], "flushed": []}
    for step in range(plan["steps"]):
        save(plan, step)
        begun = time.perf_counter()
        version = log(step)
        returned = time.perf_counter()
        if wait is not None:
            wait(version)
        # Only without a snapshot must the trainer keep its files until they are stored.
        safe = time.perf_counter() if plan["peer"] == "rankzero_immutable" else returned
        stored = flush(plan["dir"])
        for name, at in ("call", returned), ("safe", safe), ("flushed", time.perf_counter()):
            times[name].append((at - begun) * 1000)
        # DVCLive only warns when it cannot store a file, which would look like a fast call.
        distinct = (plan["files"] + step * plan["changing"]) * plan["tensorBytes"]
        if stored < distinct:
            sys.exit(f"bench: {plan['peer']} has stored {stored} of {distinct} bytes at checkpoint {step}")
    end()
    with open(os.path.join(plan["scratch"], "rank-0.json"), "w") as file:
        json.dump(times, file)


main(json.loads(sys.argv[1]))
