"""Runs the GPU tests on real hardware, with the rankzero and the PyTorch of this Python. See README.md."""

import argparse
import importlib.util
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from hardware_cases import CASES
from hardware_job import Jobs

INVENTORY = """
import rankzero, torch
count = torch.cuda.device_count() if torch.cuda.is_available() else 0
name = torch.cuda.get_device_name() if count else "GPU"
print(f"{count} x {name}, PyTorch {torch.__version__}, rankzero {rankzero.__version__}")
"""


class Machine(NamedTuple):
    device: str
    gpus: int
    computes: bool
    prefix: list[str]
    """Precedes the Python of each job."""


def find_machine(arguments):
    prefix = ["env", f"LD_PRELOAD={arguments.simulator}"] if arguments.simulator else []
    done = subprocess.run([*prefix, sys.executable, "-c", INVENTORY], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("No test has run. Install PyTorch and the rankzero wheel in this Python.")
    print(done.stdout, end="", flush=True)
    gpus = 0 if arguments.cpu else int(done.stdout.split()[0])
    if gpus == 0 and not arguments.cpu:
        sys.exit("PyTorch finds no GPU, so no test has run. Check the driver and the build of PyTorch.")
    return Machine("cuda" if gpus else "cpu", gpus, not arguments.simulator, prefix)


def lack_of(case, machine):
    if case.gpus > machine.gpus:
        return "a GPU" if case.gpus == 1 else f"{case.gpus} GPUs"
    if case.computes and not machine.computes:
        return "computed values"
    return None if importlib.util.find_spec(case.module) else case.module


def run_case(name, machine, root):
    begun, jobs = time.monotonic(), Jobs(root / name, machine)
    lack = lack_of(CASES[name], machine)
    result, detail = ("not run", f"it needs {lack}") if lack else ("passed", "")
    try:
        if not lack:
            CASES[name].run(jobs)
    except Exception as error:
        result, detail = "failed", f"{type(error).__name__}: {error}"
    finally:
        jobs.close()
    print(f"{result:8} {name} ({time.monotonic() - begun:.0f} s) {detail}".rstrip(), flush=True)
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE", help=f"default: {', '.join(CASES)}")
    parser.add_argument("-j", "--jobs", type=int, default=1, help="cases at a time")
    parser.add_argument("--dir", type=Path, help="a new directory for the output and the runs of the jobs")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--cpu", action="store_true", help="run only the cases that need no GPU")
    instead.add_argument("--simulator", metavar="LIBRARY", help="run the cases that need no computed values")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(CASES):
        parser.error(f"unknown cases: {', '.join(sorted(unknown))}")
    machine = find_machine(arguments)
    root = (arguments.dir or Path(tempfile.mkdtemp(prefix="rankzero-gpu-"))).absolute()
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(lambda name: run_case(name, machine, root), arguments.names or CASES))
    print(f"The jobs' files are in {root}")
    print(", ".join(f"{results.count(each)} {each}" for each in ("passed", "failed", "not run")))
    sys.exit("failed" in results or "passed" not in results)


main()
