"""DDP with a fixed global batch, so the loss is the same at any world size. Arguments: CHECKPOINT LAST."""

import os
import sys
import time

import rankzero
import torch
import torch.distributed as dist

STEPS, SAVE_EVERY = 80, 15
path, last = sys.argv[1], int(sys.argv[2])
dist.init_process_group("gloo")
rank, world = dist.get_rank(), dist.get_world_size()
run = rankzero.init(config={"lr": 0.05})
torch.manual_seed(0)
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 1).double())
optimizer = torch.optim.SGD(model.parameters(), lr=0.05)
first = 0
if os.path.exists(path):
    saved = torch.load(path)
    model.load_state_dict(saved["model"])
    run.load_state_dict(saved["run"])
    first = saved["step"] + 1
# One write, so that the lines of two ranks cannot interleave.
print(f"rank {rank}: resumed {run.resumed}, last step {run.last_step}\n", end="", flush=True)
for step in range(first, STEPS):
    inputs = torch.randn(12, 4, dtype=torch.double, generator=torch.Generator().manual_seed(step))[
        rank::world
    ]
    loss = (model(inputs) - inputs.sum(1, keepdim=True)).square().mean()
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    run.log({"loss": loss.item()}, step=step)
    if step % SAVE_EVERY == 0 and rank == 0:
        torch.save({"model": model.state_dict(), "run": run.state_dict(), "step": step}, path)
    while step == last:
        time.sleep(1)
run.end()
dist.destroy_process_group()
