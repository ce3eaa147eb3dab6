"""Logs seeded histories through a drop-in, or prints what that library's API reads back."""

import json
import random
import sys

library, action = sys.argv[1:3]
KEYS = ["%032x" % (seed + 1) for seed in range(2)]
DENSITY = {"loss": 1.0, "val/acc": 0.2, "epoch": 0.1, "odd name.v2": 0.5}


def config_of(seed):
    return {"seed": seed, "opt": {"lr": 0.5 / (seed + 3), "warm": {"on": True}}, "act": "relu"}


def rows_of(seed, steps):
    draw = random.Random("%d %d" % (seed, steps.start))
    for step in steps:
        kinds = (draw.random(), draw.randrange(-9, 9), draw.gauss(0, 1e12), draw.random() * 1e-9)
        row = {name: draw.choice(kinds) for name, share in DENSITY.items() if draw.random() < share}
        if draw.random() < 0.8:
            yield step, row


def log(steps):
    for seed, key in enumerate(KEYS):
        if library == "wandb":
            import wandb

            run = wandb.init(project="p", id=key, resume="allow", config=config_of(seed), job_type="fit")
            for step, row in rows_of(seed, steps):
                run.log(row, step=step)
            run.finish()
        else:
            import comet_ml

            experiment = comet_ml.start(project_name="p", experiment_key=key)
            experiment.log_parameters(config_of(seed))
            for step, row in rows_of(seed, steps):
                experiment.log_metrics(row, step=step)
            experiment.end()


def read_wandb():
    import rankzero.wandb as wandb

    for seed, run in enumerate(wandb.Api().runs("team/p")):
        assert (run.config, run.job_type) == (config_of(seed), "fit")
        rows = run.scan_history()
        assert all(row["_timestamp"] >= row["_runtime"] >= 0 for row in rows)
        both = [{key: row[key] for key in ("_step", "loss", "epoch")} for row in rows if "epoch" in row]
        assert run.history(keys=["loss", "epoch"], pandas=False) == both
        values = [[name, row["_step"], row[name]] for row in rows for name in row if name[0] != "_"]
        yield run.id, values, {name: value for name, value in run.summary.items() if name[0] != "_"}


def read_comet():
    import rankzero.comet as comet_ml

    for seed, experiment in enumerate(comet_ml.API().get("team", "p")):
        parameters = {one["name"]: one["valueCurrent"] for one in experiment.get_parameters_summary()}
        lr = str(config_of(seed)["opt"]["lr"])
        logged = {"seed": str(seed), "opt|lr": lr, "opt|warm|on": "true", "act": "relu"}
        assert {name: text for name, text in parameters.items() if not name.startswith("run_arg")} == logged
        values = [[m["metricName"], m["step"], float(m["metricValue"])] for m in experiment.get_metrics()]
        last = {one["name"]: float(one["valueCurrent"]) for one in experiment.get_metrics_summary()}
        yield experiment.key, values, last


if action == "read":
    print(json.dumps(list(read_wandb() if library == "wandb" else read_comet())))
else:
    log(range(int(action), int(action) + 300))
