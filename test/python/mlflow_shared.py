"""Processes log to the live MLflow run of a driver. It prints what `get_metric_history` returns."""

import json
import multiprocessing
import subprocess
import sys

import mlflow


def by_client(run_id, name, base):
    for step in range(2):
        mlflow.MlflowClient().log_metric(run_id, name, base + step, step=step)


def by_start_run(run_id, name, base):
    with mlflow.start_run(run_id=run_id):
        for step in range(2):
            mlflow.log_metric(name, base + step)


def fork(run_id, name):
    for base in (0, 10):
        child = multiprocessing.get_context("fork").Process(target=by_client, args=(run_id, name, base))
        child.start()
        child.join()


def start(run_id, name):
    for base in ("0", "10"):
        subprocess.run([sys.executable, __file__, run_id, name, base], check=True)


def drive():
    with mlflow.start_run() as run:
        run_id = run.info.run_id
        fork(run_id, "client")
        mlflow.log_metric("client", 20, step=0)
        start(run_id, "subprocess")
        names = ("client", "subprocess")
        client = mlflow.MlflowClient()
        history = {name: client.get_metric_history(run_id, name) for name in names}
        print(json.dumps({name: sorted(one.value for one in each) for name, each in history.items()}))


if __name__ == "__main__":
    if len(sys.argv) > 1:
        by_start_run(sys.argv[1], sys.argv[2], int(sys.argv[3]))
    else:
        drive()
