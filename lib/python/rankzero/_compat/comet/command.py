"""The `comet` command under `--take comet`."""

import os
import subprocess
import sys
from argparse import ArgumentParser
from collections.abc import Sequence
from pathlib import Path

from .names import CometException
from .optimizer import Optimizer


def main(raw_args: Sequence[str] | None = None) -> int:
    """Returns the exit status."""
    words = list(sys.argv[1:] if raw_args is None else raw_args)
    if words[:1] != ["optimize"]:
        sys.exit("rankzero: --take comet supports only comet optimize. Run other commands without it.")
    try:
        return _optimize(words[1:])
    except (CometException, OSError) as error:
        sys.exit("rankzero: comet optimize failed: %s" % error)


def _optimize(words: list[str]) -> int:
    parser = ArgumentParser(prog="comet optimize", description="Run a search in this runs directory.")
    parser.add_argument("-j", "--parallel", type=int, default=1, help="start this many workers")
    parser.add_argument("-t", "--trials", type=int, help="run each combination this many times")
    parser.add_argument("-e", "--executable", default=sys.executable, help="run the script with this program")
    parser.add_argument("-d", "--dump", help="write the configuration to this file")
    parser.add_argument("script", help="the worker; omit it to create the search and print its ID")
    parser.add_argument("search", nargs="?", help="a configuration file, or the ID of a search")
    end = words.index("--") if "--" in words else len(words)
    options, unknown = parser.parse_known_intermixed_args(words[:end])
    if options.parallel < 1:
        parser.error("--parallel must be at least 1")
    optimizer = Optimizer(options.search or options.script, options.trials)
    if options.dump:
        Path(options.dump).write_text(str(optimizer.status()), encoding="utf-8")
    if options.search is None:
        sys.stdout.write(optimizer.id + "\n")
        return 0
    trials = [] if options.trials is None else ["--trials", str(options.trials)]
    command = [options.executable, options.script, *unknown, *words[end + 1 :], options.search, *trials]
    return _run_workers(command, optimizer.id, options.parallel)


def _run_workers(command: list[str], search: str, count: int) -> int:
    env = {**os.environ, "COMET_OPTIMIZER_ID": search, "COMET_OPTIMIZER_PROCESS_JOBS": str(count)}
    workers = [
        subprocess.Popen(command, env={**env, "COMET_OPTIMIZER_PROCESS_ID": str(nth)}) for nth in range(count)
    ]
    try:
        statuses = [worker.wait() for worker in workers]
    except KeyboardInterrupt:
        # The workers are in this process group, so they were interrupted too and may be saving.
        for worker in workers:
            worker.wait()
        return 130
    return int(any(statuses))
