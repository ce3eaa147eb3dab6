"""Runs each job named on the command line on four forked ranks. A job's name is also the role of its ranks.

A name is a way of training and any number of options, joined by "-". Faults occur on rank 1 at step 20.
"""

import contextlib
import hashlib
import json
import os
import sys
import traceback

import torch
import torch._dynamo
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import post_localSGD_hook
from torch.distributed.fsdp import fully_shard
from torch.distributed.optim import ZeroRedundancyOptimizer
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, TensorDataset

WORLD, STEPS, BATCH, BAD_RANK, BAD_STEP = 4, 52, 8, 1, 20
SAME_DATA = {"same", "sliced", "picked", "constant"}
JOBS_AT_ONCE = 6
"""Ranks spend most of their time waiting for each other."""


class Net(nn.Module):
    """Its first parameter is too large to be summed in every step."""

    def __init__(self, dropout):
        super().__init__()
        self.embedding = nn.Embedding(2100, 16)
        self.layers = nn.Sequential(nn.Linear(16, 16), nn.Tanh(), nn.Dropout(dropout), nn.Linear(16, 4))

    def forward(self, tokens, noise):
        return self.layers(self.embedding(tokens) + noise)


def batches(job, rank):
    shard = 0 if SAME_DATA & job else rank % 2 if "pairs" in job else rank
    random = torch.Generator().manual_seed(shard)
    size = BATCH if "constant" in job else 2 * STEPS * BATCH
    data = TensorDataset(
        torch.randint(2100, (size,), generator=random),
        torch.randn(size, 16, generator=random),
        torch.randn(size, 4, generator=random),
    )
    while True:
        for batch in DataLoader(data, BATCH):
            yield [each[rank::WORLD] for each in batch] if "sliced" in job else batch


def build(job, rank):
    torch.manual_seed(0)
    model = net = Net(0.1 if "dropout" in job else 0.0)
    torch.manual_seed(rank)
    if "fsdp" in job:
        fully_shard(net)
    if "ddp" in job:
        model = DistributedDataParallel(net)
    if "localhook" in job:
        state = post_localSGD_hook.PostLocalSGDState(None, dist.new_subgroups(1)[0], start_localSGD_iter=10)
        model.register_comm_hook(state, post_localSGD_hook.post_localSGD_hook)
    if "zero" in job:
        return net, model, ZeroRedundancyOptimizer(model.parameters(), torch.optim.SGD, lr=0.01)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01, fused="fused" in job or None)
    return net, torch.compile(model, backend="aot_eager") if "compiled" in job else model, optimizer


def average(tensors):
    for each in tensors:
        dist.all_reduce(each)
        each /= WORLD


def train(job, rank):
    net, model, optimizer = build(job, rank)
    scaler = torch.amp.GradScaler("cpu", enabled="scaler" in job)
    data, accumulate = batches(job, rank), 2 if "accumulate" in job else 1
    for step in range(STEPS):
        is_bad = step == BAD_STEP and (rank == BAD_RANK or "all" in job)
        for part in range(accumulate):
            batch = [next(data) for _ in range(WORLD)][rank] if "picked" in job else next(data)
            tokens, noise, target = batch
            if is_bad and part == 0 and "nan" in job:
                noise[0, 0] = float("nan")
            is_local = "ddp" in job and (part < accumulate - 1 or ("local" in job and step > 10))
            with model.no_sync() if is_local else contextlib.nullcontext():
                loss = nn.functional.mse_loss((net if "bypass" in job else model)(tokens, noise), target)
                scaler.scale(loss * 1e38 if is_bad and "scaler" in job else loss).backward()
        if "hand" in job and not ("local" in job and step > 10):
            average(each.grad for each in net.parameters())
        if is_bad and "update" in job:
            optimizer.param_groups[0]["lr"] = float("nan")
        scaler.step(optimizer)
        scaler.update()
        optimizer.zero_grad()
        if is_bad and "last" in job:
            break
        if {"local", "localhook"} & job and step % 16 == 0:
            average(each.data for each in net.parameters())
        if is_bad and "drift" in job:
            net.layers[0].bias.data[3] += 1e-6
        if "validate" in job:
            next(batches({"same"}, rank))
    weights = [getattr(each, "_local_tensor", each).tolist() for each in net.parameters()]
    return hashlib.sha256(repr(weights).encode()).hexdigest()


def run_rank(name, rank):
    os.environ.update(RANK=str(rank), WORLD_SIZE=str(WORLD), RANKZERO_ROLE=name)
    dist.init_process_group("gloo", init_method=f"file://{os.getcwd()}/{name}", rank=rank, world_size=WORLD)
    weights = train(set(name.split("-")), rank)
    counters = torch._dynamo.utils.counters
    graphs = [counters["stats"]["unique_graphs"], sum(counters["graph_break"].values())]
    os.write(1, (json.dumps([name, rank, weights, graphs]) + "\n").encode())
    dist.barrier()
    if "last" in name:
        dist.destroy_process_group()


def fork_rank(name, rank):
    pid = os.fork()
    if pid == 0:
        try:
            run_rank(name, rank)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    return pid


def main():
    if any("compiled" in name for name in sys.argv):
        # Imports the compiler once for all ranks.
        torch.compile(torch.sin, backend="aot_eager")(torch.ones(1))
    names = sys.argv[1:]
    for first in range(0, len(names), JOBS_AT_ONCE):
        batch = names[first : first + JOBS_AT_ONCE]
        pids = [fork_rank(name, rank) for name in batch for rank in range(WORLD)]
        statuses = [os.waitpid(pid, 0)[1] for pid in pids]
        if any(statuses):
            sys.exit(f"one of {batch} failed")


if __name__ == "__main__":
    main()
