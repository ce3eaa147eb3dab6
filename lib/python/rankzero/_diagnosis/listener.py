"""A thread that sleeps on a FIFO, and answers requests for the main thread's stack in a file.

Stacks hold only file names, line numbers and function names, never source text or values.
"""

import _thread
import json
import os
import signal
import sys
import threading
from collections.abc import Callable
from types import BuiltinFunctionType, FrameType
from typing import Any

from .._base.interrupts import raise_if_foreign, suppress_own

STACK, ABORT, QUIT = b"s", b"k", b"q"
FRAMES_MAX = 100
"""Innermost frames in a stack, the same as faulthandler's limit."""
NAME_CHARS_MAX = 250
"""Characters of a file or function name, so that a stack fits in one record."""
START_S = 5.0
"""Seconds that a process waits for the thread to start, on an overloaded machine."""
JOIN_S = 0.5
"""Seconds that a fork waits for the thread to end. An answer takes less."""


class Listener:
    def __init__(self, fifo: str, output: str, answer: Callable[[], Any]) -> None:
        """What `answer` returns replaces the file `output`, as JSON."""
        self._output, self._answer = output, answer
        self._ended: threading.Event | None = None
        os.mkfifo(fifo, 0o600)
        # Also opened for writing, so that a read blocks instead of returning EOF between requests.
        self._fifo = os.open(fifo, os.O_RDWR)
        self._fifo_stat = os.fstat(self._fifo)

    def start(self) -> None:
        # Under gevent or eventlet it would be a greenlet, and its blocking read would stop the script.
        if isinstance(_thread.start_new_thread, BuiltinFunctionType) and self._ended is None:
            self._ended = threading.Event()
            # Not a threading.Thread: a script that joins all of threading.enumerate() would never exit.
            started = threading.Event()
            _thread.start_new_thread(self._run, (started, self._ended))
            # CPython can crash if a thread first runs while the interpreter exits.
            started.wait(START_S)

    def stop(self) -> None:
        ended, self._ended = self._ended, None
        if ended is not None and self._owns_fifo():
            os.write(self._fifo, QUIT)
            ended.wait(JOIN_S)

    def close(self) -> bool:
        """False if the script has closed the descriptor already."""
        is_open = self._owns_fifo()
        if is_open:
            os.close(self._fifo)
        return is_open

    def _owns_fifo(self) -> bool:
        """False if the script has closed all descriptors, after which the number may be one of its files."""
        try:
            return os.path.samestat(os.fstat(self._fifo), self._fifo_stat)
        except OSError as error:
            raise_if_foreign(error)
            return False

    def _run(self, started: threading.Event, ended: threading.Event) -> None:
        started.set()
        with suppress_own(Exception):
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
                with suppress_own(Exception):  # Whoever asked reports a missing answer.
                    self._write(self._answer())
            if QUIT in requests:
                return

    def _write(self, answer: Any) -> None:
        with open(self._output + ".tmp", "w", opener=private) as file:
            json.dump(answer, file)
        os.rename(self._output + ".tmp", self._output)


def private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def main_frame() -> FrameType | None:
    return sys._current_frames().get(threading.main_thread().ident or 0)


def frames_from(frame: FrameType | None) -> list[FrameType]:
    """Outermost first."""
    frames: list[FrameType] = []
    while frame is not None and len(frames) < FRAMES_MAX:
        frames.append(frame)
        frame = frame.f_back
    return frames[::-1]


def stack_of(frames: list[FrameType]) -> list[dict[str, Any]]:
    places = [(each.f_code.co_filename, each.f_lineno or 0, each.f_code.co_name) for each in frames]
    return [
        {"file": file[-NAME_CHARS_MAX:], "line": line, "function": name[:NAME_CHARS_MAX]}
        for file, line, name in places
    ]
