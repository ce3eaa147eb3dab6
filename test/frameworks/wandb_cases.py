"""Scripts for the real wandb, chosen by the first argument."""

import sys

import wandb


def watch():
    import torch

    run = wandb.init()
    model = torch.nn.Linear(2, 1)
    run.watch(model, log="gradients", log_freq=1)
    for _ in range(2):
        loss = model(torch.ones(4, 2)).sum()
        loss.backward()
        run.log({"loss": loss})
    table = wandb.Table(columns=["x", "y"], data=[[0, 1], [1, 2]])
    run.log({"curve": wandb.plot.line(table, "x", "y")})
    run.alert("done", "two steps", level=wandb.AlertLevel.INFO, wait_duration=1)


def sweep():
    def trial():
        wandb.init(config={"lr": 9})
        wandb.config.lr = 7
        wandb.log({"lr": wandb.config.lr})
        print(wandb.config.lr, wandb.run.sweep_id == sweep_id)

    sweep_id = wandb.sweep({"method": "grid", "parameters": {"lr": {"values": [1, 2]}}})
    wandb.agent(sweep_id, trial)


def branch():
    with wandb.init(**dict(each.split("=", 1) for each in sys.argv[2:])) as run:
        print(run.resumed, run.step)
        for _ in range(3):
            run.log({"loss": run.step})


def disabled():
    run = wandb.init(mode="disabled", config={"lr": 1})
    wandb.log({"loss": 1})
    print(run.disabled, wandb.config.lr)
    wandb.finish()


def leave():
    with wandb.init() as run:
        run.log({"loss": 1})
        sys.exit(int(sys.argv[2]))


globals()[sys.argv[1]]()
