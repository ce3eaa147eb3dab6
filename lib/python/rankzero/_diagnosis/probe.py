"""The probe of one rank process: its counters, its records, and the events that checks subscribe to."""

import time
from collections.abc import Callable
from typing import Any

from .._base.interrupts import raise_if_foreign, suppress_own
from . import format
from .files import ProbeFiles
from .limits import REASON_CHARS_MAX

EVENTS = {
    "torch": "(torch): PyTorch is imported.",
    "group": "(): init_process_group has returned.",
    "destroy": "(): destroy_process_group is about to run.",
    "wrapped": "(ddp): DistributedDataParallel has wrapped a model. A copy of the wrapper skips this.",
    "model": "(ddp): a DistributedDataParallel model is about to run its first forward pass.",
    "sharded": "(group): FSDP2 is about to use a parameter group.",
    "compiled_autograd": "(): compiled autograd is about to trace the hooks of a backward pass.",
    "batch": "(batch): a DataLoader has returned a batch.",
    "inputs": "(inputs): DistributedDataParallel is about to call its model with (args, kwargs).",
    "step": "(optimizer): an eager step is ending. `Probe.step` is still that step.",
    "other_step": "(optimizer): an optimizer whose steps are not counted has stepped.",
    "stack": "(record, may_query): in another thread, the blocked main thread's stack is being described.",
    "failure": "(): the process ends its run as failed.",
    "exit": "(): the interpreter is exiting, or the process has left the probe's run.",
    "before_fork": "(): the process is about to fork. Python 3.12 warns if a thread is running then.",
    "after_fork": "(): in the parent, after a fork.",
    "close": "(): in a forked child, or when the probe is withdrawn. Release descriptors and handlers.",
}
Callback = Callable[..., Any]


class Probe:
    """Only the constructor raises. A check that fails is turned off, and training continues."""

    def __init__(self, parent: str, identity: dict[str, Any]) -> None:
        self.identity = identity
        self._files = ProbeFiles(parent, identity)
        self.directory = self._files.directory
        """Checks may keep files of their own here."""
        self.counters: Any = self._files.counters
        """Indexed by the constants of format.py."""
        self.is_closed = False
        self.capture: Any = None
        """The `Graph` that some thread is capturing, which a query could invalidate."""
        self.disabled: dict[str, str] = {}
        """The reason for each check that is off."""
        self.before_record: Callable[[str], None] = lambda _: None
        """Called with the type of each record, in the thread that emits it."""
        self._callbacks: dict[str, list[tuple[str, Callback]]] = {event: [] for event in EVENTS}

    @property
    def step(self) -> int:
        """The index of the step in progress, counted from the start of this process."""
        return int(self.counters[format.STEPS])

    def on(self, event: str, callback: Callback) -> None:
        """Subscribes to one of EVENTS. The callback's module names the check that it belongs to."""
        check = getattr(callback, "func", callback).__module__.rpartition(".")[2]
        if check not in self.disabled or event == "close":
            self._callbacks[event].append((check, callback))

    def off(self, event: str, callback: Callback) -> None:
        """Ends a subscription."""
        self._callbacks[event] = [each for each in self._callbacks[event] if each[1] != callback]

    def fire(self, event: str, *args: Any) -> None:
        for check, callback in self._callbacks[event]:
            try:
                callback(*args)
            except Exception as error:
                raise_if_foreign(error)
                self.disable(check, error)

    def guarded(self, check: str, callback: Callback) -> Callback:
        """A hook for PyTorch that turns the check off instead of raising."""

        def hook(*args: Any) -> None:
            try:
                callback(*args)
            except Exception as error:
                raise_if_foreign(error)
                self.disable(check, error)

        return hook

    def emit(self, type: str, **fields: Any) -> None:
        """Appends a record. `at` and `step` default to the current time and step."""
        if self.is_closed:
            return
        try:
            self.before_record(type)
            self._files.append({"type": type, "at": round(time.time() * 1000), "step": self.step, **fields})
        except OSError as error:
            # Shared memory is full, or the directory is gone. Observations are soft state.
            raise_if_foreign(error)
        except (TypeError, ValueError) as error:
            raise_if_foreign(error)
            self.disable(type, error)

    def disable(self, check: str, reason: object) -> None:
        """Ends the subscriptions of a check, except for its cleanup, and records why."""
        if check in self.disabled:
            return
        for event in EVENTS.keys() - {"close"}:
            self._callbacks[event] = [each for each in self._callbacks[event] if each[0] != check]
        text = reason if isinstance(reason, str) else "%s: %s" % (type(reason).__name__, reason)
        self.disabled[check] = text.partition("\n")[0][:REASON_CHARS_MAX]
        self.emit("disabled", check=check, reason=self.disabled[check])

    def identify(self, identity: dict[str, Any]) -> None:
        """Publishes a more exact identity."""
        self.identity = identity
        with suppress_own(OSError):
            self._files.write_identity(identity)

    def close(self) -> None:
        """Stops writing, and leaves the files as they are."""
        self.is_closed = True
        self.counters = list(self.counters)
        self._files.close()
        self.fire("close")
        self._callbacks = {event: [] for event in EVENTS}
