"""A deterministic DDP job with data loader workers, which saves only when it is asked to stop."""

import hashlib
import os
import time

import rankzero
import torch
import torch.distributed as dist


def main():
    dist.init_process_group("gloo")
    rank, steps = dist.get_rank(), 1500
    run = rankzero.init()
    torch.manual_seed(0)
    data = torch.randn(2, steps, 8, 4)[rank]
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 4))
    optimizer = torch.optim.Adam(model.parameters())
    parts, first = [model, optimizer, run], 0
    if os.path.exists("saved.pt"):
        first, states = torch.load("saved.pt")
        for part, state in zip(parts, states):
            part.load_state_dict(state)

    loader = torch.utils.data.DataLoader(data[first:], batch_size=None, num_workers=1)
    for step, inputs in enumerate(loader, first):
        loss = (model(inputs) - inputs).square().mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        run.log({"loss": loss}, step)
        if run.should_stop():
            if rank == 0:
                torch.save((step + 1, [part.state_dict() for part in parts]), "saved.pt")
            break
        if step == first:
            print("ready", flush=True)
        time.sleep(float(os.environ["PAUSE"]))
    print("step", step, "weights", hashlib.sha256(model.module.weight.detach().numpy()).hexdigest())
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
