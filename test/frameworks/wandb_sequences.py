"""Runs seeded sequences of wandb calls, one run each, and writes what the script observed as JSON.

Arguments: the output file, the first seed, the number of seeds, and `real` to add each `.wandb` file's data.
"""

import json
import math
import random
import sys

import numpy as np
import torch
import wandb

CALLS = 70
METRICS = ("loss", "acc", "lr", "train/loss", "val/loss", "val/acc")
NUMBERS = (
    *[lambda r: r.uniform(-9, 9)] * 4,
    lambda r: r.randrange(-5, 2**40),
    lambda r: np.float32(r.random()),
    lambda r: np.float64(r.random()),
    lambda r: np.int64(r.randrange(100)),
    lambda r: torch.tensor(r.random(), requires_grad=True),
    lambda r: torch.tensor(r.randrange(100)),
    lambda r: r.choice((math.nan, math.inf, -math.inf, 0.0, 1e-300)),
)


def plain(value):
    """The value as JSON, without wandb's own keys such as `_runtime`."""
    if hasattr(value, "keys"):
        return {key: plain(value[key]) for key in list(value.keys()) if not key.startswith("_")}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    if hasattr(value, "item"):
        value = value.item()
    return json.dumps(value) if isinstance(value, float) and not math.isfinite(value) else value


class Sequence:
    """The calls depend only on the seed and on `run.step`, which the test compares too."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.epoch = 0.0
        self.seen = {
            "name": f"seed-{seed}",
            "calls": [],
            "steps": [],
            "summaries": [],
            "late": [],
            "axes": {},
        }
        config = {"seed": seed, "optimizer": {"name": "adam", "betas": [0.9, 0.99]}, "resume": None}
        self.run = wandb.init(project="differential", name=self.seen["name"], config=config)
        # Scripts use both `wandb.log` and `run.log`.
        self.api = self.random.choice((wandb, self.run))

    def call(self, function, *args, **kwargs):
        self.seen["calls"].append(f"{function.__name__} {args} {kwargs}")
        function(*args, **kwargs)
        self.seen["steps"].append(self.run.step)

    def number(self):
        return self.random.choice(NUMBERS)(self.random)

    def log(self):
        r = self.random
        data = {name: self.number() for name in r.sample(METRICS, r.randrange(4))}
        if r.random() < 0.3:
            self.epoch += r.choice((0, 0.25, 0.5))
            data["epoch"] = self.epoch
        if r.random() < 0.2:
            data["grad"] = r.choice(({"norm": self.number()}, {"layer": {"max": self.number()}}))
        if r.random() < 0.15:
            data["done"] = r.choice((True, False, np.bool_(True)))
        if r.random() < 0.15:
            data["phase"] = r.choice(("warmup", "décroissance", ""))
        options = r.choice(({}, {}, {"commit": None}, {"commit": True}, {"commit": False}))
        current = self.run.step
        if r.random() < 0.5:
            options["step"] = max(0, current + r.choice((-3, -1, 0, 0, 0, 1, 1, 2, 10)))
        if options.get("step", current) < current:
            self.seen["late"].append({"step": options["step"], "values": plain(data)})
        self.call(self.api.log, data, **options)

    def define_metrics(self):
        r = self.random
        if r.random() < 0.7:
            self.call(self.api.define_metric, "val/*", step_metric="epoch")
            self.seen["axes"] = {"val/loss": "epoch", "val/acc": "epoch"}
        for name in r.sample(("loss", "acc", "train/*"), r.randrange(3)):
            summary = r.choice(("min", "max", "mean", "last", "first", "none", "min,max"))
            self.call(self.api.define_metric, name, summary=summary)

    def update_config(self):
        r, config = self.random, self.api.config
        value = r.choice((r.random(), r.randrange(9), "text", True, [1, 2], {"depth": r.randrange(9)}))
        new = f"key{len(self.seen['calls'])}"
        kind = r.randrange(4)
        if kind == 0:
            self.call(config.update, {r.choice(("batch", "model")): value}, allow_val_change=True)
        elif kind == 1:
            self.call(config.setdefaults, {"seed": -1, new: value})
        else:
            self.call(config.__setitem__ if kind == 2 else config.__setattr__, new, value)

    def assign_summary(self):
        r, summary = self.random, self.run.summary
        kind = r.randrange(4)
        if kind == 0:
            self.call(summary.__setitem__, r.choice(("best", "lr")), self.number())
        elif kind == 1:
            self.call(summary.update, {"verdict": r.choice(("good", "bad")), "best": r.random()})
        elif kind == 2:
            self.call(summary.__setitem__, "test", {"f1": r.random(), "count": r.randrange(9)})
        elif summary.get("verdict"):
            self.call(summary.__delitem__, "verdict")

    def read_summary(self):
        self.seen["summaries"].append({"calls": len(self.seen["calls"]), "values": plain(self.run.summary)})

    def play(self, is_real):
        self.define_metrics()
        actions = [self.log] * 12 + [self.update_config, self.assign_summary, self.read_summary]
        for _ in range(CALLS):
            self.random.choice(actions)()
        # Otherwise `finish()` commits the last row, and the last summary read is not the final one.
        self.seen["isCommitted"] = self.random.random() < 0.7
        self.call(self.api.log, {"end": 1}, commit=self.seen["isCommitted"])
        self.read_summary()
        self.seen["config"] = plain(self.run.config)
        path = self.run.settings.sync_file if is_real else None
        self.api.finish()
        return self.seen, path


def main(out, first, count, side=""):
    played = [Sequence(seed).play(side == "real") for seed in range(int(first), int(first) + int(count))]
    if side == "real":
        import wandb_file

        # wandb-core completes the files when it exits.
        wandb.teardown()
        for seen, path in played:
            rows, config = wandb_file.read(path)
            seen["rows"] = [{"step": row["_step"], "values": plain(row)} for row in rows]
            seen["storedConfig"] = config
    with open(out, "w") as file:
        json.dump([seen for seen, _ in played], file)


main(*sys.argv[1:])
