"""Records how a rank fails, as early as that is known, so that the first failure of a job can be told.

A `crash` record describes an exception or a call of `sys.exit()`; one without fields withdraws it. An `exit`
record says that the process ended by itself, and a `released` record that Ray Train is about to kill it. No
exception or frame is kept, since they hold tensors.
"""

import builtins
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any, Optional

from .._base import child_exit
from .._base.interrupts import suppress_own
from .._base.patches import replace
from .probe import Probe
from .tracebacks import describe

BEFORE_OTHER_FINALIZERS = 101
"""Those of multiprocessing's queues and managers may wait for their peers."""
RAY_CALLS = (
    (
        "ray.train.v2._internal.execution.worker_group.thread_runner",
        "construct_user_exception_with_traceback",
        lambda each, *_, **__: each.on_ray_error(),
    ),
    ("ray.train.torch.config", "_shutdown_torch", lambda each, *_, **__: each.on_ray_shutdown()),
)
"""Ray Train catches a worker's exception, and kills failed and healthy workers alike with exit status 1."""


_current: Optional["Crashes"] = None
"""That of the newest probe. The wrappers stay in place when a process begins another run."""


def install(probe: Probe) -> None:
    global _current
    _current = crashes = Crashes(probe)
    probe.on("group", crashes.on_group)
    probe.on("group", _watch_ray)
    probe.on("destroy", crashes.on_destroy)
    probe.on("failure", crashes.on_failure)
    probe.on("exit", crashes.on_exit)
    _precede(sys, "excepthook", lambda each, kind, error, traceback: each.on_uncaught(error))
    _precede(sys, "exit", Crashes.on_sys_exit)
    _precede(os, "_exit", Crashes.on_exit)
    quitter = type(getattr(builtins, "exit", None))
    if quitter.__module__ == "_sitebuiltins":
        _precede(quitter, "__call__", lambda each, _, code=None: each.on_sys_exit(code))
    if child_exit.is_child():
        crashes.watch_multiprocessing()


def _on_child_failure(error: BaseException) -> None:
    # An exit has no traceback here, so `on_exit` reports it.
    if _current is not None and not isinstance(error, SystemExit):
        _current.guarded(_current.on_uncaught, error)


def _watch_ray() -> None:
    for module, name, observer in RAY_CALLS:
        if hasattr(sys.modules.get(module), name):
            _precede(sys.modules[module], name, observer)


def _precede(owner: Any, name: str, observer: Callable[..., None]) -> None:
    """Calls `observer` before a function, with the current `Crashes` and the same arguments."""
    original = getattr(owner, name)
    if getattr(original, "_observed_by", None) == __name__:
        return

    def wrapper(*args: Any, **kwargs: Any) -> Any:
        if _current is not None:
            _current.guarded(observer, _current, *args, **kwargs)
        return original(*args, **kwargs)

    replace(owner, name, wrapper)
    vars(wrapper)["_observed_by"] = __name__


