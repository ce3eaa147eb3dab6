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
from typing import Any

from . import format
from .capture_mode import relax_this_thread
from .flight_recorder import pending_collective
from .listener import Listener, frames_from, main_frame, private, stack_of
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

    def _answer(self) -> dict[str, Any]:
        before = self._position()
        time.sleep(BLOCKED_S)
        is_blocked = self._position() == before and not self._is_exiting
        may_query = not self._is_exiting and relax_this_thread() and self._probe.capture is None
        record = {**_describe_threads(), "thread": threading.get_native_id()}
        if is_blocked:
            record.update(pending_collective() if may_query else {})
            self._probe.fire("stack", record, may_query)
        return record

    def _position(self) -> tuple[Any, ...]:
        """Refers to no frame, since that would keep the frame's tensors alive."""
        frame, counters = main_frame(), self._probe.counters
        place = (id(frame.f_code), frame.f_lasti) if frame is not None else None
        return place, counters[format.STEPS], counters[format.COLLECTIVES]


def _describe_threads() -> dict[str, Any]:
    """Returns before anything slow, since a frame keeps its tensors alive."""
    threads = {thread: frames_from(frame) for thread, frame in sys._current_frames().items()}
    del threads[threading.get_ident()]
    is_saving = any(_uses(frame, ("fsync", "fdatasync")) for frames in threads.values() for frame in frames)
    main = threads.pop(threading.main_thread().ident or 0, [])
    return {
        "frames": stack_of(main),
        "others": [stack_of(frames) for frames in threads.values()],
        "prompt": bool(main) and _uses(main[-1], ("input", "stdin")),
        "isInLongCall": is_saving,
    }


def _uses(frame: FrameType, names: tuple[str, ...]) -> bool:
    """Whether the current line uses one of these names. Built-in functions have no frame to recognize."""
    if not set(names) & set(frame.f_code.co_names):
        return False
    import dis

    starts, line = dict(dis.findlinestarts(frame.f_code)), None
    for instruction in dis.get_instructions(frame.f_code):
        line = starts.get(instruction.offset, line)
        if line == frame.f_lineno and instruction.opcode in dis.hasname and instruction.argval in names:
            return True
    return False
