"""Reports how a child of multiprocessing fails, in that child.

multiprocessing handles its target's exception itself and calls no excepthook. From Python 3.12.4 on, it does
so before any finalizer or exit handler runs, so those cannot tell a failure from a success.
"""

import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from types import FrameType
from typing import Any

from .patches import replace

Observer = Callable[[BaseException], object]

_observers: list[Observer] = []
_has_reported = False


def is_child() -> bool:
    process = sys.modules.get("multiprocessing.process")
    return process is not None and process.parent_process() is not None


def on_failure(observer: Observer) -> None:
    """Calls `observer` with the exception that ends this child. A `SystemExit` has only its status."""
    if not _observers:
        _install()
    if observer not in _observers:
        _observers.append(observer)


def _install() -> None:
    import traceback  # Other processes start without it.

    original = traceback.print_exc

    def print_exc(*args: Any, **kwargs: Any) -> None:
        error = sys.exception()
        if error is not None and _is_bootstrap(sys._getframe().f_back):
            _report(error)
        original(*args, **kwargs)

    replace(traceback, "print_exc", print_exc)
    with suppress(AttributeError, RuntimeError):  # It is private, and refuses during the shutdown.
        threading._register_atexit(_check_status)  # type: ignore[attr-defined]


def _check_status() -> None:
    """Runs in `threading._shutdown()`, which multiprocessing calls once it has chosen the exit status."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and not _is_bootstrap(frame):
        frame = frame.f_back
    status = None if frame is None else frame.f_locals.get("exitcode")
    if status and not _has_reported:
        _report(SystemExit(status))


def _is_bootstrap(frame: FrameType | None) -> bool:
    if frame is None or frame.f_code.co_name != "_bootstrap":
        return False
    return frame.f_globals.get("__name__") == "multiprocessing.process"


def _report(error: BaseException) -> None:
    global _has_reported
    _has_reported = True
    for observer in _observers:
        with suppress(Exception):
            observer(error)
