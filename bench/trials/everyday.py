"""The programs of everyday.js: everyday.py FUNCTION [ARGUMENT...]. Prints the function's result as JSON."""

import ctypes
import json
import sys
import time
from collections.abc import Callable
from glob import glob
from importlib import import_module
from statistics import median
from typing import Any

ROUNDS = 15


def cpu_micros(calls: dict[str, Callable[[], Any]], repeats: int) -> dict[str, float]:
    """The calling thread's CPU time for each call. They take turns, so that they share the noise."""

    def timed(call: Callable[[], Any]) -> float:
        start = time.thread_time()
        for _ in range(repeats):
            call()
        return (time.thread_time() - start) * 1e6 / repeats

    rounds = [{name: timed(call) for name, call in calls.items()} for _ in range(ROUNDS)]
    return {name: median(each[name] for each in rounds) for name in calls}


def scalars(library: str) -> dict[str, float]:
    make = getattr(import_module(library), "tensor" if library == "torch" else "float32")
    run, values = import_module("rankzero").init(), {"m%d" % i: make(i / 7) for i in range(10)}
    calls = {
        "rankzero": lambda: run.log(values),
        "baseline": lambda: run.log({name: value.item() for name, value in values.items()}),
    }
    return cpu_micros(calls, 1000)


def cuda(count: str) -> dict[str, float]:
    torch, run = import_module("torch"), import_module("rankzero").init()
    values = {"m%d" % i: torch.ones((), device="cuda") for i in range(int(count))}
    counter, pinned = ctypes.CDLL("libcuda.so.1").cudasim_count, torch.empty(len(values), pin_memory=True)
    calls: dict[str, Callable[[], Any]] = {
        "rankzero": lambda: run.log(values),
        "baseline": lambda: pinned.copy_(torch.stack(list(values.values())), non_blocking=True),
    }
    result = cpu_micros(calls, 20)
    for name, call in calls.items():
        before = counter(b"kernels") + counter(b"copies")
        call()
        result[name + "Launches"] = counter(b"kernels") + counter(b"copies") - before
    return result


def trials(directory: str, count: str) -> None:
    for trial in range(int(count)):
        with import_module("rankzero").init(dir=directory, config={"trial": trial}) as run:
            for step in range(100):
                run.log({"m%d" % i: step / 7 for i in range(10)}, step=step)


def loop(directory: str, metric: str) -> int:
    runs = import_module("rankzero").runs(directory)
    return sum(len(run.rows(metric).to_pandas().assign(**run.params)) for run in runs)


def together(directory: str, metric: str) -> int:
    return len(import_module("rankzero").runs(directory).rows(metric).to_pandas())


def pyarrow(directory: str, metric: str) -> int:
    files = glob(directory + "/*/rows/*.parquet")
    table = import_module("pyarrow.parquet").read_table(files, filters=[("metric", "==", metric)])
    return len(table.to_pandas())


print(json.dumps({"result": globals()[sys.argv[1]](*sys.argv[2:])}))