class Crashes:
    def __init__(self, probe: Probe) -> None:
        self._probe = probe
        self._pid = os.getpid()
        # An exception that is being handled around the training is no failure: `except ImportError: train()`.
        self._handled = [_identify(sys.exc_info()[1])]
        self._reported: dict[str, Any] | None = None
        self._exiting: dict[str, Any] | None = None
        """The last call of `sys.exit()`. It is reported at the exit, because it may be caught."""
        self._is_released = False

    def guarded(self, observer: Callable[..., None], *args: Any, **kwargs: Any) -> None:
        if os.getpid() == self._pid and not self._probe.is_closed:
            with suppress_own(Exception):
                observer(*args, **kwargs)

    def watch_multiprocessing(self) -> None:
        """Its children call no excepthook. Before Python 3.12.4, their finalizers see the exception first."""
        from multiprocessing.util import Finalize

        child_exit.on_failure(_on_child_failure)
        Finalize(None, self.guarded, (self._on_finalize,), exitpriority=BEFORE_OTHER_FINALIZERS)

    def _on_finalize(self) -> None:
        error = sys.exc_info()[1]
        if error is not None:
            self.on_uncaught(error)

    def on_group(self) -> None:
        """The script has recovered from whatever it destroyed an earlier group for."""
        self._handled[1:] = [_identify(sys.exc_info()[1])]
        self._exiting = None
        if self._reported is not None:
            self._reported = None
            self._probe.emit("crash")

    def on_destroy(self) -> None:
        """The other ranks fail from here on, and the launcher may kill this one before it prints anything."""
        error = sys.exc_info()[1]
        if error is not None and _identify(error) not in self._handled:
            self._report(self._record(error), uncaught=False)

    def on_failure(self) -> None:
        """A launcher such as Hydra catches the exception that has ended the run, and begins the next."""
        error = sys.exc_info()[1]
        if error is not None and _identify(error) not in self._handled:
            self._report(self._record(error), uncaught=True)

    def on_ray_error(self) -> None:
        # A training function that Ray stops early fails when it loses its process group.
        if not self._is_released:
            self.on_failure()

    def on_ray_shutdown(self) -> None:
        self._is_released = True
        self._probe.emit("released")

    def on_uncaught(self, error: BaseException) -> None:
        # A prompt, or `code.interact()`, shows an exception and goes on.
        if not hasattr(sys, "ps1") and threading.current_thread() is threading.main_thread():
            self._exiting = None
            self._report(self._record(error), uncaught=True)

    def on_sys_exit(self, status: Any = None) -> None:
        if threading.current_thread() is not threading.main_thread():
            return
        stack = _callers()
        # multiprocessing passes on the status of the script's own call.
        if (
            self._exiting is None
            or not stack
            or stack[-1][0].f_globals.get("__package__") != "multiprocessing"
        ):
            error = SystemExit(status)
            error.__context__ = sys.exc_info()[1]
            self._exiting = self._record(error, stack)

    def on_exit(self, status: int | None = None) -> None:
        """`status` is that of `os._exit()`. The interpreter shows its own to nobody."""
        error = sys.exc_info()[1]
        if status and error is not None and _identify(error) not in self._handled:
            self._report(self._record(error), uncaught=True)
        elif self._exiting is not None and self._exiting["step"] == self._probe.step:
            self._report(self._exiting, uncaught=False)
        self._exiting = None
        self._probe.emit("exit", exit=None if status is None else int(status) & 255)

    def _record(self, error: BaseException, stack: list[Any] | None = None) -> dict[str, Any]:
        is_handled = _identify(error.__context__) in self._handled
        now = round(time.time() * 1000)
        return {"at": now, "step": self._probe.step, **describe(error, stack, with_context=not is_handled)}

    def _report(self, record: dict[str, Any], uncaught: bool) -> None:
        earlier = self._reported
        if record["exit"] == 0:
            if earlier is not None and not earlier["uncaught"]:
                self._reported = None
                self._probe.emit("crash")
            return
        if earlier is not None and earlier["step"] == record["step"]:
            # The failure began with the first exception, whatever goes wrong in the cleanup.
            first = earlier["errors"][:1]
            is_same = first == record["errors"][:1]
            if is_same or not record["errors"] or (first and first[0] in record["errors"]):
                record = {**(record if is_same else earlier), "at": earlier["at"]}
                uncaught = uncaught or earlier["uncaught"]
        self._reported = {**record, "uncaught": uncaught}
        self._probe.emit("crash", **self._reported)


def _identify(error: BaseException | None) -> Any:
    """Tells exceptions apart without keeping them alive."""
    return id(error), type(error), id(getattr(error, "args", None))


def _callers() -> list[Any]:
    """(frame, line) of the script's stack, outermost first, without rankzero's wrappers."""
    package = os.path.dirname(os.path.dirname(__file__)) + os.sep
    frame: Any = sys._getframe()
    stack = []
    while frame is not None:
        if not frame.f_code.co_filename.startswith(package):
            stack.append((frame, frame.f_lineno))
        frame = frame.f_back
    return stack[::-1]
