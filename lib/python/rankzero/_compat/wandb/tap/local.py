"""Keeps the real wandb inside the process under `--take wandb`: no wandb-core, login, network or telemetry.

Every run is an offline run to wandb, whose service connection is replaced.
"""

import os
from collections.abc import Callable
from contextlib import nullcontext
from itertools import count
from typing import Any

from ...._base.patches import replace
from ...._base.settings import is_switched_off
from ...destinations import owner_of
from ...shims import Missing, say_once
from .. import artifacts, sweeps
from ..session import Session
from ..trial import VARIABLE, WANDB_VARIABLES
from . import service
from .patching import find, guarded, report, skip, wrap
from .recorder import ATTRIBUTE, recorder_of
from .service import warn_no_server

RUN = "sdk.wandb_run:Run"
INIT = "sdk.wandb_init:_WandbInit"
REQUIRED = (
    *service.REQUIRED,
    *("%s.%s" % (INIT, name) for name in ("maybe_login", "set_run_id", "setup_run_log_directory")),
    *("%s.%s" % (RUN, name) for name in ("_console_start", "_summary_get_current_summary_callback")),
    "sdk.wandb_setup:_WandbSetup.asyncer",
    "sdk.wandb_setup:_WandbSetup.did_environment_change",
    "sdk.wandb_settings:Settings.update_from_env_vars",
    "sdk.lib.import_hooks:register_post_import_hook",
)


def install() -> None:
    _disconnect()
    _replace_server_calls()
    run, init = find(RUN), find(INIT)
    skip(run, "_header", "_console_start", "_register_telemetry_import_hooks")
    skip(find("sdk.wandb_init"), "_monkeypatch_tensorboard")
    # The session decides the ID, and with it the run's directory.
    replace(init, "set_run_id", _set_provisional_id)
    replace(init, "setup_run_log_directory", lambda *_: nullcontext())
    if hasattr(init, "make_disabled_run"):
        wrap(init, "make_disabled_run", _disabled_run)
    replace(run, "log", _fast_log(run.log))
    wrap(run, "_summary_get_current_summary_callback", _read_summary)
    _answer(run, "step", lambda recorder: recorder.session.step)
    _answer(run, "offline", lambda recorder: recorder.mode in ("offline", "dryrun"))
    _answer(run, "entity", lambda recorder: owner_of(recorder.session.run, "wandb", recorder.entity) or "")
    for name in ("url", "project_url", "sweep_url"):
        _answer(run, name, _url)
    wrap(find(""), "_attach", _attach)
    wrap(find(""), "termwarn", _warn)
    wrap(find(":Settings"), "update_from_env_vars", _read_environment)
    wrap(find("sdk.wandb_setup:_WandbSetup"), "did_environment_change", _has_environment_changed)
    artifacts.install()


def configure(settings: Any) -> None:
    """Changes the settings of a run that is about to start."""
    if is_switched_off():
        settings.mode = "disabled"
    if settings.mode != "disabled":
        settings.mode = "offline"
        # rankzero records the commit and the packages itself.
        settings.disable_git = True
        settings.x_save_requirements = False


def adopt(run: Any, session: Session) -> None:
    """Gives the run the identity and the config of its session."""
    settings = run._settings
    settings.run_id = run._attach_id = session.id
    settings.run_name = session.described["name"] or session.id
    settings.run_group = session.described["group"]
    settings.sweep_id = session.sweep_id
    settings.resumed = bool(session.run.resumed)
    if "_starting_step" in vars(run):
        run._starting_step = session.starting_step
    _lock_trial(run)
    _create_directory(settings)


def _read_environment(original: Callable[..., Any], settings: Any, environ: Any) -> Any:
    """wandb reads it once per process, so the variables of one trial would apply to all later runs."""
    hidden = WANDB_VARIABLES if sweeps.trial else ()
    return original(settings, {name: value for name, value in environ.items() if name not in hidden})


def _has_environment_changed(original: Callable[..., Any], setup: Any) -> Any:
    """wandb would warn about the variables of each trial."""
    has_trial = sweeps.trial is not None or VARIABLE in (getattr(setup, "_settings_environ", None) or ())
    return not has_trial and original(setup)


def _lock_trial(run: Any) -> None:
    if sweeps.trial is not None:
        run._config.merge_locked(sweeps.trial.values, user="sweep", _allow_val_change=True)


