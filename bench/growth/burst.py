"""Logs 20 metrics per step as fast as it can. usage: burst.py own|comet STEPS"""

import sys
from collections.abc import Callable

import rankzero

log: Callable[..., object]
if sys.argv[1] == "comet":
    from rankzero.comet import Experiment

    log = Experiment(project_name="burst").log_metrics
else:
    log = rankzero.init(project="burst").log
names = ["metric%d" % i for i in range(20)]
for step in range(int(sys.argv[2])):
    log(dict.fromkeys(names, 1 / (step + 1)), step=step)
