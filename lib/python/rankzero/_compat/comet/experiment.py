"""`comet_ml.Experiment`, for every rank of a job.

Nothing here raises into training or waits for a server. Ranks log the same names as they did with one
process: rows are merged over ranks; equal parameters, others, tags and assets are one. Contexts are part of a
metric's name (`train_loss`), as Comet shows them. Comet itself gets the names and steps of labels.py.
"""

import hashlib
import json
import os
import sys
import time
from contextlib import contextmanager
from functools import cached_property
from importlib import import_module
from typing import Any, Dict, Iterator, List, Mapping, Optional, Set, cast

from ..._base.values import plain
from ..._logger import provenance
from ..._logger.status_file import read_status
from ..._logger.worker_run import WorkerRun
from ..._media.convert import comet_key
from ...errors import RankzeroError
from ...types import Run, SilentRun
from .. import staging
from ..destinations import owner_of
from . import artifacts, opening
from .arguments import parameters_of
from .artifacts import Artifact
from .attributes import inert_attributes, inert_result
from .files import safe
from .fits import Fit, Fits
from .labels import LOCAL
from .methods import METHODS
from .names import ConfusionMatrix
from .records import records_of
from .settings import ExperimentConfig, chosen_workspace, get_config, url_of
from .values import Values

SWITCHES = {
    "parse_args": "cli_arguments",
    "auto_param_logging": "parameters",
    "auto_metric_logging": "metrics",
    "log_graph": "graph",
}
"""Arguments, and their settings below `comet.auto_log`."""
DETAILS = ("git_metadata", "env_details", "env_host", "env_gpu", "env_cpu", "env_network", "env_disk")
"""Settings that the backend obeys. Their arguments begin with `log_`."""
POSITIONAL_SWITCHES = """
    log_code log_graph auto_param_logging auto_metric_logging parse_args auto_output_logging log_env_details
    log_git_metadata log_git_patch disabled log_env_gpu log_env_host display_summary log_env_cpu
    log_env_network log_env_disk
"""

_running: Optional["Experiment"] = None

KEY_WAIT_S = 5
"""How long get_key() waits for a head."""


def _without(ignored: Set[str], framework: Any, values: Any) -> Dict[str, Any]:
    """Comet's ignore lists have entries such as `keras:epochs`. What is no mapping is returned as it is."""
    if not isinstance(values, Mapping):
        return cast(Dict[str, Any], values)
    return {name: one for name, one in values.items() if "%s:%s" % (framework, name) not in ignored}


