"""Runs each loop of a table in a forked process, and prints what it has logged as a line of JSON.

The argument is a JSON list of loops. chart-steps.long.test.ts describes their fields.
"""

import gc
import json
import os
import sys
import traceback
from pathlib import Path
from types import FunctionType, SimpleNamespace
from typing import Any
from unittest import mock

import rankzero
import torch
from rankzero import wandb
from rankzero._logger import agent, diagnosis

from ..unit.support import Journal


class Loop:
    def __init__(self, options: dict[str, Any]) -> None:
        self.options = options
        self.logger: Any = wandb.init() if options.get("counts") == "rows" else rankzero.init()
        self.run = getattr(self.logger, "_ours", self.logger)
        self.weight = torch.nn.Parameter(torch.zeros(1))
        self.optimizer = torch.optim.SGD([self.weight], lr=1)

    def step_of(self, update: int, micro: int) -> int | None:
        get = self.options.get
        index = update % get("epoch", 10**6)
        steps = {
            "updates": index,
            "micro": index * get("accumulation", 1) + micro,
            "tokens": 512 * index + index * index,
            "epochs": update // 5,
        }
        is_counted = get("counts") in ("calls", "rows")
        return None if is_counted else get("first", 0) + steps[get("counts", "updates")]

    def log(self, place: str, update: int, micro: int) -> None:
        is_due = update % self.options.get("every", 1) == self.options.get("phase", 0)
        for name, where in (("lr", self.options["log"]), ("loss", self.options.get("loss"))):
            if where == place and is_due:
                rate = self.optimizer.param_groups[0]["lr"]
                self.logger.log({name: rate}, step=self.step_of(update, micro))

    def train(self, begin: int, end: int) -> None:
        get, last = self.options.get, self.options.get("accumulation", 1) - 1
        for update in range(begin, end):
            self.state = SimpleNamespace(global_step=update)
            self.optimizer.param_groups[0]["lr"] = (update + 1) / 1024
            if get("evaluation") == "top" and update % 4 == 0:
                self.run.log({"val": 1}, step=update)
            self.log("top", update, last)
            for micro in range(last + 1):
                is_fault = (update, micro) == (get("at"), last)
                if is_fault and get("fault") != "nan":
                    self.stop()
                ((self.weight - 1).square().sum() * (float("nan") if is_fault else 1)).backward()
                self.log("backward", update, micro)
                if micro == last:
                    self.log("before", update, micro)
                    if get("optimizer", True):
                        self.optimizer.step()
                        self.optimizer.zero_grad()
                    self.log("after", update, micro)
                self.log("end", update, micro)
            if get("evaluation") == "next" and update % 4 == 3:
                self.run.log({"val": 1}, step=update + 1)
            if get("evaluation") == "row" and update % 4 == 3:
                self.logger.log({"val": 1})

    def trainer(self, begin: int, end: int) -> None:
        FunctionType(Loop.train.__code__, {**globals(), "__name__": "transformers.trainer"})(self, begin, end)

    def update(self, update: int) -> None:
        self.optimizer.param_groups[0]["lr"] = (update + 1) / 1024
        self.optimizer.step()

    def alternate(self, begin: int, end: int) -> None:
        for update in range(begin, end, 2):
            self.update(update)
            self.log("after", update, 0)
            self.update(update + 1)
            self.log("after", update + 1, 0)

    def defer(self, begin: int, end: int) -> None:
        for update in range(begin, end + 1):
            if update > begin:
                self.log("after", update - 1, 0)
            if update < end:
                self.update(update)

    def stop(self) -> None:
        """A crash or a hang writes a record, and a kill leaves only the counters."""
        if self.options["fault"] == "record":
            diagnosis._loaded().current().emit("crash")
        self.report()

    def play(self) -> None:
        get, updates = self.options.get, self.options.get("updates", 12)
        if get("initial"):
            self.run.log({get("initial"): -1}, step=0)
        if get("resume") is None:
            getattr(self, get("layout", "train"))(0, updates)
        else:
            self.train(0, 5)
            state = self.run.state_dict()
            self.train(5, 8)
            self.run.log({"resumed": 1}, step=self.run._step)
            if get("resume") == "state":
                self.run.load_state_dict(state)
            else:
                self.run.resume(self.step_of(5, 0))
            self.train(5, updates)
        rankzero.end()
        self.report()

    def report(self) -> None:
        logged = Journal(Path(self.run._journal.path)).logged
        print(json.dumps({"pid": os.getpid(), "logged": logged}), flush=True)
        os._exit(0)


def main() -> None:
    torch.optim.SGD([torch.zeros(1)], lr=1)  # The first optimizer imports much of PyTorch.
    mock.patch.object(agent.AgentKeeper, "_start").start()
    gc.freeze()  # Otherwise each child may begin with a full collection of PyTorch's objects.
    for options in json.loads(sys.argv[1]):
        if os.fork() == 0:
            try:
                Loop(options).play()
            finally:
                traceback.print_exc()
                os._exit(1)
        assert os.wait()[1] == 0, options


main()
