"""Writes an offline run in two parts with the real wandb, and prints the history that its classes decode."""

import glob
import json
import struct
import sys

import numpy as np
import wandb
from wandb.proto.wandb_internal_pb2 import Record

BLOCK, HEADER = 32768, 7

config = {"model": {"depth": 2}, "api_key": "not-for-the-ledger"}
run = wandb.init(
    mode="offline", id="abc", project="p", name="n", group="g", tags=["t"], notes="x", config=config
)
run.define_metric("val/*", step_metric="epoch", summary="min")
run.define_metric("nested.x", summary="max")
print("hello", file=sys.stderr)
for step in range(300):
    run.log({"loss": 1 / (step + 1), "nested": {"x": -step}}, commit=False)
    run.log({"epoch": step / 100, "val/loss": abs(step - 7)})
image = wandb.Image(np.zeros((4, 4, 3), "uint8"), caption="c")
table = wandb.Table(columns=["a", "b"], data=[[1, "x"]])
run.log({"image": image, "images": [image], "table": table, "h": wandb.Histogram([1, 2, 3])}, step=400)
run.config.update({"lr": 0.5})
run.summary["test"] = {"acc": 0.9}
run.summary["removed"] = 1
del run.summary["removed"]
run.finish()

run = wandb.init(mode="offline", id="abc", project="p", resume="allow")
run.log({"loss": 5})
run.finish(exit_code=3)


def records(path):
    """wandb has no Python reader for the blocks of its files."""
    with open(path, "rb") as file:
        data = file.read()
    at, parts = HEADER, b""
    while at < len(data):
        if BLOCK - at % BLOCK < HEADER:
            at += BLOCK - at % BLOCK
            continue
        length, kind = struct.unpack_from("<HB", data, at + 4)
        parts += data[at + HEADER : at + HEADER + length]
        at += HEADER + length
        if kind in (1, 4):
            yield Record.FromString(parts)
            parts = b""


def history(path):
    rows = (record.history.item for record in records(path) if record.HasField("history"))
    return [
        {".".join(item.nested_key) or item.key: json.loads(item.value_json) for item in row} for row in rows
    ]


print(json.dumps([history(path) for path in sorted(glob.glob("wandb/offline-run-*/*.wandb"))]))
