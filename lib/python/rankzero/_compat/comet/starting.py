"""The other ways to create or continue an experiment."""

from typing import Any

from ..shims import environment
from .experiment import Experiment, get_running_experiment
from .settings import get_config


class OfflineExperiment(Experiment):
    """Sends nothing while it runs: `rankzero sync` or `comet upload` takes the archive that it leaves."""

    _offline = True

    def __init__(
        self, project_name: str | None = None, workspace: str | None = None, *rest: Any, **more: Any
    ) -> None:
        super().__init__(more.pop("api_key", None), project_name, workspace, *rest, **more)


class ExistingExperiment(Experiment):
    """Continues the run with that key, unless another live job holds it."""

    def __init__(
        self, api_key: str | None = None, previous_experiment: str | None = None, *_: Any, **more: Any
    ) -> None:
        key = more.pop("experiment_key", None) or previous_experiment
        off = dict.fromkeys(("parse_args", "log_code", "log_graph"), False)
        super().__init__(api_key, experiment_key=key, **{"_mode": "get", **off, **more})


class ExistingOfflineExperiment(ExistingExperiment):
    """Like `ExistingExperiment`, but it sends nothing while it runs."""

    _offline = True


def start(
    api_key: str | None = None,
    workspace: str | None = None,
    project: str | None = None,
    project_name: str | None = None,
    experiment_key: str | None = None,
    mode: str | None = None,
    online: bool | None = None,
    source: str | None = None,
    experiment_config: Any = None,
) -> Experiment:
    """Returns the running experiment, unless it has another key or project, or else starts one.

    Args:
        api_key: Comet's API key. Ignored under `rankzero run`.
        workspace: Comet's workspace. Defaults to `COMET_WORKSPACE`.
        project: The project.
        project_name: Another name for `project`.
        experiment_key: The experiment to continue or create. Defaults to `COMET_EXPERIMENT_KEY`.
        mode: With `create`, it always starts a new run. Defaults to `COMET_START_MODE`.
        online: With False, an `OfflineExperiment`.
        source: Ignored.
        experiment_config: An `ExperimentConfig`.
    """
    mode, project = mode or get_config("comet.start.mode") or "get", project or project_name
    before = get_running_experiment() if mode != "create" else None
    if before is not None and before.alive:
        is_same = experiment_key is None or before._has_key(experiment_key)
        if is_same and project in (None, before.project_name):
            return before
    given = {"api_key": api_key, "workspace": workspace, "project_name": project, "_mode": mode}
    options = {**getattr(experiment_config, "__dict__", {}), **given}
    options["disabled"] = bool(getattr(experiment_config, "disabled", False))
    # The argument takes precedence over COMET_START_ONLINE.
    with environment({"RANKZERO_OFFLINE": "no" if online else None}):
        one = (OfflineExperiment if online is False else Experiment)(**options, experiment_key=experiment_key)
    if options.get("name"):
        one.set_name(options["name"])
    if options.get("tags"):
        one.add_tags(list(options["tags"]))
    return one
