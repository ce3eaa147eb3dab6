"""The training script of the fixtures. It runs on every release, and uses the features that it finds."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import rankzero

CHECKPOINT_STEP = 5

run = rankzero.init(config={"lr": 0.1, "model": {"depth": 3, "name": "größe"}})


def log(launch: int, steps: range) -> None:
    for step in steps:
        run.log({"loss": 100 * launch + step + run.rank, "train/tokens": 1 / (step + 3)}, step=step)


def save(launch: int, *aliases: str) -> None:
    if run.rank == 0 and hasattr(run, "artifact"):
        Path("weights.bin").write_text(f"weights {launch}")
        run.artifact("net", "weights.bin", step=launch, aliases=list(aliases), metadata={"launch": launch})


def first(state: str) -> None:
    run.define("train/tokens", reduce="sum")
    run.tags(["logged", "draft"])
    run.other("dataset", "digits")
    run.text(f"rank {run.rank} started")
    print("training", flush=True)
    for step, value in enumerate([float("nan"), float("inf"), 5e-324, 0.1 + run.rank]):
        run.log({"edge": value}, step=step, weight=1 + run.rank)
    log(1, range(CHECKPOINT_STEP + 1))
    if run.rank == 0:
        run.asset(b"an asset", name="notes.txt")
    if hasattr(run, "histogram"):
        run.histogram("weights", [0.5, 1.5, run.rank], step=1)
    save(1, "best")
    if hasattr(run, "state_dict"):
        Path(f"{state}-{run.rank}.json").write_text(json.dumps(run.state_dict()))
    log(1, range(CHECKPOINT_STEP + 1, 12))


def resume(state: str, launch: str, end: str) -> None:
    saved = Path(f"{state}-{run.rank}.json")
    if saved.exists():
        run.load_state_dict(json.loads(saved.read_text()))
    else:
        run.resume(step=CHECKPOINT_STEP)
    log(int(launch), range(CHECKPOINT_STEP + 1, int(end)))
    save(int(launch))


def wait_for(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.05)


def log_between_trainings() -> None:
    """Leaves a standby journal. Only the frameworks' integrations write one, so there is no public call."""
    if find_spec("rankzero._logger") and find_spec("rankzero._logger.standby"):
        from rankzero._logger.deferred_run import DeferredRun

        DeferredRun(run, None).log({"baseline": 0.25}, step=8)


def interrupted() -> None:
    """Leaves steps 0 to 2 in the ledger, 3 to 5 in the spool and 6 to 8 in the journal."""

    def status() -> dict[str, Any]:
        return json.loads(max(Path("runs").glob("*/status.json")).read_text())

    log(1, range(3))
    wait_for(lambda: status()["books"]["admitted"] == 6)
    pids = {process["role"]: process["pid"] for process in status()["processes"]}
    os.kill(pids["supervisor"], signal.SIGSTOP)
    os.kill(pids["aggregator"], signal.SIGSTOP)
    log(1, range(3, 6))
    os.kill(pids["agent"], signal.SIGTERM)
    wait_for(lambda: not Path(f"/proc/{pids['agent']}/exe").exists())
    log(1, range(6, 9))
    log_between_trainings()
    print("ready to be killed", flush=True)
    os.kill(os.getpid(), signal.SIGSTOP)


def stopped() -> None:
    log(1, range(3))
    assert not run.should_stop()
    subprocess.run(["node", "system/rankzero/dist/cli/main.js", "stop", "stopped"], check=True)
    wait_for(run.should_stop)


def outage() -> None:
    """Logs 12 steps in three parts, between which the recorder breaks the tracker's server."""
    log(1, range(4))
    wait_for(Path("confirmed").exists)
    log(1, range(4, 8))
    wait_for(Path("unconfirmed").exists)
    log(1, range(8, 12))


TASKS: dict[str, Callable[..., None]] = {
    "first": first,
    "resume": resume,
    "interrupted": interrupted,
    "stopped": stopped,
    "outage": outage,
    "evaluate": lambda: run.log({"score": 0.75}, step=3),
    "upload": lambda: save(4, "late"),
}
TASKS[sys.argv[1]](*sys.argv[2:])
run.end()
