"""A DDP loop whose steps take 50 ms. Each rank prints the CPU time of its process per step.

A sleep stands in for the GPU. It also lets caches go cold, and keeps periodic work at its real rate.
"""

import json
import os
import time

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, TensorDataset

STEP_S, WARM_UP_STEPS, STEPS, BATCH = 0.05, 40, 600, 8


def main() -> None:
    torch.set_num_threads(1)
    dist.init_process_group("gloo")
    samples = (WARM_UP_STEPS + STEPS) * BATCH
    data = TensorDataset(torch.randn(samples, 32), torch.randn(samples, 1))
    layers = torch.nn.Linear(32, 32), torch.nn.ReLU(), torch.nn.Linear(32, 1)
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Sequential(*layers))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    started = 0.0
    for step, (x, y) in enumerate(DataLoader(data, BATCH)):
        if step == WARM_UP_STEPS:
            started = time.process_time()
        loss = torch.nn.functional.mse_loss(model(x), y)
        time.sleep(STEP_S)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    micros = 1e6 * (time.process_time() - started) / STEPS
    dist.destroy_process_group()
    print(json.dumps({"micros": micros, "isProbed": "RANKZERO_PROBE" in os.environ}), flush=True)


main()
