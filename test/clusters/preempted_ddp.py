"""A deterministic DDP training with loader workers. usage: preempted_ddp.py STEPS FOLDER"""

import os
import sys
import time

import rankzero
import torch
import torch.distributed as dist


def main():
    steps, folder = int(sys.argv[1]), sys.argv[2]
    dist.init_process_group("gloo")
    rank = dist.get_rank()
    run = rankzero.init()
    torch.manual_seed(0)
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(8, 1))
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    data = torch.randn(2, steps, 4, 8)[rank]

    parts, start = {"model": model, "optimizer": optimizer, "run": run}, 0
    if os.path.exists(f"{folder}/last.pt"):
        checkpoint = torch.load(f"{folder}/last.pt")
        for name, part in parts.items():
            part.load_state_dict(checkpoint[name])
        start = checkpoint["step"] + 1

    for step, inputs in enumerate(torch.utils.data.DataLoader(data[start:], None, num_workers=2), start):
        loss = (model(inputs) - inputs.sum(1, keepdim=True)).square().mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        run.log({"loss": loss}, step=step)
        with open(f"{folder}/steps-{rank}", "a") as file:
            print(step, file=file)
        time.sleep(0.2 if os.path.exists(f"{folder}/slow") else 0)
        # There are no regular checkpoints, so a stop that does not save repeats steps.
        if run.should_stop():
            if rank == 0:
                state = {name: part.state_dict() for name, part in parts.items()}
                torch.save({**state, "step": step}, f"{folder}/last.pt")
            break
    else:
        with open(f"{folder}/weights-{rank}", "w") as file:
            print([parameter.tolist() for parameter in model.parameters()], file=file)

    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
