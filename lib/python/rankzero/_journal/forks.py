"""Detects that this process is a forked child, before anything writes to its parent's journal.

`os.register_at_fork` is not enough: an earlier handler or a finalizer can log before ours runs, and a fork
from C runs no Python handlers. So every write first reads `unforked[0]`, which the kernel zeroes in a child.
"""
import gc
import mmap
import os
import sys
from collections.abc import Callable
from threading import get_ident
from typing import Any

from .native import writer

MADV_WIPEONFORK = 18
"""Linux 4.14 and later. The mmap module has no name for it."""


class _PidFlag:
    """The slower equivalent of a page that is zeroed on fork."""

    pid = 0

    def __getitem__(self, index: int) -> bool:
        return self.pid == os.getpid()

    def __setitem__(self, index: int, value: int) -> None:
        self.pid = os.getpid()


def _new_flag() -> Any:
    flag: Any = _PidFlag() if writer is None else bytearray(1)
    if sys.platform == "linux":
        try:
            page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
            page.madvise(MADV_WIPEONFORK)
            flag = page
        except (AttributeError, OSError):
            pass  # An old kernel, or a sandbox.
    flag[0] = 1
    if writer is not None:
        writer.watch_forks(flag)
    return flag


unforked = _new_flag()
_pid = os.getpid()
_in_child: list[Callable[[], None]] = []
_forking: set[int] = set()
"""Threads that are inside os.fork()."""
_deferred: list[Callable[[], None]] = []


def on_fork(handler: Callable[[], None]) -> None:
    """`handler` runs once in each forked child, before the child's first write."""
    _in_child.append(handler)


def check() -> None:
    """Runs the handlers if this is a forked child in which they have not run yet."""
    global _pid
    if unforked[0] and _pid == os.getpid():
        return
    # A finalizer that logs must not run between setting the flag and detaching the journal.
    collects = gc.isenabled()
    gc.disable()
    try:
        _pid = os.getpid()
        unforked[0] = 1
        _deferred.clear()
        for handler in _in_child:
            handler()
    finally:
        if collects:
            gc.enable()


def start_thread(start: Callable[[], None]) -> None:
    """Calls `start`, but not before the fork handler of `threading`, which would mark the thread as dead."""
    if get_ident() in _forking:
        _deferred.append(start)
    else:
        start()


def _after_in_child() -> None:
    check()
    _forking.clear()
    while _deferred:
        _deferred.pop()()


def _after_in_parent() -> None:
    _forking.discard(get_ident())
    # A handler that ran before the fork has opened a run.
    while _deferred:
        _deferred.pop()()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=lambda: _forking.add(get_ident()), after_in_parent=_after_in_parent,
        after_in_child=_after_in_child,
    )
