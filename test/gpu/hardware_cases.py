"""What hardware.py runs, and what it expects. A case fails by an assertion."""

import json
import math
import os
import re
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from hardware_job import RANKZERO

ABORT = ("--on-hang", "abort")


class Case(NamedTuple):
    run: Callable
    gpus: int = 1
    """With 0, it also runs on a CPU."""
    computes: bool = False
    """It needs real values."""
    module: str = "torch"


def expect(found, expected):
    assert found == expected, f"expected {expected}, found {found}"


def doctor(jobs):
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    job = jobs.command([*RANKZERO, "doctor", "--gpu", "--json"], PATH=path)
    code = job.wait()
    expect([each for each in json.loads(job.output())["checks"] if each["result"] != "passed"], [])
    expect(code, 0)


def differential(jobs):
    both = [jobs.start("differential.py", jobs.machine.device, flags=flags) for flags in (None, ())]
    for job in both:
        job.expect_success()
    without, own = [job.file("outcomes.json") for job in both]
    expect([name for name, outcome in without.items() if any(outcome["exits"])], ["exit_status"])
    expect([name for name in without if own[name] != without[name]], [])


def computed(name, jobs, flags=()):
    without, job = [
        jobs.start("computed.py", name, jobs.machine.device, flags=each) for each in (None, flags)
    ]
    without.expect_success()
    job.expect_success()
    truth, points = job.file("truth.json"), job.points()
    assert truth == without.file("truth.json"), "the training differs from that without rankzero"
    stored = {(each["metric"], each["step"]): each["value"] for each in points}
    expect([each for each in truth["points"] if stored.get(tuple(each[:2])) != each[2]][:3], [])
    expect(job.findings(), [])
    return job


def gpu_memory(jobs):
    job = computed("gpu_memory", jobs, ("--system-metrics", "1s"))
    points = job.points("--metric", "sys/*", "--metric", "torch/*")
    for pattern, least in [(r"sys/gpu/\d+/memory", 2**31), ("torch/gpu_memory_gb", 2)]:
        values = [each["value"] for each in points if re.fullmatch(pattern, each["metric"])]
        assert max(values, default=0) >= least, f"{pattern} has the values {values}"


def rule(jobs, name, ranks=1, **expected):
    """The simulator's counters are NaN on hardware, where a broken capture raises instead."""
    job = jobs.start("rules.py", name, ranks=ranks)
    job.expect_success()
    result = job.file(f"result-{ranks - 1}.json")
    known = [key for key in expected if not math.isnan(result[key])]
    expect({key: result[key] for key in known}, {key: expected[key] for key in known})
    return job


def queries(jobs):
    idle, capturing, external = rule(jobs, "queries", 2).file("result-1.json")["states"]
    expect([idle, capturing != "idle", external], ["idle", True, "queued"])


def log_during_a_capture(jobs):
    job = rule(jobs, "log_during_a_capture", capture_violations=0)
    assert "Log it after graph.replay()" in job.output(), "there is no warning"
    points = sorted((each["metric"], each["step"]) for each in job.points() if "/" not in each["metric"])
    expect(points, [("host", 1), ("loss", 0), ("loss", 2)])


def many_values(jobs):
    books = rule(jobs, "many_values", waits=0, idle=False).status()["books"]
    expect([books["admitted"], books["lost"]], [10_116 * (1 + jobs.machine.computes), 0])


def weighted(jobs):
    points = rule(jobs, "weighted", 2, synchronizations=0, idle=False).points()
    for metric in ["loss", *["by_integer"] * jobs.machine.computes]:
        own = [each for each in points if (each["metric"], each["step"]) == (metric, 1)]
        expect(sorted((each["value"], each["weight"]) for each in own), [(0.5, 300), (0.5, 301)])


def compression(jobs):
    fast, slow = [each["meanMs"] for each in rule(jobs, "compression", 2).status()["phases"][0]["ranks"]]
    assert min(fast["wait"] - slow["wait"], slow["compute"] - fast["compute"]) > 100, f"{fast} and {slow}"


def another_gpu(jobs):
    points = rule(jobs, "another_gpu").points()
    assert any(each["metric"] == "torch/gpu_memory_gb" and each["value"] > 1 for each in points)


def diverged(jobs):
    job = jobs.start("rules.py", "diverged", ranks=2, flags=("--on-nan", "abort"))
    job.wait()
    assert "aborted because its weights stayed NaN" in job.output(), "the job was not aborted"


def pause(name, seconds, jobs):
    job = jobs.start("incidents.py", name, ranks=2, flags=ABORT, FAULTY=1, LONG_S=seconds)
    job.expect_success()
    expect(job.findings(), [])


def hang(name, ranks, faulty, pattern, jobs):
    finding = jobs.start("incidents.py", name, ranks=ranks, FAULTY=faulty).await_finding("hang")
    assert finding["ranks"] == [faulty] and re.search(pattern, finding["message"]), finding["message"]


def crash(name, jobs):
    job = jobs.start("incidents.py", name, ranks=2, torchrun=name == "device_error", FAULTY=1)
    job.wait()
    expect([(each["kind"], each["ranks"], each["step"]) for each in job.findings()], [("crash", [1], 10)])


def timeout(jobs):
    job = jobs.start("incidents.py", "timeout", ranks=2, FAULTY=1)
    job.wait()
    expect([0 in each["ranks"] for each in job.findings()], [False])


CASES = {
    "doctor": Case(doctor, computes=True),
    "differential": Case(differential, gpus=0),
    **{
        name: Case(partial(computed, name), gpus=0, computes=True)
        for name in ("inductor", "graph_trees", "mixed_precision")
    },
    "jax_arrays": Case(partial(computed, "jax_arrays"), gpus=0, computes=True, module="jax"),
    "side_stream": Case(partial(computed, "side_stream"), computes=True),
    "gpu_memory": Case(gpu_memory, computes=True),
    **{run.__name__: Case(run) for run in (queries, log_during_a_capture, many_values, weighted, diverged)},
    "capture_during_a_request": Case(
        lambda jobs: rule(jobs, "capture_during_a_request", capture_violations=0)
    ),
    "compression": Case(compression, gpus=2),
    "another_gpu": Case(another_gpu, gpus=2),
    "busy_before_collective": Case(partial(pause, "busy_before_collective", 135)),
    **{name: Case(partial(pause, name, 35)) for name in ("busy_gpu", "busy_side_stream", "slow_async_save")},
    "early_barrier": Case(partial(hang, "early_barrier", 3, 1, "calls (barrier|all_reduce of size 1) in")),
    "other_size": Case(partial(hang, "other_size", 3, 1, "calls all_reduce (of size 8 )?in other_size")),
    "missing_send": Case(partial(hang, "missing_send", 2, 0, "rank 1 waits in recv")),
    "stuck_worker": Case(partial(hang, "stuck_worker", 2, 1, "stuck in read_shard .* DataLoader worker")),
    **{name: Case(partial(crash, name)) for name in ("device_error", "out_of_memory")},
    "timeout": Case(timeout),
}
