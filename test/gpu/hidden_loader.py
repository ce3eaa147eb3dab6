"""Loads for 200 ms per step while the GPU computes for so long that even a starved host stays ahead."""

import rankzero
import simulated as sim
import torch


def main():
    device = sim.connect()
    run = rankzero.init()
    model = sim.model(ms=1500).to(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for _, batch in sim.batches(12, ms=200):
        sim.train_step(model, optimizer, batch)
    torch.cuda.synchronize()
    run.end()
    torch.distributed.destroy_process_group()


sim.launch(main)
