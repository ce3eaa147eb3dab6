"""usage: nan_trainer.py STEPS JOB...   Runs each job on two forked ranks, whose role is the job's name.

A name is a way of training and any number of options, joined by "-". Faults begin on rank 1 at step 20.
"""

import copy
import gc
import math
import os
import sys
import traceback

import rankzero
import torch
import torch._dynamo  # The first optimizer would import it in every rank.
import torch.distributed as dist
from torch import nn
from torch.distributed.fsdp import FullyShardedDataParallel, fully_shard
from torch.nn.parallel import DistributedDataParallel

WORLD, BAD_STEP = 2, 20
RESTORES = {"restore5": 24, "restore100": 119, "restore101": 120}
"""The step after which the script restores its weights, when so many steps have ended with a NaN."""


def build(job):
    torch.manual_seed(0)
    net = nn.Sequential(nn.Linear(4, 8), nn.ReLU(), nn.Linear(8, 2))
    if "edges" in job:
        net.edges = nn.Parameter(torch.tensor([-math.inf, 0, 1, math.inf]))
        return net
    if "fsdp1" in job:
        return FullyShardedDataParallel(net, device_id=torch.device("cpu"))
    return fully_shard(net) if "fsdp2" in job else DistributedDataParallel(net)


def train(job, rank, steps):
    run = rankzero.init() if "metric" in job else None
    model = build(job)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01, fused="fused" in job or None)
    scaler = torch.amp.GradScaler("cpu", enabled="fp16" in job, init_scale=2.0**120)
    restore_at = next((RESTORES[each] for each in job if each in RESTORES), None)
    saved = restore_at and copy.deepcopy(model.state_dict())
    torch.manual_seed(rank)
    for step in range(steps):
        inputs = torch.randn(8, 4)
        is_bad = step >= BAD_STEP if "skip" in job else step == BAD_STEP and "nan" in job
        if (is_bad and rank == 1) or ("again" in job and (step, rank) == (40, 0)):
            inputs[0, 0] = math.nan
        if "epochs" in job and step % 30 == 0:
            del optimizer
            optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
        with torch.autocast("cpu", torch.float16, enabled="fp16" in job):
            loss = model(inputs).float().square().mean()
        optimizer.zero_grad()
        scaler.scale(loss).backward()
        if "skip" in job and not all(each.grad.isfinite().all() for each in model.parameters()):
            optimizer.zero_grad()  # The step then changes nothing.
        scaler.step(optimizer)
        scaler.update()
        if run is not None:
            run.log({"loss": loss, "recall": math.nan}, step=step)
        if step == restore_at:
            model.load_state_dict(saved)
    # The scale is halved at each overflow.
    assert "fp16" not in job or scaler.get_scale() <= 2.0**20
    if run is not None:
        run.end()
    return model


def run_rank(name, rank, steps):
    os.environ.update(RANK=str(rank), WORLD_SIZE=str(WORLD), LOCAL_RANK=str(rank))
    if len(sys.argv) > 3:
        os.environ["RANKZERO_ROLE"] = name
    dist.init_process_group("gloo", init_method=f"file://{os.getcwd()}/{name}", rank=rank, world_size=WORLD)
    job = set(name.split("-"))
    models = [train(job, rank, steps)]
    if "freed" in job:
        models.clear()
        gc.collect()
    if "replaced" in job:
        models.append(train({"ddp"}, rank, 3))
    dist.barrier()
    return models


def fork_rank(name, rank):
    pid = os.fork()
    if pid == 0:
        try:
            _models = run_rank(name, rank, int(sys.argv[1]))  # Freeing them would discard them.
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    return pid


for name in sys.argv[2:]:
    pids = [fork_rank(name, rank) for rank in range(WORLD)]
    statuses = [os.waitpid(pid, 0)[1] for pid in pids]
    if any(statuses):
        sys.exit(f"{name} failed")
