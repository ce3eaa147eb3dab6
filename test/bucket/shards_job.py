"""`train STEP` saves a sharded checkpoint and an image on each rank. `evaluate` and `read` check them."""

import os
import sys
import time
from pathlib import Path
from random import Random

import numpy
import rankzero


def shard(step, rank):
    return Random(10 * step + rank).randbytes(400_000)


def check(folder, step):
    assert [Path(folder, "shard-%d" % rank).read_bytes() == shard(step, rank) for rank in (0, 1)] == [
        True
    ] * 2


def train(step):
    run = rankzero.init()
    if run.resumed:
        check(run.use("ckpt"), step - 1)
    run.log({"loss": step}, step=step)
    run.image(
        "rank-%d" % run.rank, numpy.frombuffer(shard(step, run.rank), "uint8").reshape(500, -1), step=step
    )
    folder = Path.home() / "ckpt"
    folder.mkdir()
    (folder / ("shard-%d" % run.rank)).write_bytes(shard(step, run.rank))
    version = run.artifact("ckpt", folder, step=step, sharded=True)
    if step == 1:
        print(version.wait(), flush=True)
        time.sleep(600)


def evaluate(step):
    run = rankzero.init()
    check(run.use("ckpt"), step)
    run.log({"score": 1}, step=step)
    run.artifact("report", b"fine")


def read(steps):
    from PIL import Image

    images = rankzero.read().assets
    print(sum(Image.open(one["path"]).tobytes() == shard(one["step"], int(one["name"][5])) for one in images))
    for step in range(1, steps + 1):
        out = os.path.expanduser("~/out-%d" % step)
        rankzero.artifacts().get("ckpt:%d" % step, out)
        check(out, step)


globals()[sys.argv[1]](int(sys.argv[2]))
