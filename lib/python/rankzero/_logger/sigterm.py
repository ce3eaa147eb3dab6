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
from collections.abc import Callable
from contextlib import suppress

from .._base.process import pid_namespace, proc_file
from .._journal import forks

HOST_PID_NAMESPACE = 0xEFFFFFFC
"""Inode of the host's PID namespace (PROC_PID_INIT_INO)."""
EXIT_STATUS = 128 + signal.SIGTERM

_pipe: tuple[int, int] | None = None
_forking = threading.local()
_has_fork_hooks = False


class _Output:
    """The pipe as a file. Only faulthandler keeps it alive, until the program registers its own file."""

    def __init__(self, fd: int) -> None:
        self._fd = fd

    def fileno(self) -> int:
        return self._fd


_output: Callable[[], _Output | None] = lambda: None  # noqa: E731


def is_container_command() -> bool:
    """PID 1, or the child of a container's init such as tini."""
    return os.getpid() == 1 or (os.getppid() == 1 and pid_namespace() not in (0, HOST_PID_NAMESPACE))


def install(end_runs: Callable[[], None]) -> None:
    """On SIGTERM, calls `end_runs` in a thread and terminates. Does nothing if the signal has a handler."""
    global _pipe, _output, _has_fork_hooks
    if _pipe is not None or not _has_default_action():
        return
    import weakref  # Lazy, since most processes install no handler.

    try:
        _pipe = os.pipe2(os.O_CLOEXEC | os.O_NONBLOCK)
        thread = threading.Thread(target=_watch, args=(end_runs,), name="rankzero-sigterm", daemon=True)
        forks.start_thread(thread.start)
        if not _has_fork_hooks:
            _has_fork_hooks = True
            forks.on_fork(_in_child)
            os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)
        output = _Output(_pipe[1])
        _output = weakref.ref(output)
        _register(all_threads=False)
    except (OSError, RuntimeError):
        pass  # No descriptor or thread is left: SIGTERM keeps its default action.


def is_received(timeout_ms: int | None = 0) -> bool:
    """Whether SIGTERM has arrived, within the timeout; None waits forever. The pipe is never read."""
    if _pipe is None:
        return False
    poll = select.poll()
    poll.register(_pipe[0], select.POLLIN)
    return any(events & select.POLLIN for _, events in poll.poll(timeout_ms))


def received_bytes() -> int:
    """Grows with each SIGTERM."""
    if _pipe is None or not is_received():
        return 0
    import fcntl  # Lazy, for a fast start-up.
    import termios

    return memoryview(fcntl.ioctl(_pipe[0], termios.FIONREAD, bytes(4))).cast("i")[0]


def terminate() -> None:
    """Does what SIGTERM would have done."""
    faulthandler.unregister(signal.SIGTERM)
    os.kill(os.getpid(), signal.SIGTERM)
    # The kernel discards signals that PID 1 does not handle.
    os._exit(EXIT_STATUS)


def _register(all_threads: bool) -> None:
    """After the first call this only sets the option: a handler that the program has set since stays."""
    output = _output()
    if output is not None:
        faulthandler.register(signal.SIGTERM, file=output, all_threads=all_threads)


def _watch(end_runs: Callable[[], None]) -> None:
    if is_received(None):
        try:
            end_runs()
        finally:
            terminate()


def _has_default_action() -> bool:
    """Asks the kernel, which also knows the handlers of C extensions. False without /proc."""
    status = proc_file("self/status").split("\n")
    masks = [int(line.split()[1], 16) for line in status if line.startswith(("SigCgt", "SigIgn"))]
    return bool(masks) and not any(mask >> (signal.SIGTERM - 1) & 1 for mask in masks)


def _before_fork() -> None:
    """Until the child has dropped the handler, a SIGTERM for it would end the parent."""
    # Meanwhile the signal may go to a native thread (OpenMP, NCCL), which has no traceback of its own to
    # write. Reading the stacks of other threads is safe only here, where fork() holds the GIL.
    _register(all_threads=True)
    _forking.was_blocked = signal.SIGTERM in signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _after_fork() -> None:
    if not getattr(_forking, "was_blocked", True):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
    _register(all_threads=False)


def _in_child() -> None:
    global _pipe
    pipe, _pipe = _pipe, None
    if pipe is None:
        return
    handler = signal.getsignal(signal.SIGTERM)
    if _output() is not None:
        # This restores the default action, also over a handler that the program has set since.
        faulthandler.unregister(signal.SIGTERM)
    with suppress(OSError, ValueError):
        if handler is not None and handler != signal.SIG_DFL:
            signal.signal(signal.SIGTERM, handler)
        for fd in pipe:
            os.close(fd)
