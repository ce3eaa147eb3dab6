"""usage: clock_trainer.py OPENING LOOP...   Each rank writes the ticks that it sees to ticks-RANK.json.

The ticks of a loop are relative to its start, and those after a jump to the multiple that it jumped to.
"""

import json
import os
import sys

import rankzero
import torch
import torch.distributed as dist
from rankzero._base import ticks
from torch.nn.parallel import DistributedDataParallel

JUMP = 2**26
dist.init_process_group("gloo")
rank = dist.get_rank()
batch = torch.ones(1, 2)


def linear():
    return torch.nn.Linear(2, 2)


def ddp(**options):
    return DistributedDataParallel(linear(), **options)


def sgd(model):
    return torch.optim.SGD(model.parameters(), lr=0.01)


def train(model, steps=3, optimizer=None, step=None, before=lambda at: None):
    optimizer = optimizer or sgd(model)
    for at in range(steps):
        before(at)
        optimizer.zero_grad()
        model(batch).sum().backward()
        optimizer.step() if step is None else step(optimizer, at)
        yield


def skip_on_rank_1(optimizer, at):
    if (rank, at) != (1, 1):
        optimizer.step()


def built_before_init():
    return train(early)


def plain():
    return train(linear(), 2 + rank)


def subgroup():
    return train(ddp(process_group=[dist.new_group([each]) for each in range(2)][rank]), 2 + rank)


def probe_on_rank_0():
    return train(ddp(), before=lambda _: rank or list(train(linear())))


def evaluation_with_gradients():
    model = ddp()
    return train(model, before=lambda at: at == 2 and rank == 0 and model(batch))


def local_steps():
    model = ddp()
    optimizer = sgd(model)

    def before(_):
        with model.no_sync():
            list(train(model, 1 + rank, optimizer))

    return train(model, optimizer=optimizer, before=before)


def local_hook():
    from torch.distributed.algorithms.ddp_comm_hooks.debugging_hooks import noop_hook

    model = ddp()
    model.register_comm_hook(None, noop_hook)
    return train(model, 2)


def skipped_step():
    return train(ddp(), step=skip_on_rank_1)


def unused_parameters():
    class Branches(torch.nn.ModuleList):
        def forward(self, inputs):
            return self[rank](inputs)

    return train(DistributedDataParallel(Branches([linear(), linear()]), find_unused_parameters=True))


def zero():
    from torch.distributed.optim import ZeroRedundancyOptimizer

    model = ddp()
    return train(model, optimizer=ZeroRedundancyOptimizer(model.parameters(), torch.optim.SGD, lr=0.01))


def scaler():
    model, scaler = ddp(), torch.amp.GradScaler("cpu")
    optimizer = sgd(model)
    for at in range(3):
        optimizer.zero_grad()
        scaler.scale(model(batch).sum() * (float("inf") if (rank, at) == (1, 1) else 1)).backward()
        scaler.step(optimizer)
        scaler.update()
        yield


def compiled_model():
    return train(torch.compile(ddp(), backend="eager"))


def compiled_step():
    step = torch.compile(lambda optimizer: optimizer.step(), backend="eager")
    return train(ddp(), step=lambda optimizer, _: step(optimizer))


def fsdp1(use_orig_params=False):
    from torch.distributed.fsdp import FullyShardedDataParallel

    model = FullyShardedDataParallel(linear(), device_id=torch.device("cpu"), use_orig_params=use_orig_params)
    return train(model, step=skip_on_rank_1)


def fsdp1_original_parameters():
    return fsdp1(use_orig_params=True)


def fsdp2():
    from torch.distributed._composable.fsdp import fully_shard
    from torch.distributed.device_mesh import init_device_mesh

    model = linear()
    fully_shard(model, mesh=init_device_mesh("cpu", (2,)))
    return train(model, step=skip_on_rank_1)


def join():
    model = ddp()
    for steps in (1 + rank, 2 * rank):
        with model.join():
            yield from train(model, steps)
        yield


def fork():
    yield from train(ddp(), 1)
    child = os.fork()
    if not child:
        os._exit(ticks.current[0] != 0)
    assert os.waitpid(child, 0)[1] == 0
    yield


def new_group():
    dist.barrier()
    dist.destroy_process_group()
    dist.init_process_group("gloo", "file://" + os.path.abspath("store"), rank=rank, world_size=2)
    return train(ddp(), 2)


def open_lazily():
    """The ranks write their first value at different steps."""
    from rankzero.tensorboard import SummaryWriter

    writer = SummaryWriter("board")
    for at, _ in enumerate(train(early, 2)):
        if at >= rank:
            writer.add_scalar("loss", 1.0, at)


early = ddp()
open_lazily() if sys.argv[1] == "lazy" else rankzero.init()
seen = {"start": ticks.current[0]}
for name in sys.argv[2:]:
    jumps, start = divmod(ticks.current[0], JUMP)
    pairs = [divmod(ticks.current[0], JUMP) for _ in globals()[name]()]
    seen[name] = " ".join(
        str(tick - start) if at == jumps else "J" * (at - jumps) + str(tick) for at, tick in pairs
    )
seen["hooks"] = len(sys.modules["torch.optim.optimizer"]._global_optimizer_post_hooks)
with open("ticks-%d.json" % rank, "w") as file:
    json.dump(seen, file)
dist.barrier()
dist.destroy_process_group()
