"""Starts the probe of this process, once there is evidence that the process is a rank.

The evidence is, from weakest to strongest: rank variables at start-up, an optimizer step, a call of
`init_process_group`, and a call of `init()`. A probe that rests on variables alone is provisional: if a
descendant turns out to be a rank, this process was a launcher or a wrapper, and its probe is withdrawn.
"""

import atexit
import os
import sys
from collections.abc import Mapping
from importlib import import_module
from typing import TYPE_CHECKING, Any, Optional

from .._base.interrupts import raise_if_foreign, suppress_own
from .._base.messages import say_line
from .._base.process import shm_dir
from . import boot, format, identity
from .boot import MARK, read_mark, report_failure, signature
from .children import watch_children
from .files import read_counters, remove_directory
from .imports import when_imported
from .probe import Probe

if TYPE_CHECKING:
    from .hooks import TorchHooks

PLUGINS = ("crash", "hang", "numerics")
"""Modules with an `install(probe)` function."""
DROP_INS = (
    ("comet.experiment", "_running", "comet_ml.start() or Experiment()"),
    ("wandb.session", "active", "wandb.init()"),
    ("tensorboard.log", "_directories", "SummaryWriter()"),
)
"""For each drop-in: a module, its variable that is set once a run has started, and the call that does so."""

_probe: Probe | None = None
_hooks: Optional["TorchHooks"] = None
_script: Any = None
_has_handlers = False
_has_left_a_run = False
"""From then on, the process has a probe only while one of its runs is open."""


def current() -> Probe | None:
    """The probe of this process, if it has one."""
    return _probe


def at_startup() -> None:
    """Starts a provisional probe if a launcher gave this process a rank."""
    pid, _, directory = read_mark()
    if pid == str(os.getpid()):  # The process has replaced its program with exec.
        del os.environ[MARK]
        _withdraw(directory)
    if identity.is_launcher() or _ancestor_trains():
        return
    fields, is_launched = identity.from_environment()
    if is_launched:
        _begin(fields, os.environ)


def join(origin: Mapping[str, Any], env: Mapping[str, str], script: Any) -> None:
    """Called by `init()`.

    Args:
        origin: The origin of the run's journal.
        env: The environment, completed with the variables of the supervisor.
        script: The `UpdateSteps` of the run, or None if nothing logs.

    Raises:
        TypeError: The caller is of another release. It reports that, and goes on without diagnosis.
    """
    global _script
    if script is not None and not hasattr(script, "advance"):
        raise TypeError("the Python client and the rankzero command are of different releases")
    if _probe is not None and _probe.counters[format.LOGGING]:
        _leave_run(_probe)
    _script = script
    _begin(identity.from_origin(origin, env), env).counters[format.LOGGING] = 1
    when_imported("torch", watch)


def end_run(journal: str, has_failed: bool) -> None:
    """Called before the script ends a run. The first run is also the job's, so it keeps its probe.

    Args:
        journal: The instance of the run's journal.
        has_failed: Whether the run ends with an error.
    """
    probe = _probe
    if probe is not None and probe.identity.get("journal") == journal:
        if has_failed:
            probe.fire("failure")
        if _has_left_a_run:
            _leave_run(probe)


def _leave_run(probe: Probe) -> None:
    global _has_left_a_run
    _has_left_a_run = True
    _mark_exit(probe)
    probe.counters[format.LEFT] = 1
    _close()


def watch(torch: Any) -> None:
    """Installs the hooks that notice when a process with PyTorch becomes a rank."""
    global _hooks
    try:
        if _hooks is None:
            from .hooks import TorchHooks  # Processes without PyTorch start without it.

            _hooks = TorchHooks(torch, _on_group, _on_step, lambda: _script)
            watch_children(os.path.abspath(shm_dir(os.environ)))
        if _probe is not None:
            _hooks.attach(_probe)
    except Exception as error:
        raise_if_foreign(error)
        if _probe is None:
            raise
        _probe.disable("torch", error)


def start_clock(group: tuple[int, int] | None = None) -> None:
    """Under `rankzero run`, every rank counts from its first step, whenever it opens a run."""
    if boot.report is not None:
        world_size = identity.from_environment(group)[0]["worldSize"]
        if world_size > 1:
            from .clock import clock  # Processes without PyTorch start without it.

            clock.start(world_size, is_from_run=False)


def _on_group(group: tuple[int, int] | None) -> None:
    start_clock(group)
    # The child of a training rank may have a group of its own, as that of an asynchronous checkpoint has.
    if _probe is None and _ancestor_trains():
        return
    if _probe is None or not _probe.counters[format.LOGGING]:
        _begin_under_supervisor(group)
    elif group is not None:
        # A script may log before it starts the other ranks, as under Lightning.
        fields = identity.of_new_group(_probe.identity, group)
        if fields is not None:
            _probe.identify({**_probe.identity, **fields})
        if fields is not None and group[0] == 1:
            say_line(1, _early_start_warning(group[1]))


