"""usage: dcp_job.py save|async_save…   For each, three jobs that resume each other.

The first two are killed. The ranks are forked, so that PyTorch is imported once.
"""

import itertools
import multiprocessing
import os
import signal
import sys
import time

import rankzero
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp

STEPS, EPOCH = 20, 4
# The first optimizer imports more of PyTorch than `import torch` does.
torch.optim.SGD([torch.ones(1)], lr=0.1)


def train(how, rank, size, job, killed_at):
    place = {"RANK": rank, "LOCAL_RANK": rank, "WORLD_SIZE": size, "LOCAL_WORLD_SIZE": size}
    os.environ.update({name: str(value) for name, value in place.items()})
    os.environ["TORCHELASTIC_RUN_ID"] = f"{os.getppid()}-{how}-{job}"
    dist.init_process_group("gloo", f"file://{os.getcwd()}/{how}-{job}", rank=rank, world_size=size)
    hosts = dist.new_group(backend="gloo")
    run = rankzero.init(key=how, resume="allow")
    weight = torch.nn.Parameter(torch.ones(64))
    optimizer = torch.optim.SGD([weight], lr=0.1)
    state, saving = {"weight": weight.data, "step": torch.tensor(0), "run": run}, None
    if job > 0:
        dcp.load(state, checkpoint_id=how)
    for step in range(int(state["step"]), STEPS):
        dist.barrier()
        weight.grad = weight.data.clone()
        optimizer.step()
        run.log({"loss": weight[0].item()}, step=step)
        is_epoch_over = step % EPOCH == EPOCH - 1
        if is_epoch_over and rank == 0:
            time.sleep(0.2)
            run.log({"val": step}, step=step // EPOCH)
        if saving is not None:
            saving.result()
        if step == killed_at:
            dist.barrier()
            os.kill(os.getpid(), signal.SIGKILL)
        if is_epoch_over:
            state["step"].fill_(step + 1)
            started = getattr(dcp, how)(state, checkpoint_id=how, process_group=hosts)
            saving = started if how == "async_save" else None
    if saving is not None:
        saving.result()
    dist.barrier()


for how, (job, size, killed_at) in itertools.product(sys.argv[1:], [(0, 3, 11), (1, 2, 18), (2, 2, None)]):
    context = multiprocessing.get_context("fork")
    ranks = [context.Process(target=train, args=(how, rank, size, job, killed_at)) for rank in range(size)]
    for process in ranks:
        process.start()
    for process in ranks:
        process.join()
    assert killed_at is not None or not any(process.exitcode for process in ranks)
