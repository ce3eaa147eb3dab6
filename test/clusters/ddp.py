"""A DDP regression that resumes from its checkpoint. With --evaluate, it scores that checkpoint instead.

Each launch but the last stops some steps past a checkpoint and waits to be requeued. The second one gets
further than the third, so abandoned steps would remain at the end of the run.
"""

import os
import sys

import rankzero
import torch
import torch.distributed as dist
import witness

CHECKPOINT = witness.FOLDER / "checkpoint.pt"
SAVE_AT = (10, 20)
STOP_AT = (17, 35, 30)


def loss_of(model: torch.nn.Module, seed: int) -> torch.Tensor:
    inputs = torch.randn(16, 4, generator=torch.Generator().manual_seed(seed))
    return torch.nn.functional.mse_loss(model(inputs), inputs.sum(1, keepdim=True))


def evaluate() -> None:
    saved = torch.load(CHECKPOINT)
    model = torch.nn.Linear(4, 1)
    model.load_state_dict(saved["model"])
    with rankzero.init() as run:
        witness.log(run, "eval", saved["step"], {"loss": loss_of(model, 0).item()})


def train() -> None:
    launch = int(os.environ.get("SLURM_RESTART_COUNT", "0"))
    rank, size = int(os.environ["SLURM_PROCID"]), int(os.environ["SLURM_STEP_NUM_TASKS"])
    store = (witness.FOLDER / f"rendezvous-{launch}").as_uri()
    dist.init_process_group("gloo", init_method=store, rank=rank, world_size=size)
    run = rankzero.init()
    assert run.resumed == (launch > 0)
    model = torch.nn.Linear(4, 1)
    first = 0
    if CHECKPOINT.exists():
        saved = torch.load(CHECKPOINT)
        model.load_state_dict(saved["model"])
        first = saved["step"]
        run.resume(step=first)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(parallel.parameters(), lr=0.05)
    is_last = launch == len(SAVE_AT)
    for step in range(first, STOP_AT[launch]):
        if rank == 0 and not is_last and step == SAVE_AT[launch]:
            torch.save({"step": step, "model": model.state_dict()}, CHECKPOINT)
        loss = loss_of(parallel, 1000 * step + rank)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        witness.log(run, "default", step, {"loss": loss.item()}, launch)
    dist.barrier()
    (witness.FOLDER / f"stopped-{launch}").touch()
    if not is_last:
        witness.wait_for("never")
    run.end()
    dist.destroy_process_group()


if __name__ == "__main__":
    if "--evaluate" in sys.argv:
        evaluate()
    else:
        train()