def _early_start_warning(world_size: int) -> str:
    """Names the call with which the script has started its run."""
    call, remedy = "init()", "Call init() after it, or pass rank and world_size"
    for module, state, name in DROP_INS:
        if getattr(sys.modules.get("rankzero._compat." + module), state, None):
            call, remedy = name, "Call init_process_group() first"
            break
    return (
        "%s ran before init_process_group(), and no variable gave the rank, so each of the %d ranks logs to "
        "a separate run unless they share a key. %s." % (call, world_size, remedy)
    )


def _on_step() -> None:
    if _probe is None and _ancestor_is_rank():
        return
    if _probe is None or not os.path.isdir(_probe.directory):
        _begin_under_supervisor(None)


def _begin_under_supervisor(group: tuple[int, int] | None) -> None:
    if "RANKZERO_MEETING" in os.environ and not _has_left_a_run:
        try:
            _begin(identity.from_environment(group)[0], os.environ)
        except Exception as error:
            raise_if_foreign(error)
            report_failure(error)


def _ancestor_counters() -> tuple[float, ...]:
    """Those of the probe of an ancestor in this job. Empty if there is none."""
    pid, inherited, directory = read_mark()
    if not directory or pid == str(os.getpid()) or inherited.split(",")[0] != signature().split(",")[0]:
        return ()
    return read_counters(directory)


def _ancestor_trains() -> bool:
    """One that is still joining its group may be waiting for this very process, as under Lightning."""
    values = _ancestor_counters()
    return bool(values and (values[format.STEPS] or values[format.GROUP] > format.GROUP_JOINING))


def _ancestor_is_rank() -> bool:
    values = _ancestor_counters()
    return bool(values) and any(values[index] for index in (format.GROUP, format.STEPS, format.LOGGING))


def _withdraw(directory: str) -> None:
    if directory.endswith(format.SUFFIX):
        remove_directory(directory)


def _begin(fields: identity.Fields, env: Mapping[str, str]) -> Probe:
    """Starts the probe, or updates its identity."""
    global _probe
    fields = {**fields, "isFirstRun": not _has_left_a_run}
    if _probe is not None and not os.path.isdir(_probe.directory):
        _close()  # A child withdrew it, but this process is a rank too, as Lightning's rank 0 is.
    if _probe is not None:
        process = {name: _probe.identity[name] for name in identity.of_process()}
        _probe.identify({**process, **fields})
        return _probe
    pid, inherited, directory = read_mark()
    is_same_job = inherited.split(",")[0] == signature().split(",")[0]
    has_parent = _ancestor_is_rank()
    if is_same_job and not has_parent and pid != str(os.getpid()):
        _withdraw(directory)
    try:
        _probe = probe = Probe(os.path.abspath(shm_dir(env)), {**identity.of_process(), **fields})
    except OSError as error:
        raise_if_foreign(error)
        raise OSError("%s; free shared memory, or set RANKZERO_SHM_DIR" % error) from None
    if has_parent:
        probe.emit("parent", id=os.path.basename(directory)[: -len(format.SUFFIX)])
    os.environ[MARK] = "%d|%s|%s" % (os.getpid(), signature(), probe.directory)
    _install_handlers()
    for name in PLUGINS:
        try:
            import_module("." + name, __package__).install(probe)
        except Exception as error:
            raise_if_foreign(error)
            probe.disable(name, error)
    if _hooks is not None:
        _hooks.attach(probe)
    return probe


def _install_handlers() -> None:
    global _has_handlers
    if not _has_handlers:
        _has_handlers = True
        atexit.register(_at_exit)
        os.register_at_fork(
            before=lambda: _fire("before_fork"),
            after_in_parent=lambda: _fire("after_fork"),
            after_in_child=_in_child,
        )


def _in_child() -> None:
    global _has_left_a_run
    _has_left_a_run = False
    _close()


def _fire(event: str) -> None:
    if _probe is not None:
        _probe.fire(event)


def before_run_ends() -> None:
    """Called at exit before the logger ends its run. Without a supervisor, later records come too late."""
    if _probe is not None and "launch" not in _probe.identity:
        _mark_exit(_probe)


def _mark_exit(probe: Probe) -> None:
    # A fork in C code runs no handlers.
    if probe.identity["pid"] == os.getpid() and not probe.counters[format.EXITED]:
        probe.fire("exit")
        probe.counters[format.EXITED] = 1


def _at_exit() -> None:
    if _probe is not None and _probe.identity["pid"] == os.getpid():
        _mark_exit(_probe)
        # Without a supervisor, the agent leaves with the run. After a crash, it stays for the records.
        if "launch" not in _probe.identity and not hasattr(sys, "last_value"):
            _withdraw(_probe.directory)


def _close() -> None:
    global _probe, _script
    probe, _probe = _probe, None
    if probe is None:
        return
    if probe.identity["pid"] != os.getpid():
        _script = None
    if _hooks is not None:
        _hooks.detach()
    with suppress_own(Exception):
        probe.close()
