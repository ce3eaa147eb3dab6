"""Continues the stack of a rank that waits for its DataLoader with that of the worker it waits for.

Each worker listens on the FIFO `worker-<pid>` in its rank's probe. An abort ends the workers through it too.
"""

import json
import os
import time
from typing import Any

from .._base.interrupts import raise_if_foreign, suppress_own
from .._base.patches import replace
from .._base.process import remove_file
from .boot import read_mark
from .listener import STACK, Listener, frames_from, main_frame, stack_of

PREFIX = "worker-"
ANSWER_S = 0.25
"""Seconds to wait for a worker. One that takes longer holds its GIL."""


def watch_workers(module: Any, name: str) -> None:
    original = getattr(module, name)

    def wrapper(*args: Any) -> Any:
        with suppress_own(Exception):  # A rank without a probe has no directory.
            _listen(read_mark()[2])
        return original(*args)

    replace(module, name, wrapper)


def _listen(directory: str) -> None:
    # Most loaders start new workers in every epoch.
    for name in os.listdir(directory):
        if name.startswith(PREFIX) and not _is_other_process(int(name[len(PREFIX) :].partition(".")[0])):
            remove_file(os.path.join(directory, name))
    fifo = os.path.join(directory, "%s%d" % (PREFIX, os.getpid()))
    Listener(fifo, fifo + ".json", _own_stack).start()


def _is_other_process(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError as error:
        raise_if_foreign(error)
        return False
    return pid != os.getpid()


def _own_stack() -> list[dict[str, Any]]:
    """A forked worker still has the frames of its rank below its own."""
    frames = stack_of(frames_from(main_frame()))
    return frames[next((at for at, each in enumerate(frames) if each["function"] == "_worker_loop"), 0) :]


def awaited_stack(directory: str, batches: Any) -> list[dict[str, Any]]:
    """The frames of the worker whose batch the iterator `batches` needs next. Empty if there is none."""
    with suppress_own(Exception):
        worker = batches._workers[batches._task_info[batches._rcvd_idx][0]]
        fifo = os.path.join(directory, "%s%d" % (PREFIX, worker.pid))
        remove_file(fifo + ".json")
        requests = os.open(fifo, os.O_WRONLY | os.O_NONBLOCK)
        try:
            os.write(requests, STACK)
        finally:
            os.close(requests)
        until = time.monotonic() + ANSWER_S
        while not os.path.exists(fifo + ".json") and time.monotonic() < until:
            time.sleep(0.01)
        with open(fifo + ".json", "rb") as file:
            return list(json.load(file))
    return []
