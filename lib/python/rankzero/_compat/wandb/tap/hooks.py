"""Passes the data of the real wandb to rankzero, at the points where it would be encoded for wandb-core.

These hooks serve both `--take wandb` and `--take wandb+`. With `+`, wandb's own function runs too.
"""

import os
import threading
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any

from ...._logger.marks import CountedStep
from ...shims import say_once
from ..names import Error
from . import local
from .patching import find, guarded, report, wrap
from .recorder import ATTRIBUTE, Recorder, options_of, recorder_of

RUN = "sdk.wandb_run:Run"
INTERFACE = "sdk.interface.interface:InterfaceBase"
INIT = "sdk.wandb_init:_WandbInit"

RUN_CALLBACKS = {
    "_partial_history_callback": "history",
    "_config_callback": "config",
    "_summary_update_callback": "summary",
    "_metric_callback": "metric",
    "save": "save",
}
"""Methods of `wandb.Run`, and the methods of `Recorder` that take their place."""

REQUIRED = (
    *("%s.%s" % (RUN, name) for name in (*RUN_CALLBACKS, "_set_run_obj", "_atexit_cleanup")),
    *("%s.%s" % (INTERFACE, name) for name in ("publish_run", "publish_artifact", "deliver_artifact")),
    INIT + ".make_run_settings",
)

PICKLED_STEP = "_rankzero_step"

_opening = threading.local()
"""`options` of the `wandb.init()` that this thread is in."""


def install(is_beside: bool) -> None:
    run, interface = find(RUN), find(INTERFACE)
    wrap(find(INIT), "make_run_settings", partial(_make_settings, is_beside))
    wrap(run, "_set_run_obj", partial(_open, is_beside))
    for name, method in RUN_CALLBACKS.items():
        wrap(run, name, partial(_forward, method, is_beside))
    # It is where wandb validates the arguments.
    wrap(run, "alert", partial(_after, "alert"))
    if hasattr(run, "log_event"):
        wrap(run, "log_event", partial(_after, "event"))
    wrap(run, "__exit__", _exit)
    wrap(run, "__getstate__", _pickle)
    wrap(run, "_atexit_cleanup", partial(_finish, is_beside))
    if hasattr(run, "_tensorboard_callback"):
        wrap(run, "_tensorboard_callback", _tensorboard)
    wrap(interface, "publish_run", _describe)
    for name in ("publish_artifact", "deliver_artifact"):
        wrap(interface, name, partial(_artifact, is_beside))


def _make_settings(is_beside: bool, original: Callable[..., Any], init: Any, init_settings: Any) -> Any:
    answer = original(init, init_settings)
    settings = answer[0] if isinstance(answer, tuple) else answer
    _opening.options = guarded("init()", options_of, settings, init_settings, init._wl.settings) or {}
    _opening.pid = os.getpid()
    if not is_beside:
        local.configure(settings)
    return answer


def _open(is_beside: bool, original: Callable[..., Any], run: Any, run_record: Any) -> None:
    """wandb calls it with the service's answer to `init()`, and when a child process attaches to a run."""
    original(run, run_record)
    if recorder_of(run) is not None:
        return
    options = vars(_opening).pop("options", None)
    if options is None or _opening.pid != os.getpid():
        options = {"id": run._settings.run_id, "resume": "allow"}
    try:
        _record(run, options, is_beside)
    except Error as error:
        if not is_beside:
            raise find(":UsageError")(str(error)) from None
        say_once("wandb", "init()", "this run is logged only to W&B (%s)" % error)
    except Exception as error:
        report("init()", error)


def _record(run: Any, options: dict[str, Any], is_beside: bool) -> None:
    recorder = Recorder(run, options, is_beside)
    try:
        if not is_beside:
            local.adopt(run, recorder.session)
        elif _continues(run._settings) and run.step > recorder.session.step:
            # The earlier steps of a resumed run may exist only on the W&B server.
            recorder.log({}, CountedStep(run.step), False)
        if run.__dict__.get(PICKLED_STEP, 0) > recorder.session.step:
            recorder.log({}, CountedStep(run.__dict__[PICKLED_STEP]), False)
    finally:
        run.__dict__[ATTRIBUTE] = recorder
    # With `+`, the folder also holds wandb's own logs and its copies of media.
    folder = run._settings.files_dir
    recorder.keep_files(run, os.path.join(folder, ".none") if is_beside else folder)
    if run._settings.sync_tensorboard:
        _follow_tensorboard()


def _continues(settings: Any) -> bool:
    return bool(settings.resumed or settings.resume_from or settings.fork_from)


def _forward(
    method: str, is_beside: bool, original: Callable[..., Any], run: Any, /, *args: Any, **kwargs: Any
) -> Any:
    recorder = recorder_of(run)
    if recorder is None or run._is_finished:
        return original(run, *args, **kwargs)
    # First, because wandb replaces media in nested dicts with their JSON.
    answer = guarded(method, getattr(recorder, method), *args, **kwargs)
    return original(run, *args, **kwargs) if is_beside else answer


def _after(method: str, original: Callable[..., Any], run: Any, /, *args: Any, **kwargs: Any) -> None:
    original(run, *args, **kwargs)
    recorder = recorder_of(run)
    if recorder is not None:
        guarded("%s()" % method, getattr(recorder, method), *args, **kwargs)


def _exit(original: Callable[..., Any], run: Any, kind: Any, error: Any, traceback: Any) -> Any:
    recorder = recorder_of(run)
    if recorder is not None:
        recorder.error = error
    return original(run, kind, error, traceback)


def _pickle(original: Callable[..., Any], run: Any) -> Any:
    """A spawned child continues at its parent's step, so that it does not replace earlier values."""
    state, recorder = original(run), recorder_of(run)
    return state if not state or recorder is None else {**state, PICKLED_STEP: recorder.session.step}


def _finish(is_beside: bool, original: Callable[..., Any], run: Any, exit_code: Any = None) -> None:
    recorder = recorder_of(run)
    if recorder is not None:
        guarded("finish()", recorder.finish, exit_code)
    if is_beside:
        original(run, exit_code)


def _tensorboard(original: Callable[..., Any], /, *args: Any, **kwargs: Any) -> None:
    """The script has called `wandb.tensorboard.patch()` and now creates a writer."""
    guarded("tensorboard.patch()", _follow_tensorboard)
    original(*args, **kwargs)


def _follow_tensorboard() -> None:
    import_module("rankzero.tensorboard").follow()


def _describe(original: Callable[..., Any], interface: Any, run: Any) -> None:
    original(interface, run)
    recorder = recorder_of(run)
    if recorder is not None:
        guarded("run.name, run.tags or run.notes", recorder.describe, run)


def _artifact(
    is_beside: bool, original: Callable[..., Any], interface: Any, run: Any, /, *args: Any, **kwargs: Any
) -> Any:
    recorder = recorder_of(run)
    if recorder is not None:
        guarded("log_artifact()", recorder.artifact, *args, **kwargs)
    return original(interface, run, *args, **kwargs) if is_beside else None
