"""usage: doctor_faults.py SCRIPT JOB DEVICE   Runs a job of `doctor --gpu` with a faulty rankzero."""

import os
import runpy
import sys
import threading
import time
from contextlib import suppress
from types import SimpleNamespace

import torch

del sys.argv[0]
SCRIPT, JOB, DEVICE = sys.argv


def query_forever():
    """From another thread, that invalidates a graph capture."""
    event = torch.cuda.current_stream().record_event()
    while True:
        with suppress(RuntimeError):
            event.query()
        time.sleep(0.05)


def faulty_init():
    run = init()
    if DEVICE == "cuda":
        threading.Thread(target=query_forever, daemon=True).start()

    def log(values, step, weight):
        torch.rand(1)  # The training then gets other random numbers.
        for value in values.values():
            value.item()
        run.log({name: value.half() for name, value in values.items()}, step=step, weight=weight)

    return SimpleNamespace(log=log)


if JOB == "logged":
    import rankzero

    init, rankzero.init = rankzero.init, faulty_init
elif JOB == "faults":
    # The faults then happen on other ranks than the test expects.
    torch.distributed.get_rank = lambda *_: 1 - int(os.environ["RANK"])
runpy.run_path(SCRIPT, run_name="__main__")
