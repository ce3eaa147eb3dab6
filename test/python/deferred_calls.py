"""Trains, defers one call of each kind, and ends at MOMENT, by SIGNAL or else normally."""

import os
import signal
import sys
import time
from pathlib import Path

from rankzero._base.format import ACKED
from rankzero._journal.header import agent_cell_in
from rankzero._logger import trainings

MOMENT, SIGNAL = sys.argv[1:]


def reach(moment):
    if moment != MOMENT:
        return
    Path("reached-%d" % last.rank).touch()
    while len(list(Path().glob("reached-*"))) < last.world_size:
        time.sleep(0.01)
    if SIGNAL != "exit":
        os.kill(os.getpid(), getattr(signal, SIGNAL))
        time.sleep(600)
    sys.exit()


def await_delivery():
    """The agent has then had the chance to do the wrong thing."""
    seq = last._journal.seq()
    while agent_cell_in(last._journal.path, ACKED) in range(seq):
        time.sleep(0.01)
    time.sleep(1)


def begin():
    if MOMENT == "between":
        last.end()
        await_delivery()
        reach("between")
    return trainings.begin({"name": "next"})


last = trainings.begin({"name": "last"})
for _ in range(2):
    last.log({"score": 1, "again": 1})

early = trainings.defer({})
early.log({"score": 2})
early.log({"again": 2}, step=1)
early.config["fold"] = 2
early.summary["best"] = 2
early.other("split", "b")
early.tags(tag for tag in ["early"])
file = Path("split-%d" % last.rank)
file.write_text("kept")
early.asset(file, "split")
file.write_text("overwritten")
assert early.use(Path(__file__).as_uri()) == __file__
# Another logger, which never trains.
trainings.defer({}).log({"test": 1}, step=0)
reach("at once")
await_delivery()
reach("deferred")
early.settle(begin)
reach("begun")
