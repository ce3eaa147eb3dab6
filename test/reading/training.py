"""A training script that skips finished work and reads its own run."""

import json
import os
import time

import wandb

rank = int(os.environ["RANK"])
while rank == 1 and not os.path.exists("logged"):
    time.sleep(0.05)
seen = {"before": [run.name for run in wandb.Api().runs("team/p")]}
run = wandb.init(config={"lr": 0.5})
run.log({"loss": 2}, step=rank)
own = wandb.Api().run("team/p/" + run.id)
seen["own"] = [own.name, own.state, own.config["lr"]]
seen["has_row"] = {"_step": rank, "loss": 2} in own.scan_history(keys=["loss"])
# The reader has started by now, so these reads come right after the values are stored.
for step in range(2, 5):
    name = "new-%d-%d" % (rank, step)
    run.log({name: 1}, step=step)
    seen["has_row"] &= own.scan_history(keys=[name]) == [{"_step": step, name: 1}]
seen["after"] = [one.name for one in wandb.Api().runs("team/p")]
open("logged", "w").close()
with open("seen-%d.json" % rank, "w") as file:
    json.dump(seen, file)
run.finish()
