"""usage: rules.py NAME   Runs the function NAME, and writes what it returns to `result-<rank>.json`."""

import ctypes
import json
import os
import statistics
import sys
import threading
import time
from pathlib import Path

import rankzero
import simulated as sim
import torch
import torch.distributed as dist
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook


def train(model, steps, after_step=lambda step, loss: None):
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for step, batch in sim.batches(steps):
        after_step(step, sim.train_step(model, optimizer, batch))
    torch.cuda.synchronize()


def answer_a_request():
    """Asks as the agent does, while the main thread is blocked at one line."""
    directory = Path(os.environ["RANKZERO_PROBE"].split("|")[2])
    answer, answers, is_done = directory / "stack.json", [], threading.Lock()

    def ask():
        time.sleep(0.2)
        (directory / "requests").write_text("s")
        while not answer.exists():
            time.sleep(0.05)
        answers.append(json.loads(answer.read_text()))
        answer.unlink()
        is_done.release()

    is_done.acquire()
    threading.Thread(target=ask).start()
    is_done.acquire()
    return answers[0]


def queries(device):
    """What the probe's thread asks of CUDA, with a plain stream, a foreign capture and an external stream."""
    train(torch.nn.parallel.DistributedDataParallel(sim.model(1).to(device)), 5)
    time.sleep(1)  # The watchdog of PyTorch 2.5 makes such calls until it has retired the last collective.
    before = sim.count("strict_calls_of_other_threads")
    states = [answer_a_request()["device"]["state"]]
    strict = sim.count("strict_calls_of_other_threads") - before

    runtime, handle = ctypes.CDLL(None), ctypes.c_void_p()
    with torch.cuda.stream(torch.cuda.Stream()):
        stream = ctypes.c_void_p(torch.cuda.current_stream().cuda_stream)
        runtime.cudaStreamBeginCapture(stream, 0)
        states.append(answer_a_request()["device"]["state"])
        runtime.cudaStreamEndCapture(stream, ctypes.byref(handle))

    runtime.cudaStreamCreate(ctypes.byref(handle))
    with torch.cuda.stream(torch.cuda.ExternalStream(handle.value)):
        sim.compute(1)
    torch.cuda.synchronize()
    runtime.cudaStreamDestroy(handle)
    states.append(answer_a_request()["device"]["state"])
    counts = {
        name: sim.count(name) for name in ("capture_violations", "queries_of_destroyed_streams", "contexts")
    }
    return {"states": states, "strict": strict, **counts}


def capture_during_a_request(device):
    """The capture begins when the probe has found the main thread blocked, and reads the Flight Recorder."""
    train(torch.nn.parallel.DistributedDataParallel(sim.model(1).to(device)), 5)
    native, is_reading, is_capturing = torch._C._distributed_c10d, threading.Event(), threading.Event()
    dump = native._dump_nccl_trace_json

    def slow_dump(*arguments):
        is_reading.set()
        is_capturing.wait()
        return dump(*arguments)

    native._dump_nccl_trace_json = slow_dump
    asking = threading.Thread(target=answer_a_request)
    asking.start()
    is_reading.wait()
    with torch.cuda.graph(torch.cuda.CUDAGraph()):
        is_capturing.set()
        asking.join()
        sim.compute(1)
    return {"capture_violations": sim.count("capture_violations")}


def log_during_a_capture(device):
    Path("loading").touch()
    run, loss, graph = rankzero.run, torch.ones((), device=device), torch.cuda.CUDAGraph()
    run.log({"loss": loss}, step=0)
    with torch.cuda.graph(graph):
        sim.compute(1)
        subclass = loss.as_subclass(type("Subclass", (torch.Tensor,), {}))
        run.log({"loss": loss, "subclass": subclass, "host": torch.ones(())}, step=1, weight=loss)
    graph.replay()
    run.log({"loss": loss}, step=2)
    return {name: sim.count(name) for name in ("capture_violations", "graph_nodes")}


def offloading(device):
    """A copy to the host takes 400 ms, and overlaps 200 ms of compute and the optimizer step."""
    run, model, side = rankzero.run, sim.model().to(device), torch.cuda.Stream()
    state, host = torch.zeros(200_000, device=device), torch.empty(200_000, pin_memory=True)
    optimizer, ends = torch.optim.SGD(model.parameters(), lr=0.1), []
    for step, batch in sim.batches(15):
        loss = model(batch).sum()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        side.wait_stream(torch.cuda.current_stream())
        with torch.cuda.stream(side):
            host.copy_(state, non_blocking=True)
        sim.compute(1)
        start = torch.cuda.current_stream().record_event(torch.cuda.Event(enable_timing=True))
        sim.compute(200)
        optimizer.step()
        run.log({"loss": loss}, step=step)
        ends.append((start, torch.cuda.current_stream().record_event(torch.cuda.Event(enable_timing=True))))
        side.synchronize()
    torch.cuda.synchronize()
    return {"ms": statistics.median(start.elapsed_time(end) for start, end in ends)}


