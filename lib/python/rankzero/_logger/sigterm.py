"""Ends the run on SIGTERM, before a container that stops takes agent and aggregator along.

A Python signal handler would not do: it cannot run while the main thread is blocked in a collective, and
frameworks such as Lightning would find it and call it from their own. faulthandler installs a handler in C
that writes to a pipe, and a thread waits on that pipe. signal.getsignal() still reports the default, and
signal.signal() replaces the handler.
"""
import faulthandler
import os
import select
import signal
import threading
from contextlib import suppress
from typing import Callable, Optional, Tuple

from .._base.process import pid_namespace
from .._journal import forks

HOST_PID_NAMESPACE = 0xEFFFFFFC
"""Inode of the host's PID namespace (PROC_PID_INIT_INO)."""

_pipe: Optional[Tuple[int, int]] = None
_forking = threading.local()
_has_fork_hooks = False


def is_container_command() -> bool:
    """PID 1, or the child of a container's init such as tini."""
    return os.getpid() == 1 or (os.getppid() == 1 and pid_namespace() not in (0, HOST_PID_NAMESPACE))


def install(end_runs: Callable[[], None]) -> None:
    """On SIGTERM, calls `end_runs` in a thread and terminates. Does nothing if the signal has a handler."""
    global _pipe, _has_fork_hooks
    if _pipe is not None or not _has_default_action():
        return
    try:
        _pipe = os.pipe2(os.O_CLOEXEC | os.O_NONBLOCK)
        thread = threading.Thread(target=_watch, args=(end_runs,), name="rankzero-sigterm", daemon=True)
        forks.start_thread(thread.start)
        if not _has_fork_hooks:
            _has_fork_hooks = True
            forks.on_fork(_in_child)
            os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)
        faulthandler.register(signal.SIGTERM, file=_pipe[1], all_threads=False)
    except (OSError, RuntimeError):
        pass  # No descriptor or thread is left: SIGTERM keeps its default action.


def is_received(timeout_ms: Optional[int] = 0) -> bool:
    """Whether SIGTERM has arrived, within the timeout; None waits forever. The pipe is never read."""
    if _pipe is None:
        return False
    poll = select.poll()
    poll.register(_pipe[0], select.POLLIN)
    return any(events & select.POLLIN for _, events in poll.poll(timeout_ms))


def terminate() -> None:
    """Does what SIGTERM would have done."""
    faulthandler.unregister(signal.SIGTERM)
    os.kill(os.getpid(), signal.SIGTERM)
    # The kernel discards signals that PID 1 does not handle.
    os._exit(128 + signal.SIGTERM)


def _watch(end_runs: Callable[[], None]) -> None:
    if is_received(None):
        try:
            end_runs()
        finally:
            terminate()


def _has_default_action() -> bool:
    """Asks the kernel, which also knows the handlers of C extensions. False without /proc."""
    try:
        with open("/proc/self/status", "rb") as status:
            masks = [int(line.split()[1], 16) for line in status if line.startswith((b"SigCgt", b"SigIgn"))]
    except (OSError, ValueError):
        return False
    return bool(masks) and not any(mask >> (signal.SIGTERM - 1) & 1 for mask in masks)


def _before_fork() -> None:
    """Until the child has dropped the handler, a SIGTERM for it would end the parent."""
    _forking.was_blocked = signal.SIGTERM in signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _after_fork() -> None:
    if not getattr(_forking, "was_blocked", True):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])


def _in_child() -> None:
    global _pipe
    pipe, _pipe = _pipe, None
    if pipe is None:
        return
    handler = signal.getsignal(signal.SIGTERM)
    # This restores the default action, also over a handler that the program has set since.
    faulthandler.unregister(signal.SIGTERM)
    with suppress(OSError, ValueError):
        if handler is not None and handler != signal.SIG_DFL:
            signal.signal(signal.SIGTERM, handler)
        for fd in pipe:
            os.close(fd)
