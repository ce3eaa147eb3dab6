"""Time per training step on a GPU: rankzero beside no logging, .item() and wandb. See ../README.md."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

LOGGERS = ["nothing", "item", "wandb", "rankzero"]
RANKZERO = [sys.executable, "-m", "rankzero"]
STEPS = Path(__file__).absolute().with_name("steps.py")


def measure(logger: str, arguments: argparse.Namespace) -> Any:
    """Each logger gets a process, since the hooks of rankzero cannot be removed."""
    preload = ["env", f"LD_PRELOAD={arguments.simulator}"] if arguments.simulator else []
    command = [*preload, sys.executable, str(STEPS), logger, arguments.device, arguments.size]
    if logger == "rankzero":
        command = [*RANKZERO, "run", "--", *command]
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "config.json")
        config.write_text("{}")
        env = {name: value for name, value in os.environ.items() if not name.startswith("RANKZERO_")}
        env["RANKZERO_CONFIG"] = str(config)

        def run(words: list[str]) -> str:
            done = subprocess.run(words, cwd=folder, env=env, capture_output=True, text=True)
            if done.returncode != 0:
                sys.exit(f"The job with {logger} failed:\n{done.stderr}")
            return done.stdout

        run(command)
        result = json.loads(Path(folder, "result.json").read_text())
        if logger == "rankzero":
            points = [json.loads(line) for line in run([*RANKZERO, "export", "--points"]).splitlines()]
            stored = sum("/" not in point["metric"] for point in points)
            if stored != 3 * result["steps"]:
                sys.exit(f"rankzero stored {stored} of {3 * result['steps']} points, so its time is invalid.")
    return result


def report(results: dict[str, list[Any]]) -> None:
    first = results["nothing"][0]
    print(f"{first['machine']}\n{'step':12}{'logger':10}{'ms':>9}{'range':>20}{'added ms':>10}{'ratio':>8}")
    for step in first["ms"]:
        base = statistics.median(each["ms"][step] for each in results["nothing"])
        for logger, rounds in results.items():
            times = sorted(each["ms"][step] for each in rounds)
            ms, span = statistics.median(times), f"{times[0]:.3f} to {times[-1]:.3f}"
            print(f"{step:12}{logger:10}{ms:9.3f}{span:>20}{ms - base:10.3f}{ms / base:8.3f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--without", choices=LOGGERS[1:], action="append", default=[], help="omit a logger")
    parser.add_argument("--device", choices=["cuda", "cpu"], default="cuda")
    parser.add_argument(
        "--size", choices=["full", "tiny"], default="full", help="tiny only checks the benchmark"
    )
    parser.add_argument("--simulator", metavar="LIBRARY", help="run on the simulator of test/gpu")
    arguments = parser.parse_args()
    loggers = [each for each in LOGGERS if each not in arguments.without]
    results: dict[str, list[Any]] = {logger: [] for logger in loggers}
    for turn in range(arguments.rounds):
        for at in range(len(loggers)):
            logger = loggers[(turn + at) % len(loggers)]
            results[logger].append(measure(logger, arguments))
            print(f"round {turn + 1}, {logger}: {results[logger][-1]['ms']}", file=sys.stderr)
    report(results)


main()
