"""`should_stop()`: rankzero brings a request to some ranks, and the job's own collective agrees on it."""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .._base.format import STOP_AT, STOPPABLE_AT, Kind
from .._base.messages import say_once

Agree = Callable[[bool], Any]

NO_COLLECTIVE = (
    "it returns False, because torch.distributed is not initialized and the ranks cannot agree. "
    "Pass agree, a function that returns whether its argument is true on any rank"
)


class StopFlag:
    """The request in the journal of one run."""

    def __init__(self, recorder: Any) -> None:
        self.has_stopped = False
        self._recorder = recorder
        self._is_announced = False

    def read(self) -> bool:
        if self.has_stopped or not self._recorder.is_open:
            return self.has_stopped
        # Opened each time, because a deleted journal is recreated.
        with suppress(OSError), open(self._recorder.journal.path, "r+b", buffering=0) as file:
            if not self._is_announced:
                self._is_announced = True
                self._record({"type": "stoppable"})
                os.pwrite(file.fileno(), b"\1", STOPPABLE_AT)
            return os.pread(file.fileno(), 1, STOP_AT) == b"\1"
        return False

    def stop(self) -> None:
        step = self._recorder.state._step
        if not self.has_stopped and self._recorder.is_open:
            self._record({"type": "stopped", "step": None if step < 0 else step})
        self.has_stopped = True

    def _record(self, event: dict[str, Any]) -> None:
        self._recorder.submit("should_stop", None, lambda: self._recorder.payload(Kind.event, event))


latest: StopFlag | None = None
"""That of the last call, so that an outer loop still sees the stop after the end of the run."""


def should_stop(flag: StopFlag | None, world_size: int, agree: Agree | None) -> bool:
    """`flag` is None in a process that records nothing, which still takes part in the collective."""
    global latest
    latest = flag
    dist: Any = sys.modules.get("torch.distributed")
    if agree is None and hasattr(dist, "is_initialized") and dist.is_initialized():
        agree = _on_any_rank
    if agree is None and world_size > 1 and not (flag and flag.has_stopped):
        say_once("rankzero", "should_stop()", NO_COLLECTIVE)
        return False
    own = flag is not None and flag.read()
    result = own if agree is None else bool(agree(own))
    if result and flag is not None:
        flag.stop()
    if result:
        _tell_launcher()
    return result


def _tell_launcher() -> None:
    """Creates the file that `session.run()` looks for, in lib/launch/launcher-api/session-launch.ts."""
    path = os.environ.get("RANKZERO_STOPPED_FILE")
    try:
        if path:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600))
    except OSError as error:
        why = "the launcher may treat this training as complete. Make the directory writable: %s" % error
        say_once("rankzero", "should_stop()", why)


def _on_any_rank(own: bool) -> Any:
    torch: Any = sys.modules["torch"]
    count = torch.tensor([int(own)], dtype=torch.int32, device=_collective_device(torch))
    # PyTorch 2.5 also creates a context on the current GPU, which is GPU 0 without set_device().
    with torch.cuda.device_of(count):
        torch.distributed.all_reduce(count)
    return count.item()


def _collective_device(torch: Any) -> Any:
    """The CPU if the default group has a backend for it, since reading the result then waits for no GPU."""
    dist = torch.distributed
    if hasattr(dist, "get_backend_config"):
        kinds = [pair.split(":")[0] for pair in dist.get_backend_config().split(",")]
    else:
        kinds = ["cuda" if dist.get_backend() == "nccl" else "cpu"]
    if "cpu" in kinds:
        return "cpu"
    bound = getattr(dist.group.WORLD, "bound_device_id", None)
    if bound is not None or kinds[0] != "cuda" or torch.cuda.current_device() != 0:
        return bound or kinds[0]
    # Without set_device(), GPU 0 is current on every rank, and NCCL refuses ranks that share a GPU.
    count = torch.cuda.device_count()
    usual = int(os.environ.get("LOCAL_RANK", dist.get_rank())) % count
    # The order is fixed, because a rank that changes its GPU waits alone for a new communicator.
    # GPU 0 is last, because torch.load() often leaves memory there.
    return "cuda:%d" % next(filter(torch.cuda.memory_reserved, [usual, *range(1, count), 0]), usual)
