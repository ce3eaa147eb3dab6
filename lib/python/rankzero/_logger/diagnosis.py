"""Connects a run to the diagnosis probe of this process."""

import sys
from collections.abc import Mapping
from importlib import import_module
from typing import Any
from weakref import ref

from .._base import ticks
from .._base.format import Kind
from .._base.interrupts import raise_if_foreign, suppress_own
from .._base.messages import say_line
from .._diagnosis.boot import is_enabled
from .._diagnosis.imports import when_imported
from .update_steps import UpdateSteps

STARTED_BY_SUPERVISOR = "_rankzero_probe._diagnosis.boot"
"""Under `rankzero run`, sitecustomize has loaded the probe under this alias. A process has only one probe."""


def join(run: Any, origin: Mapping[str, Any], env: Mapping[str, str]) -> None:
    """Starts the probe, or gives a running one the identity that `init()` resolved. Never raises."""
    if not is_enabled(env):
        return
    try:
        _start().join(origin, env, UpdateSteps(ref(run)))
    except Exception as error:
        raise_if_foreign(error)
        with suppress_own(Exception):
            _report_no_probe(run, error)
    if run.resumed or run._first_step > 0:
        mark_resumed()


def _report_no_probe(run: Any, error: Exception) -> None:
    reason = "%s: %s" % (type(error).__name__, error)
    event = {"type": "check-off", "check": "probe", "reason": reason, "rank": run.rank}
    run._lifecycle.record_at_start(Kind.event, event)
    # The supervisor's report prints one line per node.
    report = getattr(sys.modules.get(STARTED_BY_SUPERVISOR), "report_failure", None)
    if report is None or not report(error):
        say_line(
            run.rank,
            "diagnosis is off, because it failed to load (%s). Training continues without it. "
            "Run rankzero doctor to check the installation." % reason,
        )


def mark_resumed() -> None:
    """Tells the probe that its own count is not the script's step. Never raises."""
    with suppress_own(Exception):
        start = _loaded()
        start.current().counters[start.format.RESUMED] = 1


def end_run(journal: str, has_failed: bool) -> None:
    """Lets the probe of a run write its last records before the run's end is stored. Never raises."""
    start = _loaded()
    if start is not None:
        with suppress_own(Exception):
            start.end_run(journal, has_failed)


def report_off(run: Any, check: str, reason: object) -> None:
    """Lists a check as off in the status, and says so once."""
    start = _loaded()
    probe = None if start is None else start.current()
    if probe is not None:
        return probe.disable(check, reason)  # type: ignore[no-any-return]
    text = reason if isinstance(reason, str) else "%s: %s" % (type(reason).__name__, reason)
    event = {"type": "check-off", "check": check, "reason": text, "rank": run.rank}
    run._lifecycle.record_at_start(Kind.event, event)
    run._recorder.refusals.warn("automatic torch/* metrics are missing (%s). Training continues" % text)


def shared_loop() -> Any:
    """The module that has this process's hooks on optimizers and loaders."""
    return _shared("loop")


def _shared(module: str) -> Any:
    if STARTED_BY_SUPERVISOR in sys.modules:
        return import_module(STARTED_BY_SUPERVISOR.replace(".boot", "." + module))
    return import_module(".._diagnosis." + module, __package__)


def logs_automatically(env: Mapping[str, str]) -> bool:
    return env.get("RANKZERO_AUTO_LOG", "").strip().lower() not in ("no", "0", "false", "off")


def join_clock(world_size: int, env: Mapping[str, str], is_lazy: bool) -> None:
    """Lets the calls of a run read the ranks' common clock, once PyTorch is imported. Never raises.

    Args:
        world_size: The number of ranks of the run's role.
        env: The environment, completed with the variables of the supervisor.
        is_lazy: Whether other ranks may open the run at another step. It must not start the clock then.
    """

    def join(_: Any) -> None:
        clock = _shared("clock").clock
        clock.publish_to(ticks.current)
        if not is_lazy:
            clock.start(world_size, is_from_run=True)

    if world_size > 1 and (is_enabled(env) or logs_automatically(env)):
        when_imported("torch", join)


def before_run_ends() -> None:
    """At exit, lets a probe that `init()` started write its last records. Never raises."""
    start = sys.modules.get(__name__.rsplit(".", 2)[0] + "._diagnosis.start")
    if start is not None:
        with suppress_own(Exception):
            start.before_run_ends()


def _loaded() -> Any:
    name = STARTED_BY_SUPERVISOR if STARTED_BY_SUPERVISOR in sys.modules else __name__
    return sys.modules.get(name.rsplit(".", 2)[0] + "._diagnosis.start")


def _start() -> Any:
    boot = sys.modules.get(STARTED_BY_SUPERVISOR)
    if boot is not None:
        return boot.load_start()
    from .._diagnosis import start

    return start
