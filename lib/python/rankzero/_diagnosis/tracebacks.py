"""Describes an exception for a `crash` record, within the size of one record."""

import json
import os
import signal
import sys

# Not lazily: this import runs eval(), after which Python would no longer die of an uncaught Ctrl-C.
import traceback
from typing import Any

from .._base.interrupts import raise_if_foreign
from .limits import CHAIN_LENGTH_MAX, ERROR_MESSAGE_BYTES_MAX, TRACEBACK_BYTES_MAX

Stack = list[tuple[Any, int]]
"""Frames and their line numbers, outermost first."""
STOP_SIGNALS = ("SIGTERM", "SIGINT", "SIGHUP", "SIGUSR1", "SIGUSR2")
_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


def describe(error: BaseException, stack: Stack | None, with_context: bool) -> dict[str, Any]:
    """The fields of a `crash` record.

    Args:
        error: The exception.
        stack: Where it is about to be raised, if it has no traceback yet.
        with_context: Whether the exception that was being handled at the time is part of the failure.
    """
    chain = _chain(error) if with_context else [error]
    stacks = [_with_callers(list(traceback.walk_tb(each.__traceback__))) for each in chain]
    if stack is not None:
        stacks[0] = stack
    status, has_text = _status(error)
    if status == 0:
        return {"exit": 0}
    # `except Exception: sys.exit(1)` reports the exception, not the exit.
    shown = 0 if has_text or len(chain) == 1 else 1
    if isinstance(error, SystemExit) and shown == 0:
        lines = (
            traceback.format_exception(type(chain[1]), chain[1], chain[1].__traceback__) if chain[1:] else []
        )
        lines += ["Traceback (most recent call last):\n", *traceback.StackSummary.extract(stacks[0]).format()]
        lines += traceback.format_exception_only(SystemExit, error)
    else:
        lines = traceback.format_exception(type(chain[shown]), chain[shown], chain[shown].__traceback__)
    record = {
        "exit": status,
        "errors": [_summary(each) for each in chain[0 if has_text else 1 :]],
        "signaled": any(_is_in_handler(each) for each in stacks),
        "traceback": _shorten("".join(lines), TRACEBACK_BYTES_MAX),
    }
    frame = _script_frame(stacks[shown])
    return record if frame is None else {**record, "frame": frame}


def _status(error: BaseException) -> tuple[int, bool]:
    """The exit status that it gives the process, and whether it has more to say than that number."""
    if not isinstance(error, SystemExit):
        return 130 if isinstance(error, KeyboardInterrupt) else 1, True
    code = error.code or 0 if error.code is None or isinstance(error.code, int) else None
    return (1, True) if code is None else (code & 255, False)


def _chain(error: BaseException) -> list[BaseException]:
    """Also follows contexts that `from None` hides: they show that a rank only lost its connection."""
    chain = [error]
    while len(chain) < CHAIN_LENGTH_MAX:
        cause = chain[-1].__cause__ if chain[-1].__cause__ is not None else chain[-1].__context__
        if cause is None or any(cause is each for each in chain):
            break
        chain.append(cause)
    return chain


def _with_callers(stack: Stack) -> Stack:
    """The traceback of an exception in flight begins at the frame that handles it."""
    callers: Stack = []
    frame = stack[0][0].f_back if stack else None
    while frame is not None:
        callers.append((frame, frame.f_lineno))
        frame = frame.f_back
    return [each for each in callers[::-1] + stack if not each[0].f_code.co_filename.startswith(_PACKAGE)]


def _summary(error: BaseException) -> dict[str, str]:
    try:
        message = str(error)
    except Exception as failure:
        raise_if_foreign(failure)
        message = ""
    return {"type": type(error).__name__[:100], "message": _shorten(message, ERROR_MESSAGE_BYTES_MAX)}


def _shorten(text: str, size: int) -> str:
    """Cuts the middle until the JSON fits `size` bytes: at spaces, to leave no part of a secret."""
    short, keep = text, min(len(text), size) // 2
    while len(short) > size or len(json.dumps(short)) > size:
        keep = keep * 3 // 4
        head, tail = text[:keep].rpartition(" ")[0], text[len(text) - keep :].partition(" ")[2]
        short = "%s\n[%d characters omitted]\n%s" % (head, len(text) - len(head) - len(tail), tail)
    return short


def _is_in_handler(stack: Stack) -> bool:
    """Whether the script is responding to a signal that stops jobs."""
    codes = set()
    for name in STOP_SIGNALS:
        handler = signal.getsignal(getattr(signal, name))
        handler = getattr(handler, "func", handler)
        codes.add(getattr(handler, "__code__", None) or getattr(type(handler).__call__, "__code__", None))
    return any(frame.f_code in codes for frame, _ in stack)


def _script_frame(stack: Stack) -> dict[str, Any] | None:
    """The innermost frame outside installed packages and the standard library, or else the innermost."""
    standard = os.path.dirname(getattr(os, "__file__", sys.prefix)) + os.sep

    def is_script(file: str) -> bool:
        return not (
            file.startswith((standard, "<")) or "/site-packages/" in file or "/dist-packages/" in file
        )

    frames = [each for each in stack if is_script(each[0].f_code.co_filename)] or stack
    if not frames:
        return None
    frame, line = frames[-1]
    return {"file": frame.f_code.co_filename[-1000:], "line": line, "function": frame.f_code.co_name[:200]}
