"""Ordinary wandb scripts, for the real package and for `--take wandb`. Usage: scripts.py NAME [ARG]"""

import sys

import numpy
import wandb


def training():
    config = {"lr": 0.1, "net": {"depth": 3}}
    about = {"name": "first", "group": "base", "job_type": "train", "tags": ["a", "b"], "notes": "a try"}
    run = wandb.init(project="digits", id="training", resume="allow", config=config, **about)
    wandb.define_metric("val/loss", step_metric="epoch")
    for step in range(12):
        wandb.log({"loss": 1 / (step + 1), "odd": float("nan"), "time": {"data": step}}, step=step)
        if step % 4 == 0:
            wandb.log({"epoch": step // 4}, step=step)
        if step % 4 == 3:
            image = wandb.Image(numpy.full((2, 3), step, dtype="uint8"), caption="step %d" % step)
            wandb.log(
                {"val/loss": step / 2, "sample": image, "weights": wandb.Histogram([1, 2, 2])}, step=step
            )
    wandb.config.update({"seed": 7})
    run.summary["best"] = 0.5
    run.alert("Loss spike", "at step 3", level="WARN")
    with open("model.txt", "w") as file:
        file.write("weights")
    wandb.save("model.txt")
    run.finish()


def implicit_steps():
    wandb.init(project="digits", id="implicit", resume="allow")
    for step in range(5):
        wandb.log({"reward": step}, commit=False)
        wandb.log({"loss": -step, "huge": float("inf")})


def failure():
    wandb.init(project="digits", id="failure", resume="allow")
    wandb.log({"loss": 1})
    raise ValueError("the script has failed")


def resumed():
    wandb.init(project="digits", id="resumed", resume="allow")
    for step in range(int(sys.argv[2]), int(sys.argv[2]) + 5):
        wandb.log({"loss": step}, step=step)


def rewound():
    wandb.init(project="digits", resume_from="resumed?_step=2")
    for step in range(3, 8):
        wandb.log({"loss": 100 + step}, step=step)


def preempted():
    run = wandb.init(project="digits")
    wandb.log({"loss": 1})
    run.mark_preempting()
    run.finish(exit_code=255)


globals()[sys.argv[1]]()
