"""In a Python launcher such as torchrun, leaves the exit status of a failed rank in that rank's probe.

Before Linux 6.15 only a parent learns how a process ended, and a rank that the kernel killed looks the same
to the agent as the ranks that the launcher then stops.
"""

import json
import os
import signal
from typing import Any

from .._base.interrupts import suppress_own
from .._base.patches import replace
from .._base.process import pid_namespace
from . import format
from .files import responds
from .imports import when_imported
from .patching import drop_frame

STATUS_FILE = "exit-status.json"


def watch_children(parent: str) -> None:
    """`parent` is the directory that holds the probes."""
    if not responds(parent):
        return
    when_imported("subprocess", lambda module: _watch(module.Popen, parent))
    when_imported("multiprocessing.popen_fork", lambda module: _watch(module.Popen, parent))
    when_imported("multiprocessing.popen_forkserver", lambda module: _watch(module.Popen, parent))


def _watch(popen: Any, parent: str) -> None:
    def wrap(name: str) -> None:
        original = getattr(popen, name)

        def wrapper(self: Any, *args: Any, **kwargs: Any) -> Any:
            was_running = getattr(self, "returncode", 0) is None
            try:
                code = original(self, *args, **kwargs)
            except BaseException as error:
                drop_frame(error)
                raise
            if was_running and code:
                with suppress_own(Exception):
                    _leave_status(parent, self.pid, code)
            return code

        replace(popen, name, wrapper)

    wrap("poll")
    wrap("wait")


def _leave_status(parent: str, pid: int, code: int) -> None:
    status = {"exit": code} if code > 0 else {"signal": signal.Signals(-code).name}
    for name in os.listdir(parent):
        if not name.endswith(format.SUFFIX):
            continue
        directory = os.path.join(parent, name)
        with suppress_own(OSError, ValueError):
            with open(os.path.join(directory, format.IDENTITY_FILE), "rb") as file:
                identity = json.load(file)
            if (identity["pid"], identity["pidns"]) == (pid, pid_namespace()):
                with open(os.path.join(directory, STATUS_FILE), "x") as output:
                    json.dump(status, output)
