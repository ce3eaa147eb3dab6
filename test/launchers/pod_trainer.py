"""Logs 100 * T_LAUNCH + rank until step T_STEPS, starting from the step in its checkpoint file.

With T_HANG it then waits to be killed.
"""

import argparse
import os
import pathlib
import signal

import rankzero

parser = argparse.ArgumentParser()
parser.add_argument("--checkpoint", type=pathlib.Path)
checkpoint = parser.parse_args().checkpoint

run = rankzero.init()
first = int(checkpoint.read_text()) if checkpoint is not None and checkpoint.exists() else 0
if first > 0:
    run.resume(step=first)
for step in range(first, int(os.environ["T_STEPS"])):
    run.log({"loss": 100 * int(os.environ["T_LAUNCH"]) + run.rank}, step=step)
if "T_HANG" in os.environ:
    signal.pause()
run.end()
