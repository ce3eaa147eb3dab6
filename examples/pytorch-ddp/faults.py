"""A DDP job in which one rank develops a fault. It does not import rankzero.

rankzero run -- torchrun --nproc-per-node 2 faults.py --fault hang

It uses CUDA and NCCL if the node has a GPU for each of its ranks, and otherwise Gloo on the CPU.
"""

import argparse
import math
import os
import threading
import time

import torch
import torch.distributed as dist
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader

BATCH, FEATURES, CLASSES = 16, 32, 4
STEP_S = 0.03


def read_shard(fault: str) -> torch.Tensor:
    if fault == "hang":
        threading.Event().wait()  # A file server that never answers.
    if fault == "straggler":
        time.sleep(4 * STEP_S)
    if fault == "crash":
        raise OSError("shard-0007.tar is truncated")
    return torch.randn(BATCH, FEATURES) * (math.nan if fault == "nan" else 1)


class Shards:
    """One batch per step."""

    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args

    def __len__(self) -> int:
        return int(self.args.steps)

    def __getitem__(self, step: int) -> torch.Tensor:
        is_faulty = dist.get_rank() == self.args.rank and step >= self.args.step
        return read_shard(self.args.fault if is_faulty else "none")


def connect() -> torch.device:
    has_gpus = torch.cuda.device_count() >= int(os.environ.get("LOCAL_WORLD_SIZE", 1))
    if not has_gpus or not dist.is_nccl_available():
        dist.init_process_group("gloo")
        return torch.device("cpu")
    device = torch.device("cuda", int(os.environ.get("LOCAL_RANK", 0)))
    torch.cuda.set_device(device)
    dist.init_process_group("nccl")
    return device


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--fault", choices=["none", "hang", "straggler", "crash", "nan"], default="none")
    parser.add_argument("--rank", type=int, help="the rank that has the fault; 2, or the last of fewer")
    parser.add_argument("--step", type=int, default=35, help="the step at which the fault begins")
    parser.add_argument("--steps", type=int, default=200)
    args = parser.parse_args()

    device = connect()
    if args.rank is None:
        args.rank = min(2, dist.get_world_size() - 1)
    if dist.get_rank() == 0:
        print(f"Training on {device.type} with {dist.get_backend()}", flush=True)
    torch.manual_seed(dist.get_rank())
    layers = torch.nn.Linear(FEATURES, 64), torch.nn.ReLU(), torch.nn.Linear(64, CLASSES)
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Sequential(*layers).to(device))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for batch in DataLoader(Shards(args), batch_size=None):
        features = batch.to(device)
        loss = cross_entropy(model(features), features[:, :CLASSES].argmax(1))
        time.sleep(STEP_S)  # Stands in for a larger model.
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