def _disabled_run(original: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    run = original(*args, **kwargs)
    _lock_trial(run)
    return run


def _create_directory(settings: Any) -> None:
    """Ranks share the ID, and each stores the files of its directory, so each needs its own."""
    for suffix in count(1):
        try:
            return os.makedirs(settings.files_dir)
        except FileExistsError:
            if not hasattr(settings, "x_sync_dir_suffix"):
                return None
            settings.x_sync_dir_suffix = str(suffix)


def _disconnect() -> None:
    wandb = find("")
    find(service.CONNECTION).connect_to_service = service.Service
    replace(find("env"), "error_reporting_enabled", lambda: False)
    (find("analytics.opentelemetry.opentelemetry_proxy:disable") or (lambda: None))()
    skip(find(INIT), "maybe_login")
    skip(find("integration.weave"), "init_weave_if_imported")
    for owner in (wandb, wandb.sdk, find("sdk.wandb_login")):
        replace(owner, "login", lambda *_, **__: True)


def _replace_server_calls() -> None:
    wandb, run = find(""), find(RUN)
    for owner in (wandb, wandb.sdk):
        replace(owner, "sweep", lambda *args, **kwargs: sweeps.sweep(*args, **kwargs))
        replace(owner, "controller", lambda *_, **__: _unavailable("controller()"))
    replace(wandb, "agent", _agent)
    for owner in (wandb, find("sdk.wandb_run")):
        replace(owner, "restore", lambda *args, **kwargs: _restore(find(":run"), *args, **kwargs))
    replace(run, "restore", _restore)
    replace(run, "link_artifact", _link_artifact)
    replace(run, "link_model", _link_model)
    replace(run, "mark_preempting", _mark_preempting)
    for name in ("use_artifact", "use_model"):
        replace(run, name, _of_artifacts(name))
    wrap(run, "_config_artifact_callback", _config_artifact)
    # Importing the public API now would slow down every script.
    find("sdk.lib.import_hooks:register_post_import_hook")(_replace_api, "rankzero", "wandb.apis.public")


def _mark_preempting(_: Any) -> None:
    warn_no_server("run.mark_preempting()")


def _replace_api(module: Any) -> None:
    def create(_: type, *args: Any, **kwargs: Any) -> Any:
        from ..api import Api  # Lazy, for a fast start-up.

        return Api(*args, **kwargs)

    module.Api.__new__ = staticmethod(create)


def _unavailable(what: str) -> Missing:
    warn_no_server(what)
    return Missing("wandb." + what)


def _warn(original: Callable[..., None], /, *args: Any, **kwargs: Any) -> None:
    """Older versions say that an offline run cannot be resumed, but the session resumes it."""
    if not (args and str(args[0]).startswith("`resume` will be ignored")):
        original(*args, **kwargs)


def _set_provisional_id(_: Any, settings: Any) -> None:
    if settings.run_id is None and settings.resume_from is not None:
        settings.run_id = settings.resume_from.run
    settings.run_id = settings.run_id or find("sdk.lib.runid:generate_id")()


def _fast_log(original: Callable[..., None]) -> Callable[..., None]:
    """wandb's decorators and telemetry around `log()` cost more than recording the values."""

    def log(self: Any, data: Any, step: Any = None, commit: bool | None = None, **more: Any) -> None:
        recorder = self.__dict__.get(ATTRIBUTE)
        if recorder is None or more or self._is_finished or type(data) is not dict:
            return original(self, data, step, commit, **more)
        try:
            recorder.log(data, step, commit)
        except Exception as error:
            report("log()", error)

    return log


def _read_summary(original: Callable[..., Any], run: Any) -> Any:
    recorder = recorder_of(run)
    if recorder is None or run._is_finished:
        return original(run)
    return guarded("run.summary", recorder.session.summary._as_dict) or {}


def _answer(owner: Any, name: str, read: Callable[[Any], Any]) -> None:
    """Replaces a property of `wandb.Run` with a function of the run's recorder."""
    original = getattr(owner, name, None)
    if original is None:
        return

    def get(run: Any) -> Any:
        if recorder_of(run) is None and not hasattr(run, "_settings"):
            find(":_attach")(run=run)  # It was unpickled in a child process.
        recorder = recorder_of(run)
        return original.fget(run) if recorder is None else read(recorder)

    setattr(owner, name, property(get, doc=original.__doc__))


def _url(recorder: Any) -> str:
    folder = recorder.session.run.dir
    return "" if folder is None else "file://%s" % folder


def _attach(original: Callable[..., Any], /, *args: Any, run: Any = None, **kwargs: Any) -> Any:
    """A forked child keeps its copy of the run, whose session follows the fork by itself."""
    if run is None or recorder_of(run) is None:
        return original(*args, run=run, **kwargs)
    run._attach_pid = os.getpid()
    return run


def _agent(
    sweep_id: str, function: Any = None, entity: Any = None, project: Any = None, count: Any = None, **_: Any
) -> None:
    sweeps.run_agent(sweep_id, function, count, find(":finish"), project)


def _restore(run: Any, name: str, run_path: Any = None, replace: bool = False, root: Any = None) -> Any:
    from ..restore import restore  # Lazy, for a fast start-up.

    recorder = None if run is None else recorder_of(run)
    if recorder is None:
        return restore(None, name, run_path, replace, root or ".")
    other = None if run_path == run.path else run_path
    return restore(recorder.session.run, name, other, replace, root or run.dir)


def _link_artifact(run: Any, artifact: Any, target_path: str, aliases: list[str] | None = None) -> Any:
    say_once("wandb", "link_artifact()", "there is no registry, so the artifact is only stored with the run")
    if artifact.is_draft() and not artifact._final:
        run.log_artifact(artifact, aliases=aliases)
    return artifact


def _link_model(
    run: Any, path: Any, registered_model_name: str, name: str | None = None, aliases: Any = None
) -> Any:
    say_once("wandb", "link_model()", "there is no registry, so the model is only stored with the run")
    return run.log_artifact(path, name=name or registered_model_name, type="model", aliases=aliases)


def _of_artifacts(name: str) -> Callable[..., Any]:
    def use(run: Any, *args: Any, use_as: Any = None, **kwargs: Any) -> Any:
        recorder = recorder_of(run)
        if recorder is None:
            return None
        for keyword in ("artifact_or_name", "name"):
            args = (kwargs.pop(keyword), *args) if keyword in kwargs else args
        return getattr(artifacts, name)(recorder.session.run, *args, **kwargs)

    return use


def _config_artifact(original: Callable[..., Any], run: Any, key: str, value: Any) -> Any:
    """wandb resolves a `wandb-artifact://` string in the config on its server."""
    if isinstance(value, find(":Artifact")):
        return original(run, key, value)
    warn_no_server("an artifact reference in the config")
    return value
