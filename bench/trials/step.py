"""A small DDP loop on one rank, which runs a block of steps whenever step.js asks for one.

Arguments: the socket of step.js, and "log" to log the loss with rankzero. Each request is a number of steps,
and each reply has the mean milliseconds per step.
"""

import json
import socket
import sys
import time
from collections.abc import Iterator

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

SAMPLES, BATCH = 32_768, 32
# After a pause, the CPU caches hold another process's data.
UNTIMED_STEPS = 3


def train(logs: bool) -> Iterator[None]:
    if logs:
        import rankzero

        run = rankzero.init(project="bench")
    loader = DataLoader(TensorDataset(torch.randn(SAMPLES, 64), torch.randint(10, (SAMPLES,))), BATCH)
    layers = nn.Sequential(nn.Linear(64, 128), nn.ReLU(), nn.Linear(128, 10))
    model = nn.parallel.DistributedDataParallel(layers)
    optimizer = torch.optim.Adam(model.parameters())
    step = 0
    while True:
        for x, y in loader:
            optimizer.zero_grad()
            loss = nn.functional.cross_entropy(model(x), y)
            loss.backward()
            optimizer.step()
            values = {"loss": loss.item()}
            if logs:
                run.log(values, step=step)
            step += 1
            yield


def main(path: str, logs: bool) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(0)
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    steps = train(logs)
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(path)
        for count in map(int, connection.makefile()):
            for _ in range(UNTIMED_STEPS):
                next(steps)
            cpu, wall = time.thread_time(), time.perf_counter()
            for _ in range(count):
                next(steps)
            cpu, wall = time.thread_time() - cpu, time.perf_counter() - wall
            reply = {"CPU": 1000 * cpu / count, "wall": 1000 * wall / count}
            connection.sendall(json.dumps(reply).encode() + b"\n")
    dist.destroy_process_group()


main(sys.argv[1], sys.argv[2:] == ["log"])
