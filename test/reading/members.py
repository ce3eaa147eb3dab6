"""Prints what the members of wandb's API, other than the history, return for a sweep."""

import json
import os
from pathlib import Path

import rankzero.wandb as wandb


def train():
    with wandb.init(group="own") as run:
        run.define_metric("acc", summary="max")
        run.log({"acc": run.config.x, "page": wandb.Html("<b>text</b>")})
        with open("note.txt", "w") as file:
            file.write(str(run.config.x))
        run.save("note.txt")
        run.log_artifact("note.txt", name="net", type="model").wait()
        run.finish(run.config.x - 1)
        ids.append(run.id)


def error_of(call):
    try:
        call()
    except wandb.errors.CommError as error:
        return str(error)


ids, api = [], wandb.Api()
key = wandb.sweep({"method": "grid", "parameters": {"x": {"values": [1, 2]}}}, project="p")
states = [api.sweep("team/p/" + key).state]
for _ in range(2):
    wandb.agent(key, train, count=1)
    states.append(api.sweep("team/p/sweeps/" + key).state)
first, second = api.sweep("p/" + key).runs
assert [first.id, second.id] == ids == [api.run("team/p/runs/" + one).id for one in ids]
(version,) = second.logged_artifacts()
seen = {
    "sweep": states,
    "states": [first.state, second.state],
    "summary": [second.summary.acc.max, second.summary["page"]],
    "file": first.file("note.txt").download(root="copy").read(),
    "version": [version.name, version.type, Path(version.file()).read_text()],
    "errors": [
        error_of(lambda: first.file("note.txt").download(root="copy")),
        error_of(lambda: first.file("absent").download()),
        error_of(lambda: api.run("team/other/" + first.id)),
        error_of(lambda: api.artifact("p/absent:latest")),
    ],
}
first.delete()
seen["count"] = len(api.runs("p"))
os.environ["RANKZERO_DIR"] = "absent"
seen["without_store"] = api.runs("p")
os.environ["RANKZERO_DIR"] = "note.txt"
seen["errors"].append(error_of(lambda: api.runs("p")))
os.environ["RANKZERO_MODE"] = "disabled"
seen["disabled"] = [list(wandb.Api().runs("p")), bool(wandb.Api().run("p/absent"))]
print(json.dumps(seen))