class Experiment(Values):
    """As comet_ml.Experiment, for every rank of a job. Keywords that have no meaning here are ignored."""

    _offline = False
    _logs_arguments = False
    """Under `--take comet`."""
    parse_args: bool
    log_graph: bool
    auto_metric_logging: bool
    auto_param_logging: bool
    disabled_monkey_patching: bool
    autolog_metrics_ignore: Set[str]
    autolog_parameters_ignore: Set[str]
    autolog_others_ignore: Set[str]

    def __init__(
        self,
        api_key: Optional[str] = None,
        project_name: Optional[str] = None,
        workspace: Optional[str] = None,
        *switches: Any,
        experiment_key: Optional[str] = None,
        disabled: bool = False,
        auto_output_logging: Any = "default",
        _mode: Optional[str] = None,
        **more: Any,
    ) -> None:
        super().__init__()
        self._pid = os.getpid()
        self.name: Optional[str] = None
        self.tags: Set[str] = set()
        self.others: Dict[str, Any] = {}
        self._opened: Optional[Run] = None
        """Its run, also after `end()`."""
        self._given_key = opening.key_of(experiment_key, _mode)
        self._key: Optional[str] = None
        self._placeholder_key = os.urandom(16).hex()
        self._has_waited = False
        self._labels: Dict[str, Any] = {}
        """The name, project and keys of the run, as of the time when its key was read."""
        self._backward_calls = 0
        config = get_config()
        more = {"disabled": disabled, **dict(zip(POSITIONAL_SWITCHES.split(), switches)), **more}
        auto_output_logging = more.get("auto_output_logging", auto_output_logging)
        vars(self).update(inert_attributes(), config=config)
        for name, setting in {**SWITCHES, **{"log_" + one: one for one in DETAILS}}.items():
            setattr(
                self, name, config.get_bool(more.get(name, True), "comet.auto_log." + setting, True, True)
            )
        self._wants_histograms = any(
            config.get_bool(more.get("auto_histogram_%s_logging" % one), "comet.auto_log.histogram_%ss" % one)
            for one in ("activation", "gradient", "weight")
        )
        rate = more.get("auto_metric_step_rate", 10)
        self.auto_metric_step_rate = config.get_int(rate, "comet.auto_log.metric_step_rate", 10, 10)
        self.api_key, self.auto_output_logging = api_key or config["comet.api_key"], auto_output_logging
        for kind in ("metrics", "parameters", "others"):
            setattr(self, "autolog_%s_ignore" % kind, set(config._list("comet.logging.%s_ignore" % kind)))
        self.offline_directory = more.get("offline_directory") or ExperimentConfig().offline_directory
        self.name = config["comet.start.experiment_name"]
        self.tags.update(config._list("comet.start.experiment_tags"))
        self.project_name = project_name or config["comet.project_name"]
        self._workspace = chosen_workspace(workspace)
        self.disabled = more["disabled"] or config.get_bool(None, "comet.auto_log.disable", False)
        if self.disabled:
            opening.note_disabled()
            return
        resumes = _mode not in (None, "create") or (_mode is None and experiment_key is None)
        self._open(
            opening.Request(
                self._given_key,
                resumes,
                project_name,
                api_key,
                self._choices(),
                self._offline,
                bool(auto_output_logging),
            )
        )
        logs_code = more.get("log_code") in (None, True)
        self._open_labels(config.get_bool(logs_code, "comet.auto_log.code", True, True))
        if self._logs_arguments and self.parse_args and sys.argv[1:]:
            self._log_arguments(sys.argv[1:])
        if more.get("optimizer_data"):
            self._join_search(more["optimizer_data"])

    def _choices(self) -> Dict[str, Any]:
        off = [name for name in DETAILS if not getattr(self, "log_" + name)]
        choices = {"cometWorkspace": self._workspace, "cometOff": off}
        return {name: value for name, value in choices.items() if value}

    def _open(self, request: opening.Request) -> None:
        """A process has one run at a time: a loop over seeds makes one in each turn, and often ends none."""
        global _running
        before, _running = own_experiment(), self
        if before is not None and request.key and request.resumes and before._has_key(request.key):
            self._run = self._opened = before._run
            self._fits = before._fits
            return
        if before is not None:
            before.end()
        try:
            self._run = self._opened = opening.open_run(request)
        except RankzeroError as error:
            self._say_once("Experiment", "%s; nothing is recorded. %s" % (error.message, error.remedy))

    @safe
    def _open_labels(self, logs_code: bool) -> None:
        labels, began = self._sdk, time.monotonic()
        labels.open(self._run, opening.has_comet_backend(self._run))
        records = labels.own_records()
        if records is None:
            return

        def send_duration() -> None:
            labels.add_points({"process duration": round(time.monotonic() - began)}, labels.label(None))

        if self._logs_arguments:
            records.run._lifecycle.before_end.insert(0, send_duration)
        if logs_code and not provenance.is_off(os.environ):
            from . import source_code  # Lazy, for a fast start-up.

            keys = (self.api_key, get_config("comet.api_key"), os.environ.get("COMET_API_KEY"))
            source_code.send(records, keys)

    @safe
    def _log_arguments(self, words: List[str]) -> None:
        found = parameters_of(words)
        self.log_parameters(found, nested_support=False)
        records = records_of(self._run)
        # After a positional argument, comet_ml numbers all words. The agent redacts them as a command.
        if records is not None and len(words) > 1 and any(name.startswith("run_arg_") for name in found):
            records.write("cometParams", {"command": words})

    # --- what frameworks, automatic logging and the optimizer call

    def __internal_api__log_metrics__(self, dic: Any, *args: Any, framework: Any = None, **more: Any) -> None:
        self.log_metrics(_without(self.autolog_metrics_ignore, framework, dic), *args, **more)

    def __internal_api__log_parameters__(
        self, parameters: Any, prefix: Optional[str] = None, step: Optional[int] = None, **options: Any
    ) -> None:
        is_nested = bool(options.get("flatten_nested")) and options.get("source") == "manual"
        allowed = _without(self.autolog_parameters_ignore, options.get("framework"), parameters)
        self.log_parameters(allowed, prefix, step, is_nested)

    def __internal_api__set_model_graph__(self, graph: Any, **_: Any) -> None:
        if self.log_graph and graph is not None:
            self.set_model_graph(str(graph))

    def __internal_api__log_metric__(self, name: Any, *args: Any, framework: Any = None, **more: Any) -> None:
        if _without(self.autolog_metrics_ignore, framework, {name: None}):
            self.log_metric(name, *args, **more)

    # Their names in Transformers before 4.43.
    _log_metrics = __internal_api__log_metrics__
    _log_parameters = __internal_api__log_parameters__
    _set_model_graph = __internal_api__set_model_graph__

    def _fit_of(self, model: Any) -> Fit:
        """A Keras `model` continues the steps of its last fit."""
        assert self._opened is not None
        self._fits = self._fits or Fits(self._opened)
        return Fit(self) if model is None else self._fits.of_model.setdefault(model, Fit(self))

    def _automatic(self, framework: str, values: Mapping[str, Any]) -> Dict[str, Any]:
        """The values of automatic logging that Comet's switches allow."""
        return _without(self.autolog_metrics_ignore, framework, values if self.auto_metric_logging else {})

    def _automatic_params(self, framework: str, values: Mapping[str, Any]) -> Dict[str, Any]:
        """Like `_automatic`, for parameters."""
        return _without(self.autolog_parameters_ignore, framework, values if self.auto_param_logging else {})

    def _wants_graph(self) -> bool:
        return self.log_graph and not self._sdk.has_graph and self._sdk.own_records() is not None

    @safe
    def _join_search(
        self, trial: Mapping[str, Any], metric: Optional[str] = None, is_max: bool = False
    ) -> None:
        self.log_parameters(trial["parameters"])
        self.log_others({"optimizer_" + name: trial[name] for name in ("id", "count")})
        if metric is not None and self._run is not None:
            self._run.define(metric, best="max" if is_max else "min")

    # --- others and artifacts

    @safe
    def log_other(self, key: Any, value: Any) -> None:
        self.others[str(key)] = value
        if self._run is None:
            return
        if str(key) == "Name":
            return self.set_name(value)
        self._run.other(str(key), value)

    @safe
    def log_others(self, dictionary: Mapping[Any, Any]) -> None:
        for key, value in dictionary.items():
            self.log_other(key, value)

    @safe
    def log_optimization(
        self,
        optimization_id: Optional[str] = None,
        metric_name: Optional[str] = None,
        metric_value: Any = None,
        parameters: Optional[Mapping[str, Any]] = None,
        objective: Optional[str] = None,
    ) -> None:
        if metric_name and metric_value is not None:
            self.log_metric(metric_name, metric_value)
        facts = {"id": optimization_id, "metric": metric_name, "metric_value": metric_value}
        facts["objective"] = objective
        self.log_others({"optimizer_" + name: one for name, one in facts.items() if one is not None})
        if parameters is not None:
            self.log_parameters(parameters)
            self.log_other("optimizer_parameters", json.dumps(plain(parameters)))

    @safe
    def log_dataset_info(
        self, name: Optional[str] = None, version: Optional[str] = None, path: Optional[str] = None
    ) -> None:
        named = "-".join(str(part) for part in (name, version) if part is not None)
        info = ", ".join(str(part) for part in (named, path) if part)
        if info:
            self.log_other("dataset_info", info)

    @safe
    def log_dataset_hash(self, data: Any) -> None:
        digest = hashlib.new("md5", str(data).encode("utf-8", "replace")).hexdigest()
        self.log_parameter("dataset_hash", digest[:12])

    @safe
    def log_system_info(self, key: Any, value: Any) -> None:
        self.log_other("system/%s" % key, value)

    @safe
    def log_artifact(self, artifact: Artifact) -> Any:
        return artifacts.log_artifact(self._run, artifact)

    @safe
    def get_artifact(
        self, artifact_name: str, workspace: Optional[str] = None, version_or_alias: Optional[str] = None
    ) -> Any:
        if self._run is None:
            return None
        return artifacts.get_artifact(self._run, artifact_name, version_or_alias)

    def create_confusion_matrix(
        self, y_true: Any = None, y_predicted: Any = None, *_: Any, **more: Any
    ) -> ConfusionMatrix:
        return ConfusionMatrix(y_true, y_predicted, more.get("labels"))

    @safe
    def get_callback(self, framework: str, *_: Any, **__: Any) -> Any:
        """What it logs is of this run; the framework is there, since the script has imported it."""
        if framework in ("keras", "transformers"):
            callback = import_module("rankzero." + framework).RankzeroCallback()
            callback._is_from_comet = True
            return callback
        raise ValueError("there is no callback for %s" % framework)

    def get_keras_callback(self) -> Any:
        return self.get_callback("keras")

    def disable_mp(self) -> None:
        self.disabled_monkey_patching = True

    # --- name, tags, context

    @safe
    def set_name(self, name: str) -> None:
        self.name = str(name)
        if self._run is not None:
            self._run.name(self.name)

    def add_tag(self, tag: str) -> bool:
        return self.add_tags([tag])

    @safe
    def add_tags(self, tags: List[str]) -> bool:
        self.tags.update(str(tag) for tag in tags)
        if self._run is not None:
            self._run.tags([str(tag) for tag in tags])
        return self._run is not None

    @contextmanager
    def context_manager(self, context: Optional[str]) -> Iterator["Experiment"]:
        before, self.context = self.context, context
        try:
            yield self
        finally:
            self.context = before

    def train(self) -> Any:
        return self.context_manager("train")

    def validate(self) -> Any:
        return self.context_manager("validate")

    def test(self) -> Any:
        return self.context_manager("test")

    # --- what was logged, by this rank

    def get_metric(self, name: str) -> Any:
        return self.metrics.get(name)

    def get_parameter(self, name: str) -> Any:
        return self.params.get(name)

    def get_other(self, name: str) -> Any:
        return self.others.get(name)

    def get_name(self) -> Optional[str]:
        """Comet's server names each experiment that the script does not, so only an offline one has none."""
        if self.name is not None or self._offline:
            return self.name
        key = self.get_key()
        return self._labels.get("name") or key[:9]

    def get_tags(self) -> List[str]:
        return sorted(self.tags)

    def get_key(self) -> str:
        key = self._known_key() or (self._given_key and comet_key(self._given_key))
        if not key and self._opened is not None and not isinstance(self._opened, SilentRun):
            why = "the key is not known yet, so this is a placeholder that cannot resume the run"
            self._say_once("get_key", why + ". Call it again later, or pass experiment_key")
        return key or self._placeholder_key

    @safe
    def _known_key(self) -> Optional[str]:
        """The key of the one experiment, the same on all ranks; None when no head is known within 5 s."""
        if self._opened is None or isinstance(self._opened, SilentRun) or self._key is not None:
            return self._key
        until, self._has_waited = time.monotonic() + (0 if self._has_waited else KEY_WAIT_S), True
        while True:
            key, given = self._key_of_head(), self._given_key
            # A key that was generated gives way to the one that was given, as soon as the head hears of it.
            own = None if key is None else self._labels.get("cometKey") or comet_key(key)
            if key is not None and (given in (None, own, comet_key(key)) or key.startswith(given or "")):
                self._key = own
            if self._key is not None or time.monotonic() >= until:
                return own
            time.sleep(0.1)

    def _has_key(self, key: str) -> bool:
        """A script can know a generated key only from `get_key()`."""
        given = self._given_key and comet_key(self._given_key)
        of_run = self._key and comet_key(self._labels["key"])
        return comet_key(key) in (self._key, self._placeholder_key, given, of_run)

    def _key_of_head(self) -> Optional[str]:
        run, directory = self._opened, staging.runs_directory(self._opened)
        run_id = None if run is None else run._known_id()
        if run_id is None:
            return None
        if isinstance(run, WorkerRun) and run._has_own_id:
            # A run without a key has its ID as one.
            self._labels = {**dict(run._named), "key": run_id}
            return run_id
        try:
            picture = read_status(os.path.join(directory, run_id))
            seen = len(picture["members"]) > 0 and isinstance(picture["key"], str)
            self._labels = {name: picture.get(name) for name in ("name", "project", "key", "cometKey")}
        except (ValueError, KeyError, TypeError):
            return None
        return str(picture["key"]) if seen else None

    @property
    def id(self) -> str:
        return self.get_key()

    @property
    def curr_step(self) -> Optional[int]:
        return self._sdk.step

    @curr_step.setter
    def curr_step(self, step: Optional[int]) -> None:
        self._assign_step(step)

    @safe
    def _assign_step(self, step: Any) -> None:
        self._sdk.assign("step", step)
        if self._sdk.step is not None and self._sdk.step >= 0:
            self._step, self._is_new = self._sdk.step, True

    @property
    def curr_epoch(self) -> Optional[float]:
        return self._sdk.epoch

    @curr_epoch.setter
    def curr_epoch(self, epoch: Optional[float]) -> None:
        self._assign_epoch(epoch)

    @safe
    def _assign_epoch(self, epoch: Any) -> None:
        self._sdk.assign("epoch", epoch)
        self._set_epoch(records_of(self._run), self._sdk.epoch, is_label=False)

    @property
    def alive(self) -> bool:
        return self._run is not None and self._run._state() != "ended"

    @property
    def workspace(self) -> Optional[str]:
        """None for the default workspace of the API key."""
        owner = owner_of(self._opened, "comet", self._workspace)
        return (get_config("comet.workspace") if owner is None else owner) or None

    @workspace.setter
    def workspace(self, workspace: Optional[str]) -> None:
        """As in comet_ml, assigning to it does not move the experiment."""

    @property
    def url(self) -> Optional[str]:
        if self._offline or self.disabled:
            return None if self._offline else ""
        key = self.get_key()
        # A run is in the project `default` until the script's project has reached the aggregator.
        known = self._labels.get("project")
        return url_of(self.workspace, self.project_name if known in (None, "default") else known, key)

    @cached_property
    def tmpdir(self) -> str:
        return staging.directory()

    # --- the end

    def flush(self, timeout: Optional[int] = None) -> bool:
        """What a call returned from is safe already."""
        return True

    @safe
    def end(self) -> None:
        run = self._release()
        if run is not None:
            run.end()

    def _release(self) -> Any:
        run, self._run, self.ended = self._run, None, True
        if run is not None and self._unlogged_epoch:
            self._sdk.declare(self._unlogged_epoch, LOCAL)
            run.log(self._unlogged_epoch)
        return run

    def __enter__(self) -> "Experiment":
        return self

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        run = self._release()
        if run is not None:
            run.__exit__(kind, error, traceback)

    def __getattr__(self, name: str) -> Any:
        """A method of comet_ml.Experiment that is missing here says so once, and does nothing."""
        if name.startswith("_") or METHODS.get(name, ("", ""))[0] != "missing":
            raise AttributeError("%r has no attribute %r" % (type(self).__name__, name))

        def missing(*_: Any, **__: Any) -> Any:
            self._say_once(name, METHODS[name][1])
            return inert_result(name)

        return missing


def get_running_experiment() -> Optional[Experiment]:
    """The one that was made last in this process; None: there is none."""
    return _running


def autologged_experiment() -> Optional[Experiment]:
    running = own_experiment()
    return None if running is None or running.disabled_monkey_patching else running


def own_experiment() -> Optional[Experiment]:
    """The running experiment, unless it has ended or a fork has copied it."""
    return _running if _running is not None and _running.alive and _running._pid == os.getpid() else None
