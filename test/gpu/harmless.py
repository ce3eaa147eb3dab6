"""Counts what a job that never waits for its GPU asks of CUDA, and writes it to `counts-<rank>.json`."""

import gc
import json
import time
from pathlib import Path

import rankzero
import simulated as sim
import torch

COUNTERS = ("collectives", "graph_nodes", "capture_violations", "destroyed_timing_events")


def train(run, device):
    model = torch.nn.parallel.DistributedDataParallel(sim.model().to(device))
    flat = torch.empty(2**26, device=device, requires_grad=True)
    optimizers = [torch.optim.SGD(each, lr=0.1) for each in (model.parameters(), [flat])]
    for step, batch in sim.batches(60, ms=50):
        if step == 15:  # DDP itself waits in its first steps, for its statistics.
            before = sim.count("synchronizations")
        model.zero_grad()
        loss = model(batch).sum()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        for optimizer in optimizers:
            optimizer.step()
        run.log({"step": step}, step=step)
    run.log({"loss": loss}, step=step)
    time.sleep(0.002)  # A rollback waits for the values of the state's own millisecond.
    assert run._pending.calls, "the loss must still be on the device"
    run.load_state_dict(run.state_dict())
    waits = sim.count("synchronizations") - before
    torch.cuda.synchronize()
    return waits


def compiled_graphs(device):
    """DDP calls the probe's hooks from inside the compiled region."""
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(16, 16).to(device))
    torch.compile(model, backend="eager")(torch.ones(4, 16, device=device)).sum().backward()
    counters = torch._dynamo.utils.counters
    return {"graphs": counters["stats"]["unique_graphs"], "graph_breaks": len(counters["graph_break"])}


def pause(name):
    """The test asks for stacks meanwhile."""
    Path("%s-%d" % (name, sim.rank())).touch()
    while not Path("after-" + name).exists():
        time.sleep(0.5)


def main():
    device = sim.connect()
    run = rankzero.init()
    waits = train(run, device)
    gc.collect()
    megabytes = torch.cuda.memory_allocated() >> 20
    compiled = compiled_graphs(device)
    pause("idle")
    values = torch.ones(4, device=device, requires_grad=True)
    optimizer = torch.optim.SGD([values], lr=0.1)
    with torch.cuda.graph(torch.cuda.CUDAGraph()):
        pause("capturing")
        (values * 2).sum().backward()
        optimizer.step()
    counts = {name: sim.count(name) for name in (*COUNTERS, "contexts", "timing_events")}
    counts.update(compiled, megabytes=megabytes, synchronizations=waits)
    Path("counts-%d.json" % sim.rank()).write_text(json.dumps(counts))
    run.end()
    torch.distributed.destroy_process_group()


sim.launch(main)