def kernels(device):
    """Two backward passes per step, and enough steps for every check."""
    model, loaded = sim.model(0).to(device), []
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for _, batch in sim.batches(30):
        optimizer.zero_grad()
        for _ in range(2):
            model(batch).sum().backward()
        for parameter in model.parameters():
            dist.all_reduce(parameter.grad)
        optimizer.step()
        loaded.append(sim.count("loaded_kernels"))
    return {"later": loaded[-1] - loaded[0]}


def diverged(device):
    """Kernels compute nothing, so the check is made to read NaN. The job runs until it is killed."""
    model = sim.model(20).to(device)  # Without DDP, which synchronizes for its own statistics.
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    (check,) = [module for name, module in sys.modules.items() if name.endswith("_diagnosis.nonfinite")]
    for step, batch in sim.batches(ms=20):
        if step == 10:
            check.isfinite, check.isnan = lambda _: False, lambda _: True
        sim.train_step(model, optimizer, batch)
        counts = {name: sim.count(name) for name in ("synchronizations", "loaded_kernels")}
        with open("counts-%d.jsonl" % sim.rank(), "a") as file:
            file.write(json.dumps(counts) + "\n")


def many_values(device):
    """Behind a kernel of 8 s: 10,000 tensors in one call, 100 further calls, and one with mixed tensors."""
    Path("loading").touch()
    run, values = rankzero.init(), list(torch.ones(10_000, device=device))
    mixed = [
        torch.ones(shape, dtype=dtype, device=where)
        for shape in ((), (1, 1))
        for dtype in (torch.half, torch.int64)
        for where in (0, 0, 1 % sim.GPUS, "cpu")
    ]

    def launches(call):
        before = sim.count("kernels") + sim.count("copies")
        call()
        return sim.count("kernels") + sim.count("copies") - before

    def log_all(step):
        own = launches(lambda: run.log({"wide/%d" % at: each for at, each in enumerate(values)}, step=step))
        for at in range(100):
            run.log({"single/%d" % at: values[at]}, step=step)
        run.log({"mixed": dict(enumerate(mixed))}, step=step)
        return own

    if not sim.IS_SIMULATED:  # The first launch of a kernel may wait for the device.
        log_all(0)
    floor, waits = launches(lambda: torch.stack(values).cpu()), sim.count("synchronizations")
    sim.compute(8000)
    busy = torch.cuda.current_stream().record_event()
    own = log_all(1)
    result = {"extra": own - floor, "waits": sim.count("synchronizations") - waits, "idle": busy.query()}
    busy.synchronize()
    return result


def weighted(device):
    """Behind a kernel of 2 s, a loss with its number of tokens. Doubles need no kernel, so they are real."""
    Path("loading").touch()
    run, loss = rankzero.run, torch.tensor(0.5, dtype=torch.float64).to(device)
    tokens = torch.tensor([300.0 + sim.rank()], dtype=torch.float64).to(device)
    integer = tokens.long()
    run.log({"loss": loss, "integer": integer}, step=0, weight=tokens)
    torch.cuda.synchronize()
    sim.compute(2000)
    busy = torch.cuda.current_stream().record_event()
    before = {name: sim.count(name) for name in ("synchronizations", "copies")}
    run.log({"loss": loss}, step=1, weight=tokens)
    result = {name: sim.count(name) - count for name, count in before.items()}
    run.log({"by_integer": loss}, step=1, weight=integer)
    result["idle"] = busy.query()
    tokens.copy_(loss)
    busy.synchronize()
    return result


def compression(device):
    """The GPU of rank 1 takes 200 ms longer."""
    model = sim.model(100 + 200 * sim.rank(), layers=4).to(device)
    model = torch.nn.parallel.DistributedDataParallel(model, bucket_cap_mb=0.001)
    model.register_comm_hook(None, fp16_compress_hook)
    train(model, 25)


def another_gpu(_):
    """The current device is not the model's."""
    last = sim.GPUS - 1
    model, cache = torch.nn.Linear(4, 4).to(last), torch.empty(2**30, dtype=torch.uint8, device=last)
    model(torch.ones(4, device=last)).sum().backward()
    torch.optim.SGD(model.parameters(), lr=0.1).step()
    Path("loading").touch()
    return {"bytes": cache.numel()}


def main():
    device = sim.connect()
    with rankzero.init():
        result = globals()[sys.argv[1]](device)
        Path("result-%d.json" % sim.rank()).write_text(json.dumps(result))
    dist.destroy_process_group()


sim.launch(main)
