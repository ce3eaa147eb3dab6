"""Runs generated MLflow calls against MLflow's file store and against rankzero.

`write FIRST SEEDS PER_RUN` logs, and compares what the writing process reads back.
`read` prints what another process reads from both stores.
"""

import itertools
import json
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import mlflow
from mlflow.entities import Metric, ViewType

STORES = {"expected": "file://" + os.path.abspath("reference"), "actual": "rankzero://"}
# `trial/loss` of a run has the stored name of `loss` in its nested run `trial`.
METRICS = ["loss", "trial/loss"]
NAMES = ["trial", "trial", "trial-2"]
PARAMS = [1, 1.0, 1e-5, "007", None, True, "text", 2**70, float("nan"), [1, 2]]
STEPS = [None, None, None, 0, 1, 1, 2, 3, 7, -1]
FILTERS = [
    "tags.stage = 'a'",
    "tags.stage != 'a'",
    "tags.`trial/stage` = 'b'",
    "metrics.loss > 0.5",
    "params.p0 = '1.0'",
    "attributes.status = 'FAILED'",
    "attributes.run_name = 'trial'",
]
# MLflow breaks a tie between equal timestamps by value.
clock = itertools.count(int(time.time() * 1000))


def log_something(client, run, rng):
    kind = rng.choice(["metric"] * 5 + ["batch", "param", "tag", "tag", "untag"])
    tag = rng.choice(["stage", "trial/stage", "mlflow.note.content"])
    if kind == "metric":
        value = rng.choice([rng.random()] * 8 + [float("inf"), float("nan")])
        client.log_metric(run, rng.choice(METRICS), value, next(clock), rng.choice(STEPS))
    elif kind == "batch":
        points = [Metric(rng.choice(METRICS), rng.random(), next(clock), rng.randrange(3)) for _ in range(4)]
        client.log_batch(run, points)
    elif kind == "param":
        client.log_param(run, "p%d" % len(client.get_run(run).data.params), rng.choice(PARAMS))
    elif kind == "untag" and tag in client.get_run(run).data.tags:
        client.delete_tag(run, tag)
    else:
        client.set_tag(run, tag, rng.choice("ab"))


def play(client, outer, seed):
    rng = random.Random(seed)

    def in_thread(label):
        run = client.create_run("0", run_name="trial", tags={"label": label}).info.run_id
        own = random.Random(label)
        for _ in range(8):
            log_something(client, run, own)
        client.set_terminated(run, own.choice(["FINISHED", "FAILED"]))
        return run

    with ThreadPoolExecutor(2) as pool:
        runs = [outer, *pool.map(in_thread, ["%d thread %d" % (seed, nth) for nth in range(2)])]
    with mlflow.start_run(run_name=rng.choice(NAMES), nested=True, tags={"label": "%d nested" % seed}) as run:
        runs.append(run.info.run_id)
        for _ in range(40):
            log_something(client, rng.choice(runs), rng)
    if rng.random() < 0.5:
        client.update_run(rng.choice(runs), name="renamed")
    if rng.random() < 0.3:
        client.delete_run(runs[1])


def described(client, with_history):
    runs = client.search_runs(["0"], run_view_type=ViewType.ALL)
    labels = {run.info.run_id: run.data.tags["label"] for run in runs}
    assert len(set(labels.values())) == len(runs), labels
    found = {}
    for run in runs:
        tags = run.data.tags
        history = {key: client.get_metric_history(run.info.run_id, key) for key in with_history(run)}
        found[tags["label"]] = {
            "info": [run.info.run_name, run.info.status, run.info.lifecycle_stage],
            "params": run.data.params,
            "tags": {**tags, "mlflow.parentRunId": labels.get(tags.get("mlflow.parentRunId"))},
            "latest": {key: repr(float(value)) for key, value in run.data.metrics.items()},
            "history": {
                key: ["%d %r" % (one.step, float(one.value)) for one in sorted(points, key=lambda m: m.step)]
                for key, points in history.items()
            },
        }
    return found


def write(first, seeds, per_run):
    seen = []
    for uri in STORES.values():
        mlflow.set_tracking_uri(uri)
        client, outers = mlflow.MlflowClient(), []
        for begin in range(first, first + seeds, per_run):
            with mlflow.start_run(run_name="outer", tags={"label": "%d outer" % begin}) as outer:
                outers.append(outer.info.run_id)
                for seed in range(begin, begin + per_run):
                    play(client, outer.info.run_id, seed)
        client.set_tag(outers[0], "stage", "late")
        client.log_metric(outers[0], "late", 0.25, next(clock), 3)
        seen.append(described(client, lambda run: []))
    for label, expected in seen[0].items():
        assert seen[1][label] == expected, (label, seen[1][label], expected)


def read():
    result = {}
    for name, uri in STORES.items():
        client = mlflow.MlflowClient(uri)
        searches = {
            text: sorted(run.data.tags["label"] for run in client.search_runs(["0"], text))
            for text in FILTERS
        }
        result[name] = {"runs": described(client, lambda run: run.data.metrics), "searches": searches}
    print(json.dumps(result))


if sys.argv[1] == "write":
    write(*map(int, sys.argv[2:]))
else:
    read()
