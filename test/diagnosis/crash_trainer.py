"""A DDP job that never imports rankzero, in which rank 1 fails at step 20 in the way that argv[1] names."""

import ctypes
import os
import signal
import sys
import time

import torch
import torch.distributed as dist


def fail(how: str, rank: int) -> None:
    if how == "all":
        raise ValueError("bad batch on rank %d" % rank)
    if rank != 1:
        return
    if how == "exit":
        sys.exit("no more shards")
    if how == "segfault":
        ctypes.string_at(0)
    if how == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    raise ValueError("bad batch")


def train(rank: int, how: str, address: str) -> None:
    dist.init_process_group("gloo", init_method=address, rank=rank, world_size=2)
    try:
        model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 1))
        optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
        for step in range(1000):
            if step == 20:
                fail(how, rank)
            model(torch.randn(8, 4) + rank).sum().backward()
            optimizer.step()
            time.sleep(0.05)
    finally:
        if how == "all":
            dist.barrier()  # Or the launcher may stop one rank before it gets to its exception.
        dist.destroy_process_group()


if __name__ == "__main__":
    if "RANK" in os.environ:
        train(int(os.environ["RANK"]), sys.argv[1], "env://")
    elif "OMPI_COMM_WORLD_RANK" in os.environ:
        train(int(os.environ["OMPI_COMM_WORLD_RANK"]), sys.argv[1], "file://" + os.path.abspath("store"))
    else:
        torch.multiprocessing.spawn(train, (sys.argv[1], "file://" + os.path.abspath("store")), nprocs=2)
