"""Gives the agent the main thread's stack on request, without ptrace (see lib/agent/probes/control.ts).

A thread sleeps on the FIFO `requests` and answers in `stack.json`. It cannot run while another thread holds
the GIL. For that case `faulthandler` writes to `stack.txt` on the signal that the file `signal` names.
Stacks hold only file names, line numbers and function names, never source text or values.
"""

import _thread
import faulthandler
import json
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from types import BuiltinFunctionType, FrameType
from typing import Any, Dict, List, Optional, Tuple

from . import format
from .flight_recorder import pending_collective
from .probe import Probe

ABORT, QUIT = b"k", b"q"
SIGNAL_OFFSET = 21
"""From SIGRTMIN. Lightning, NCCL and submitit use SIGUSR1 and SIGUSR2, and Go programs forward SIGURG."""
FRAMES_MAX = 100
"""Innermost frames in a stack, the same as faulthandler's limit."""
NAME_CHARS_MAX = 250
"""Characters of a file or function name, so that a stack fits in one record."""
BLOCKED_S = 0.05
"""Seconds that the main thread must stay at one instruction to count as blocked."""
JOIN_S = 0.5
"""Seconds that a fork waits for the thread to end. An answer takes less."""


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
        self._ended: Optional[threading.Event] = None
        self._signal = self._dump = -1
        self._is_closed = self._is_exiting = False
        self._previous: Optional[Tuple[Any, ...]] = None
        os.mkfifo(self._path("requests"), 0o600)
        # Also opened for writing, so that a read blocks instead of returning EOF between requests.
        self._fifo = os.open(self._path("requests"), os.O_RDWR)
        self._fifo_stat = os.fstat(self._fifo)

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
        with open(self._path("signal"), "w", opener=_private) as file:
            file.write(str(number))

    def start(self) -> None:
        # Under gevent or eventlet it would be a greenlet, and its blocking read would stop the script.
        is_native = isinstance(_thread.start_new_thread, BuiltinFunctionType)
        if is_native and self._ended is None and not self._is_closed and not self._is_exiting:
            self._ended = threading.Event()
            # Not a threading.Thread: a script that joins all of threading.enumerate() would never exit.
            _thread.start_new_thread(self._run, (self._ended,))

    def stop(self) -> None:
        ended, self._ended = self._ended, None
        if ended is not None and self._owns_fifo():
            os.write(self._fifo, QUIT)
            ended.wait(JOIN_S)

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
        if self._owns_fifo():
            os.close(self._fifo)
            if self._dump >= 0:
                os.close(self._dump)

    def _owns_fifo(self) -> bool:
        """False if the script has closed all descriptors, after which the number may be one of its files."""
        try:
            return os.path.samestat(os.fstat(self._fifo), self._fifo_stat)
        except OSError:
            return False

    def _run(self, ended: threading.Event) -> None:
        with suppress(Exception):
            # Signals for the process must keep interrupting the main thread.
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            self._serve()
        ended.set()

    def _serve(self) -> None:
        while self._owns_fifo():
            requests = os.read(self._fifo, 4096)
            if ABORT in requests:
                os.kill(os.getpid(), signal.SIGKILL)
            if requests.strip(QUIT):
                with suppress(Exception):  # The agent reports a missing answer.
                    self._answer()
            if QUIT in requests:
                return

    def _answer(self) -> None:
        before = self._position()
        time.sleep(BLOCKED_S)
        position = self._position()
        record: Dict[str, Any] = {"frames": _frames(_main_frame())}
        if position == before and not self._is_exiting:
            if _reads_stdin(_main_frame()):
                record["prompt"] = True
            # NCCL's recorder queries CUDA events, which would invalidate a graph capture in progress.
            record.update(pending_collective(include_nccl=position == self._previous))
        self._previous = position
        with open(self._path("stack.tmp"), "w", opener=_private) as file:
            json.dump(record, file)
        os.rename(self._path("stack.tmp"), self._path("stack.json"))

    def _position(self) -> Tuple[Any, ...]:
        """Refers to no frame, since that would keep the frame's tensors alive."""
        frame, counters = _main_frame(), self._probe.counters
        place = (id(frame.f_code), frame.f_lasti) if frame is not None else None
        return place, counters[format.STEPS], counters[format.COLLECTIVES]


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _main_frame() -> Optional[FrameType]:
    return sys._current_frames().get(threading.main_thread().ident or 0)


def _frames(frame: Optional[FrameType]) -> List[Dict[str, Any]]:
    """Outermost first."""
    frames: List[Dict[str, Any]] = []
    while frame is not None and len(frames) < FRAMES_MAX:
        file, function = frame.f_code.co_filename[-NAME_CHARS_MAX:], frame.f_code.co_name[:NAME_CHARS_MAX]
        frames.append({"file": file, "line": frame.f_lineno or 0, "function": function})
        frame = frame.f_back
    return frames[::-1]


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
