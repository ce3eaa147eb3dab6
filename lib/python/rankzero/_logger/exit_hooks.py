"""How a run learns that its process ends, installed once per process and chained to what was there before.

- atexit: every ordinary end of an interpreter.
- multiprocessing.util.Finalize: its children leave with os._exit and never run atexit; while it is called,
  the exception that ends the child is being handled.
- sys.excepthook, threading.excepthook: an exception that nobody caught. multiprocessing does not call them.
- sys.exit, and exit() and quit(): the code. `raise SystemExit(3)` in the main module passes unseen, as the
  interpreter shows it to nobody.
- SIGTERM, for a container's command and for ranks without a supervisor (sigterm.py).
- a fork: the child's calls go to its own view of the run.
"""
import atexit
import builtins
import sys
import threading
from time import monotonic
from typing import Any, Callable, Optional

from .._base.patches import replace
from .._journal import forks
from ..types import Run
from . import diagnosis, flush, sigterm
from .lifecycle import exit_of
from .worker_run import WorkerRun

AFTER_CHILDREN = -1
"""multiprocessing runs finalizers with a negative priority after it has joined its children."""

_run: Optional[WorkerRun] = None
_on_fork: Optional[Callable[[Optional[Run]], Optional[Run]]] = None
_installed = False


def watch(run: Optional[WorkerRun]) -> None:
    """From now on this run is told; None: nobody is."""
    global _run
    _run = run
    if run is not None:
        _install()
        _watch_multiprocessing_child()
        _watch_sigterm(run)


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
    if _run is not None:
        diagnosis.before_run_ends()
        _run._lifecycle.finish(at_exit=True)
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
    begun, run = monotonic(), _run
    if run is not None:
        run._lifecycle.terminate()
    flush.wait_for_all(monotonic() - begun)


def _in_child() -> None:
    global _run
    run, _run = _run, None
    flush.forget()
    if run is not None:
        run._lifecycle.detach()
    heir = _on_fork(run) if _on_fork is not None else None
    if run is not None:
        run._heir = heir


def _watch_multiprocessing_child() -> None:
    process = sys.modules.get("multiprocessing.process")
    parent = getattr(process, "parent_process", None)
    if parent is None or parent() is None:
        return
    from multiprocessing.util import Finalize

    run = _run

    def leave() -> None:
        if run is not None:
            run._leave(sys.exc_info()[1])

    # Before those of queues and managers (they have 10 and less): these may wait for their peers.
    Finalize(None, leave, exitpriority=100)
    Finalize(None, _wait, exitpriority=AFTER_CHILDREN)


def _chain_excepthook() -> None:
    before = sys.excepthook

    def excepthook(kind: Any, error: Any, traceback: Any) -> None:
        if _run is not None and isinstance(error, BaseException):
            _run._lifecycle.note(exit_of(error), error)
        before(kind, error, traceback)

    replace(sys, "excepthook", excepthook)


def _chain_threading_excepthook() -> None:
    before = threading.excepthook

    def excepthook(args: Any) -> None:
        if _run is not None and args.exc_value is not None and not isinstance(args.exc_value, SystemExit):
            _run._lifecycle.note(None, args.exc_value)
        before(args)

    replace(threading, "excepthook", excepthook)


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
    if _run is None or threading.current_thread() is not threading.main_thread():
        return
    code = exit_of(SystemExit(status))
    error = sys.exc_info()[1] if code != 0 else None
    _run._lifecycle.note(code, None if error is _run._lifecycle.handled_before else error)
