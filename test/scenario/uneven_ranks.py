"""Makes the calls of each rank on standard input through its API, and prints what the journals hold."""

import json
import os
import sys

import rankzero
from rankzero import comet, tensorboard, wandb
from rankzero._base.format import Kind

from ..unit.drop_ins import CometTest


def with_python():
    run = rankzero.init()
    return lambda values, step: run.log(values, step=step), run.end


def with_wandb():
    run = wandb.init()
    return lambda values, step: run.log(values, step=step), run.finish


def with_comet():
    experiment = comet.Experiment(auto_output_logging=None, auto_metric_logging=False)
    return lambda values, step: experiment.log_metrics(values, step=step), experiment.end


def with_tensorboard():
    writer = tensorboard.SummaryWriter("logs")

    def log(values, step):
        for name, value in values.items():
            writer.add_scalar(name, value, step)

    return log, writer.close


def with_mlflow():
    from mlflow.entities import Metric
    from rankzero._compat.mlflow.record import Record
    from rankzero._compat.mlflow.writer import Host, Writer

    writer = Writer(Record("run"), Host(rankzero.init()), "")

    def log(values, step):
        writer.log_metrics([Metric(name, value, 0, step or 0) for name, value in values.items()])

    return log, rankzero.end


def records_of(api, rank, size, calls):
    client = CometTest()
    client.setUp()
    try:
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE=str(size))
        log, end = globals()["with_" + api]()
        for call in calls:
            log(call["values"], call.get("step"))
        end()
        journal = client.journal()
    finally:
        client.doCleanups()
    marks = [record.get("mark", 0) for record in journal.records if record["kind"] == Kind.values]
    return [[step, values, mark] for (step, values), mark in zip(journal.logged, marks)]


api, jobs = json.load(sys.stdin)
json.dump(
    [[records_of(api, rank, len(job), calls) for rank, calls in enumerate(job)] for job in jobs], sys.stdout
)
