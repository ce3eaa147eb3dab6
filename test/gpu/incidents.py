"""usage: incidents.py NAME   A DDP job in which the function NAME runs on every rank, after 10 steps."""

import os
import sys
import time
from datetime import timedelta
from pathlib import Path

import simulated as sim
import torch
import torch.distributed as dist

LONG_S = int(os.environ.get("LONG_S", "30"))
"""Longer than a hang takes to be reported."""


def is_faulty():
    return sim.rank() == int(os.environ["FAULTY"])


def early_barrier(_):
    if is_faulty():
        dist.barrier()


def other_size(device):
    values = torch.zeros(8 if is_faulty() else 4, device=device)
    dist.all_reduce(values)
    values[0].item()


def missing_send(device):
    if is_faulty():
        time.sleep(3600)
    values = torch.zeros(1, device=device)
    dist.recv(values, int(os.environ["FAULTY"]))
    values.item()


def stuck_worker(_):
    if is_faulty():
        Path("hang").touch()
        list(sim.batches(2, workers=1))


def busy_gpu(_):
    if is_faulty():
        sim.compute(1000 * LONG_S)
        torch.cuda.synchronize()


def busy_side_stream(device):
    if is_faulty():
        with torch.cuda.stream(torch.cuda.Stream()):
            sim.compute(1000 * LONG_S)
            torch.ones(1, device=device).item()


def busy_before_collective(_):
    """Its host goes on, so all ranks have the same unfinished collective."""
    if is_faulty():
        sim.compute(1000 * LONG_S)


def checkpoint_after_exchange(device):
    values, peer = torch.zeros(1, device=device), 1 - sim.rank()
    calls = [dist.P2POp(dist.isend, values, peer), dist.P2POp(dist.irecv, values.clone(), peer)]
    for work in dist.batch_isend_irecv(calls):
        work.wait()
    with open("checkpoint", "wb", buffering=0) as file:
        for _ in range(LONG_S if is_faulty() else 0):
            file.write(bytes(100_000))
            time.sleep(1)


def slow_async_save(_):
    """Its thread flushes to a slow disk. The host of the other rank waits for its own save."""
    import torch.distributed.checkpoint as checkpoint

    hosts, state = dist.new_group(backend="gloo"), {"shard-%d" % sim.rank(): torch.ones(8)}
    if is_faulty():
        os.fsync = lambda _: time.sleep(LONG_S)
    checkpoint.async_save(state, checkpoint_id="checkpoint", process_group=hosts).result()


def device_error(device):
    """The host is elsewhere, so the watchdog sees the error first."""
    sim.compute(300)
    dist.all_reduce(torch.zeros(1, device=device))
    if is_faulty():
        sim.fail_device()
        time.sleep(5)


def out_of_memory(device):
    if is_faulty():
        torch.empty(2**40, device=device)


def timeout(_):
    if is_faulty():
        time.sleep(3600)


def main():
    incident = globals()[sys.argv[1]]
    device = sim.connect(**({"timeout": timedelta(seconds=15)} if incident is timeout else {}))
    model = torch.nn.parallel.DistributedDataParallel(sim.model(20).to(device))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for step, batch in sim.batches(15):
        if step == 10:
            incident(device)
        sim.train_step(model, optimizer, batch).item()
    dist.destroy_process_group()


sim.launch(main)
