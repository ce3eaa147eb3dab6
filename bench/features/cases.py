"""Times one feature of rankzero or of its peer, and prints the seconds: cases.py CASE rankzero|peer SIZE.

Each case sets up its input, and returns the work to time. Work that waits for another process is timed by the
wall clock, like all the rest.
"""

import itertools
import os
import statistics
import sys
import tempfile
import time
import wave
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import rankzero

Work = Iterator[Callable[[], Any]]
REPEATS = 3
numpy: Any = import_module("numpy")


def open_mlflow(is_ours: bool) -> Any:
    mlflow: Any = import_module("mlflow")
    mlflow.set_tracking_uri("rankzero://" if is_ours else Path("mlruns").absolute().as_uri())
    return mlflow


def open_wandb(is_ours: bool) -> Any:
    return import_module("rankzero.wandb" if is_ours else "wandb")


def open_run() -> rankzero.Run:
    run = rankzero.init(project="bench")
    assert run.dir, "the daemons have started"
    return run


def make_files(count: int) -> str:
    folder = tempfile.mkdtemp(dir=".")
    for index in range(count):
        Path(folder, f"{index}.bin").write_bytes(os.urandom(1000))
    return folder


def mlflow_runs(is_ours: bool, size: int) -> Work:
    mlflow = open_mlflow(is_ours)

    def search(trials: int = size) -> None:
        for trial in range(trials):
            with mlflow.start_run():
                mlflow.log_metric("score", trial)

    search(1)
    return itertools.repeat(search)


def wandb_runs(is_ours: bool, size: int) -> Work:
    wandb = open_wandb(is_ours)

    def search(trials: int = size) -> None:
        for trial in range(trials):
            with wandb.init(project="bench") as run:
                run.log({"score": trial, "length": len(run.id)})

    search(1)
    return itertools.repeat(search)


def mlflow_download(is_ours: bool, size: int) -> Work:
    mlflow = open_mlflow(is_ours)
    run_id = mlflow.start_run().info.run_id
    mlflow.log_artifacts(make_files(size), "files")
    assert len(mlflow.MlflowClient().list_artifacts(run_id, "files")) == size
    while True:
        folder = tempfile.mkdtemp(dir=".")
        yield partial(mlflow.artifacts.download_artifacts, None, run_id, "files", folder)


def small_files(is_ours: bool, size: int) -> Work:
    mlflow = open_mlflow(is_ours)
    run_id = mlflow.start_run().info.run_id
    while True:
        folder = make_files(size)
        # It waits until the files of the last repeat are stored.
        mlflow.MlflowClient().list_artifacts(run_id)
        yield partial(mlflow.log_artifacts, folder, os.path.basename(folder))


def small_images(is_ours: bool, size: int) -> Work:
    image: Any = import_module("PIL.Image")
    log = open_run().image if is_ours else lambda name, pixels: image.fromarray(pixels).save(name + ".png")
    for repeat in itertools.count():
        batch = numpy.random.randint(256, size=(size, 32, 32, 3), dtype="uint8")
        yield partial(list, map(log, [f"{repeat}-{at}" for at in range(size)], batch))


def audio(is_ours: bool, size: int) -> Work:
    def write(name: str, samples: Any) -> None:
        with wave.open(name, "wb") as file:
            file.setparams((1, 2, 44_100, 0, "NONE", ""))
            file.writeframes((samples.clip(-1, 1) * 32_767).round().astype("int16").tobytes())

    log = open_run().audio if is_ours else write
    while True:
        clip = numpy.random.uniform(-0.5, 0.5, size * 44_100).astype("float32")
        yield partial(log, "clip", clip)


def table(is_ours: bool, size: int) -> Work:
    pandas: Any = import_module("pandas")
    log = open_run().table if is_ours else lambda name, frame: frame.to_csv(name, index=False)
    while True:
        columns = {"id": range(size), "text": [f"sample {at}" for at in range(size)]}
        scores = {f"p{at}": numpy.random.rand(size).astype(f"float{32 << at % 2}") for at in range(8)}
        yield partial(log, "table", pandas.DataFrame({**columns, **scores}))


def define_metric(is_ours: bool, size: int) -> Work:
    wandb = open_wandb(is_ours)
    while True:
        wandb.init(project="bench").log({"norm": {f"layer{at}": 0.5 for at in range(size)}})
        yield lambda: [wandb.define_metric(f"ap/{at}", summary="max") for at in range(size)]
        wandb.finish()


def definitions(_: bool, size: int) -> Work:
    """Names and patterns with a best value, between calls that log them, until the run can be read."""

    def job() -> None:
        run = open_run()
        for at in range(size):
            run.define(f"class/{at}/ap", best="max")
        run.log({f"class/{at}/ap": 0.5 for at in range(size)}, step=0)
        for at in range(size):
            run.define(f"*/layer{at}/*", best="min", merge="mean")
            run.log({f"norm/layer{at}/weight": 0.5}, step=1)
        run.end()
        assert run.dir is not None
        assert rankzero.read(run.dir).status["metricCount"] == 2 * size

    return itertools.repeat(job)


def api_runs(is_ours: bool, size: int) -> Work:
    """It reads the runs in RANKZERO_DIR."""

    def read() -> None:
        runs = open_wandb(True).Api().runs("bench") if is_ours else []
        found = [dict(run.summary) for run in runs] if is_ours else rankzero.runs().to_pandas()
        assert len(found) == size

    read()
    return itertools.repeat(read)


def rows(is_ours: bool, size: int) -> Work:
    """It reads the run in RANKZERO_DIR, or the same rows from one Parquet file."""
    pandas: Any = import_module("pandas")
    frame = rankzero.read().rows().to_pandas()
    assert len(frame) == size
    frame.to_parquet("rows.parquet")
    del frame
    read = (
        (lambda: rankzero.read().rows().to_pandas())
        if is_ours
        else lambda: pandas.read_parquet("rows.parquet")
    )
    return itertools.repeat(read)


def seconds_of(work: Callable[[], Any]) -> float:
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


case, side, count = sys.argv[1:]
works = globals()[case](side == "rankzero", int(count))
print("seconds", statistics.median(seconds_of(next(works)) for _ in range(REPEATS)))
