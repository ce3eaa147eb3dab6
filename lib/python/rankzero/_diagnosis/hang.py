"""Gives the agent the main thread's stack on request, without ptrace (see lib/agent/probes/control.ts).

A thread sleeps on the FIFO `requests` and answers in `stack.json`. It cannot run while another thread holds
the GIL. For that case `faulthandler` writes to `stack.txt` on the signal that the file `signal` names.
"""

import faulthandler
import os
import signal
import sys
import threading
import time
from types import FrameType
from typing import Any, Dict, Optional, Tuple

from . import format
from .flight_recorder import pending_collective
from .listener import Listener, main_frame, main_stack, private
from .probe import Probe

SIGNAL_OFFSET = 21
"""From SIGRTMIN. Lightning, NCCL and submitit use SIGUSR1 and SIGUSR2, and Go programs forward SIGURG."""
BLOCKED_S = 0.05
"""Seconds that the main thread must stay at one instruction to count as blocked."""


def install(probe: Probe) -> None:
    responder = Responder(probe)
    probe.on("close", responder.close)
    probe.on("exit", responder.exiting)
    if sys.version_info >= (3, 12):
        probe.on("before_fork", responder.stop)
        probe.on("after_fork", responder.start)
    responder.start()
    responder.register_signal()


class Responder:
    def __init__(self, probe: Probe) -> None:
        self._probe = probe
        self._pid = os.getpid()
        self._signal = self._dump = -1
        self._is_closed = self._is_exiting = False
        self._previous: Optional[Tuple[Any, ...]] = None
        self._listener = Listener(self._path("requests"), self._path("stack.json"), self._answer)

    def _path(self, name: str) -> str:
        return os.path.join(self._probe.directory, name)

    def register_signal(self) -> None:
        if not hasattr(signal, "SIGRTMIN"):
            return
        number = signal.SIGRTMIN + SIGNAL_OFFSET
        if signal.getsignal(number) != signal.SIG_DFL:
            return
        self._dump = os.open(self._path("stack.txt"), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        # Walking the frames of other threads from a signal handler can crash (CPython issue 116008).
        faulthandler.register(number, self._dump, all_threads=False)
        self._signal = number
        with open(self._path("signal"), "w", opener=private) as file:
            file.write(str(number))

    def start(self) -> None:
        if not self._is_closed and not self._is_exiting:
            self._listener.start()

    def stop(self) -> None:
        self._listener.stop()

    def exiting(self) -> None:
        """A daemon thread that is inside PyTorch when the interpreter finalizes aborts the process."""
        self._is_exiting = True

    def close(self) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        if os.getpid() == self._pid:
            self.stop()
        if self._signal >= 0:
            faulthandler.unregister(self._signal)
        if self._listener.close() and self._dump >= 0:
            os.close(self._dump)

    def _answer(self) -> Dict[str, Any]:
        before = self._position()
        time.sleep(BLOCKED_S)
        position = self._position()
        record: Dict[str, Any] = {"frames": main_stack(), "thread": threading.get_native_id()}
        if position == before and not self._is_exiting:
            if _reads_stdin(main_frame()):
                record["prompt"] = True
            # A query would invalidate a graph capture in progress, also one that C++ code has begun.
            may_query = position == self._previous and not self._probe.is_capturing
            record.update(pending_collective(include_nccl=may_query))
            self._probe.fire("stack", record, may_query)
        self._previous = position
        return record

    def _position(self) -> Tuple[Any, ...]:
        """Refers to no frame, since that would keep the frame's tensors alive."""
        frame, counters = main_frame(), self._probe.counters
        place = (id(frame.f_code), frame.f_lasti) if frame is not None else None
        return place, counters[format.STEPS], counters[format.COLLECTIVES]


def _reads_stdin(frame: Optional[FrameType]) -> bool:
    """Whether the current line uses `input` or `stdin`. Built-in functions have no frame to recognize."""
    names = ("input", "stdin")
    if frame is None or not set(names) & set(frame.f_code.co_names):
        return False
    import dis

    starts, line = dict(dis.findlinestarts(frame.f_code)), None
    for instruction in dis.get_instructions(frame.f_code):
        line = starts.get(instruction.offset, line)
        if line == frame.f_lineno and instruction.opcode in dis.hasname and instruction.argval in names:
            return True
    return False
