"""How a run learns that its process ends, installed once per process and chained to what was there before.

- atexit: every ordinary end of an interpreter.
- multiprocessing.util.Finalize: before Python 3.12.4 its children never run atexit, and call finalizers
  while the exception that ends them is being handled. For later versions, see _base/child_exit.py.
- sys.excepthook, threading.excepthook: an exception that nobody caught. multiprocessing does not call them.
- sys.exit, and exit() and quit(): the code. `raise SystemExit(3)` in the main module passes unseen, as the
  interpreter shows it to nobody.
- SIGTERM, for a container's command and for ranks without a supervisor (sigterm.py).
- a fork: the child's calls go to its own view of the run.
"""
import atexit
import builtins
import os
import sys
import threading
from contextlib import suppress
from functools import lru_cache
from time import monotonic
from typing import Any, Callable, List, Optional

from .._base import child_exit
from .._base.patches import replace
from .._journal import forks
from .._rank.select_run import tell_failed
from ..types import Run
from . import diagnosis, ended_runs, flush, sigterm
from .lifecycle import exit_of
from .worker_run import WorkerRun

BEFORE_QUEUES = 100
"""Finalizers of queues and managers have a priority of at most 10, and may wait for their peers."""
AFTER_CHILDREN = -1
"""multiprocessing runs finalizers with a negative priority after it has joined its children."""

_runs: List[WorkerRun] = []
"""The open runs. There are several only after `start.init_separate()`."""
_on_fork: Optional[Callable[[Optional[Run]], Optional[Run]]] = None
_installed = False


def watch(run: WorkerRun) -> None:
    """From now on this run is told, until it ends."""
    _runs.append(run)
    _install()
    _watch_multiprocessing_child(run)
    _watch_sigterm(run)


def forget_ended() -> None:
    for run in list(_runs):
        if run._lifecycle._ending:
            with suppress(ValueError):  # Another thread was faster.
                _runs.remove(run)


def at_fork(forget: Callable[[Optional[Run]], Optional[Run]]) -> None:
    """`forget` is called in a forked child with its parent's run, and returns the child's view of it."""
    global _on_fork
    _on_fork = forget


def _install() -> None:
    global _installed
    if _installed:
        return
    _installed = True
    atexit.register(_at_exit)
    _chain_excepthook()
    _chain_threading_excepthook()
    _chain_exits()
    forks.on_fork(_in_child)


def _at_exit() -> None:
    forks.check()
    if _runs:
        diagnosis.before_run_ends()
    for run in list(_runs):
        run._lifecycle.finish(at_exit=True)
    _wait_after_children()


def _wait_after_children() -> None:
    """A child that logs keeps the run open, so the wait comes after multiprocessing has ended its own."""
    util = sys.modules.get("multiprocessing.util")
    if util is not None and not util.is_exiting() and util.process.active_children():
        util.Finalize(None, _wait, exitpriority=AFTER_CHILDREN)
    else:
        _wait()


def _wait() -> None:
    flush.wait_for_all()
    if sigterm.is_received():
        sigterm.terminate()


def _watch_sigterm(run: WorkerRun) -> None:
    """Only where something follows up with SIGKILL: the handler needs the GIL, which a C call may keep."""
    is_launched = run.world_size > 1 and not flush.will_restart()
    if (is_launched or sigterm.is_container_command()) and not run._lifecycle.facts.is_supervised():
        sigterm.install(_on_sigterm)


def _on_sigterm() -> None:
    begun = monotonic()
    for run in list(_runs):
        run._lifecycle.terminate()
    flush.wait_for_all(monotonic() - begun)


def _in_child() -> None:
    runs = list(_runs)
    _runs.clear()
    flush.forget()
    ended_runs.forget()
    for run in runs:
        run._lifecycle.detach()
    if _on_fork is not None:
        _on_fork(None)
        for run in runs:
            run._heir = _on_fork(run)


def _watch_multiprocessing_child(run: WorkerRun) -> None:
    if not child_exit.is_child():
        return
    from multiprocessing.util import Finalize

    def leave() -> None:
        run._leave(sys.exc_info()[1])

    child_exit.on_failure(_note_uncaught)
    Finalize(None, leave, exitpriority=BEFORE_QUEUES)
    Finalize(None, _wait, exitpriority=AFTER_CHILDREN)


def _note_uncaught(error: BaseException) -> None:
    tell_failed()
    for run in list(_runs):
        run._lifecycle.note(exit_of(error), None if isinstance(error, SystemExit) else error)


def _chain_excepthook() -> None:
    before = sys.excepthook

    def excepthook(kind: Any, error: Any, traceback: Any) -> None:
        if isinstance(error, BaseException):
            _note_uncaught(error)
        before(kind, error, traceback)

    replace(sys, "excepthook", excepthook)


def _chain_threading_excepthook() -> None:
    before = threading.excepthook

    def excepthook(args: Any) -> None:
        if args.exc_value is not None and not isinstance(args.exc_value, SystemExit):
            for run in list(_runs):
                # One failed trial says nothing about those of other threads.
                if run._call is None or run._call.thread in (args.thread, threading.main_thread()):
                    run._lifecycle.note(None, args.exc_value)
        before(args)

    replace(threading, "excepthook", excepthook)


@lru_cache(maxsize=None)
def _chain_exits() -> None:
    before = sys.exit

    def exit(status: Any = None) -> Any:
        _note_exit(status)
        before(status)

    replace(sys, "exit", exit)
    quitter = type(getattr(builtins, "exit", None))
    if quitter.__module__ == "_sitebuiltins":
        call = quitter.__call__

        def quit(self: Any, code: Any = None) -> Any:
            _note_exit(code)
            call(self, code)

        replace(quitter, "__call__", quit)


def _note_exit(status: Any) -> None:
    """In other threads sys.exit ends the thread alone."""
    if threading.current_thread() is not threading.main_thread():
        return
    code = exit_of(SystemExit(status))
    if code != 0:
        tell_failed()
    error = sys.exc_info()[1] if code != 0 else None
    for run in list(_runs):
        run._lifecycle.note(code, None if error is run._lifecycle.handled_before else error)


# `sys.exit(main())` looks the function up before init(), and a launch script may retry that failure.
if "RANKZERO_SUPERVISOR" in os.environ or "OMPI_RANKZERO_SUPERVISOR" in os.environ:
    _chain_exits()
