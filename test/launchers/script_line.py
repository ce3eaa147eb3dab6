"""One rank of a line of test/rank/scripts.ts. It logs the metric `<line>.<attempt>`."""

import json
import os
import time

import rankzero
import rankzero.wandb

line = json.loads(os.environ["LINE"])
rank = int(os.environ.get("RANK") or os.environ.get("OMPI_COMM_WORLD_RANK", "0"))
attempt = int(os.environ.get("TORCHELASTIC_RESTART_COUNT", "0"))
metric = "%d.%d" % (line["at"], attempt)


def own(text):
    return "%s %d" % (text, rank) if text and line.get("perRank") else text


def wait_for(path):
    while not os.path.exists(path):
        time.sleep(0.02)


if rank == 0 or not line.get("rankZeroOnly"):
    options = {"name": own(line.get("name")), "config": line.get("config") and {"c": own(line["config"])}}
    if line.get("dropIn"):
        rankzero.wandb.init(**options).log({metric: 1})
    else:
        rankzero.init(key=line.get("key"), role=line.get("role"), **options).log({metric: 1})
open("%s.%d" % (metric, rank), "w").close()
for other in range(line["world"]):
    wait_for("%s.%d" % (metric, other))
open("begun-%d" % line["at"], "w").close()
if line.get("background"):
    wait_for("over-%d.%d" % (line["at"] + 1, int(os.environ.get("NODE", "0"))))
if line.get("fails") or (line.get("restarts") and attempt == 0):
    raise RuntimeError("as planned")
