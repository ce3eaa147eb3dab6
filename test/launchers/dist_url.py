"""dist_url.py URL NODE RANKS_PER_NODE [LOGGING_RANK]: two nodes, started as in PyTorch's ImageNet example."""

import sys
import time

import rankzero
import torch.distributed as dist
import torch.multiprocessing as mp


def train(local_rank, url, node, per_node, logging):
    rank = node * per_node + local_rank
    dist.init_process_group("gloo", init_method=url, rank=rank, world_size=2 * per_node)
    run = rankzero.init(project="p", name="a") if logging in ([], [str(rank)]) else None
    for step in range(4):
        dist.barrier()
        if run is not None:
            run.log({"loss": 100 * rank + step}, step=step)
        time.sleep(0.3)
    dist.destroy_process_group()


if __name__ == "__main__":
    per_node = int(sys.argv[3])
    # Forked ranks share one import of torch.
    arguments = (sys.argv[1], int(sys.argv[2]), per_node, sys.argv[4:])
    mp.start_processes(train, arguments, nprocs=per_node, start_method="fork")
