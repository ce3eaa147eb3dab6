"""A worker of an elastic Horovod job that grows, loses rank 0, gets a replacement, and shrinks.

It appends each loss to `trained`, with the number of resets so far, which all workers agree on.
"""

import json
import os
import signal
import sys
import time
from pathlib import Path

import horovod.torch as hvd
import rankzero
import rankzero.wandb
import torch

# Horovod orders the first hosts at random, so the job begins with h1 alone.
HOSTS_AT = {0: "h0:1 h1:1", 4: "h0:1 h1:1 h2:1", 16: "h0:2 h2:1", 24: "h0:2"}
CRASH_AT, COMMIT_EVERY, STEPS = 11, 4, 32

hvd.init()
tracker = rankzero.wandb if "wandb" in sys.argv else rankzero
run = tracker.init(project="p", **({"key": "k", "resume": "allow"} if "key" in sys.argv else {}))
model = torch.nn.Linear(1, 1)
optimizer = hvd.DistributedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model.named_parameters())
worker = os.environ["HOROVOD_HOSTNAME"] + ":" + os.environ["HOROVOD_LOCAL_RANK"]


def await_hosts(state):
    hosts = HOSTS_AT.get(state.step, "").split()
    if hosts and hvd.rank() == 0:
        Path("hosts.new").write_text("\n".join(hosts))
        os.rename("hosts.new", "hosts")
    while hosts and hvd.size() != sum(int(host[-1]) for host in hosts):
        time.sleep(0.2)
        state.commit()


@hvd.elastic.run
def train(state):
    state.resets += 1
    state.commit()
    while state.step < STEPS:
        await_hosts(state)
        if state.step == CRASH_AT and worker == "h1:0":
            os.kill(os.getpid(), signal.SIGKILL)
        optimizer.zero_grad()
        model(torch.ones(1)).sum().backward()
        optimizer.step()
        loss = 1000 * state.resets + 100 * int(worker[1]) + 50 * int(worker[3]) + state.step
        run.log({"loss": loss}, step=None if "stepless" in sys.argv else state.step)
        with open("trained", "a") as file:
            print(json.dumps({"step": state.step, "resets": state.resets, "loss": loss}), file=file)
        if hvd.rank() == 0 and state.step % 5 == 0 and "plain" not in sys.argv:
            run.log({"accuracy": 1}, step=None if "stepless" in sys.argv else state.step)
        state.step += 1
        if state.step % COMMIT_EVERY == 0:
            state.commit()


train(hvd.elastic.TorchState(model, optimizer, step=0, resets=0))
sys.exit("fails" in sys.argv)
