"""For trainers written for comet_ml: `from rankzero.comet import Experiment, OfflineExperiment, start`.

In: the calls of comet_ml.Experiment 3.58.8, on every rank. Out: one run, by the road of all runs.
Invariants: nothing here raises into training, waits for a server or needs comet_ml; what is not supported
says so once on stderr and goes on. docs/reference/comet-ml.md lists every method: same, different, missing.

Ranks log the same names as they did with one process: rows are merged over ranks; equal parameters, others,
tags and assets are one. Contexts are part of a metric's name (`train_loss`), as Comet shows them.
"""
import hashlib
import json
import os
import time
from contextlib import contextmanager
from typing import Any, Dict, Iterator, List, Mapping, Optional, Set

from ._base.bounded_io import read_aside
from ._base.fields import fields_of
from ._base.values import number_of
from ._compat.comet import artifacts
from ._compat.comet.artifacts import Artifact
from ._compat.comet.attributes import inert_attributes
from ._compat.comet.files import Files, safe
from ._compat.comet.methods import METHODS
from ._compat.comet.names import API, ConfusionMatrix, ExperimentConfig, login
from ._compat.shims import environment, missing
from ._logger.purpose import opening_for
from ._logger.start import init
from ._media.convert import comet_key
from .errors import RankzeroError

__all__ = [
    "API", "Artifact", "ConfusionMatrix", "ExistingExperiment", "Experiment", "ExperimentConfig",
    "OfflineExperiment", "get_global_experiment", "get_running_experiment", "login", "start",
]

_running: Optional["Experiment"] = None

PREFIX_ENDS = "_:-+./|"
"""Comet adds no underscore to a prefix of parameters that ends in one of these."""
KEY_WAIT_S = 5
"""How long get_key() waits for a head."""

class Experiment(Files):
    """As comet_ml.Experiment, for every rank of a job. Keywords that have no meaning here are ignored."""

    _offline = False

    def __init__(
        self, api_key: Optional[str] = None, project_name: Optional[str] = None,
        workspace: Optional[str] = None,
        *_: Any, experiment_key: Optional[str] = None, disabled: bool = False,
        auto_output_logging: Any = "default", _resume: bool = False, **__: Any,
    ) -> None:
        super().__init__()
        self._pid = os.getpid()
        self.curr_epoch: Optional[int] = None
        self._is_new = False
        """Whether a step was set that no metric has yet."""
        self.context: Optional[str] = None
        self.name: Optional[str] = None
        self.tags: Set[str] = set()
        self.metrics: Dict[str, Any] = {}
        self.params: Dict[str, Any] = {}
        self.others: Dict[str, Any] = {}
        self._given = (experiment_key, project_name)
        self._unlogged_epoch: Dict[str, Any] = {}
        """Waits for the next metrics, which give it a step."""
        self._epoch_step: Optional[int] = None
        vars(self).update(inert_attributes())
        self.api_key, self.auto_output_logging = api_key, auto_output_logging
        self.project_name = project_name or os.environ.get("COMET_PROJECT_NAME")
        self.workspace = workspace or os.environ.get("COMET_WORKSPACE")
        self.ended = False
        self.disabled = disabled
        if disabled:
            return
        _end_previous()
        backend = {"RANKZERO_BACKEND": "comet", "COMET_API_KEY": api_key, "COMET_WORKSPACE": workspace}
        if self._offline:
            backend["RANKZERO_OFFLINE"] = "yes"
        global _running
        _running = self
        capture = auto_output_logging not in (None, False)
        has_key = experiment_key or os.environ.get("COMET_EXPERIMENT_KEY")
        # Not `must`: the experiment may exist in Comet without a run in this directory.
        resume = "allow" if _resume and has_key else None
        try:
            with environment(backend), opening_for("script" if has_key else "drop-in"):
                self._run = init(project=project_name, key=experiment_key, capture=capture, resume=resume)
        except RankzeroError as error:
            return self._say_once("Experiment", "%s; nothing is recorded. %s" % (error.message, error.remedy))
        if os.environ.get("RANKZERO_RUN") and api_key and not os.environ.get("COMET_API_KEY"):
            self._say_once("api_key", "an API key in code is ignored under rankzero run: "
                           "set COMET_API_KEY in its environment")

    # --- metrics and parameters

    @safe
    def log_metric(
        self, name: Any, value: Any, step: Optional[int] = None, epoch: Optional[int] = None,
        include_context: bool = True,
    ) -> None:
        self.log_metrics({str(name): value}, None, step, epoch, include_context)

    @safe
    def log_metrics(
        self, dic: Mapping[str, Any], prefix: Optional[str] = None, step: Optional[int] = None,
        epoch: Optional[int] = None, include_context: bool = True,
    ) -> None:
        self.set_step(step)
        self.set_epoch(epoch)
        before = "%s_" % self.context if include_context and self.context else ""
        between = "%s_" % prefix if prefix else ""
        values = {before + between + str(name): value for name, value in dic.items()}
        self.metrics.update(values)
        if self._run is not None:
            # A step that was set is that of the next call. Later ones that name none go on from there, where
            # Comet would keep several values for one step.
            step, self._is_new = self._step if self._is_new else None, False
            epoch_values, self._unlogged_epoch = self._unlogged_epoch, {}
            self._run.log({**epoch_values, **values}, step=step)

    @safe
    def log_parameter(self, name: Any, value: Any, step: Optional[int] = None) -> None:
        self.log_parameters({str(name): value}, None, step)

    @safe
    def log_parameters(
        self, parameters: Mapping[str, Any], prefix: Optional[str] = None, step: Optional[int] = None,
        nested_support: bool = True,
    ) -> None:
        self.set_step(step)
        before = "%s_" % self.context if self.context else ""
        if prefix:
            before += prefix if prefix[-1] in PREFIX_ENDS else prefix + "_"
        fields = fields_of(parameters)
        items = getattr(parameters, "__dict__", parameters) if fields is None else fields
        values = {before + str(name): value for name, value in dict(items).items()}
        self.params.update(values)
        if self._run is not None:
            self._run.params(values)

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
        if framework == "keras":
            from .keras import RankzeroCallback as OfKeras

            return OfKeras()
        if framework == "transformers":
            from .transformers import RankzeroCallback as OfTransformers

            return OfTransformers()
        raise ValueError("there is no callback for %s" % framework)

    def get_keras_callback(self) -> Any:
        return self.get_callback("keras")

    # --- name, tags, step, epoch, context

    @safe
    def set_name(self, name: str) -> None:
        self.name = str(name)
        if self._run is not None:
            self._run.name(self.name)

    def add_tag(self, tag: str) -> None:
        self.add_tags([tag])

    @safe
    def add_tags(self, tags: List[str]) -> None:
        self.tags.update(str(tag) for tag in tags)
        if self._run is not None:
            self._run.tags([str(tag) for tag in tags])

    @safe
    def set_step(self, step: Optional[int]) -> None:
        """Holds until another one is set, here or by a call that names one."""
        if step is not None:
            number, _ = number_of(step)
            if number is None or number != int(number) or number < 0:
                return self._say_once("step", "a step must be a non-negative integer, not %r" % (step,))
            self._step, self._is_new = int(number), True

    @safe
    def set_epoch(self, epoch: Optional[int]) -> None:
        """A change of it is the metric `epoch`, at the step that was set, or that of the next metrics."""
        if epoch is None or epoch == self.curr_epoch:
            return
        self.curr_epoch = epoch
        self._unlogged_epoch = {"epoch": epoch}
        if self._run is not None and self._step not in (None, self._epoch_step):
            self._epoch_step, self._unlogged_epoch = self._step, {}
            self._run.log({"epoch": epoch}, step=self._step)

    def log_current_epoch(self, value: int) -> None:
        self.set_epoch(value)

    def log_epoch_end(self, epoch_cnt: int, step: Optional[int] = None) -> None:
        self.set_step(step)
        self.set_epoch(epoch_cnt)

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
        return self.name

    def get_tags(self) -> List[str]:
        return sorted(self.tags)

    @safe
    def get_key(self) -> Optional[str]:
        """The key of the one experiment, the same on all ranks; None when no head is known within 5 s."""
        if self._run is None:
            return None
        until = time.monotonic() + KEY_WAIT_S
        while True:
            key, given = self._key_of_head(), self._given[0]
            # A key that was generated gives way to the one that was given, as soon as the head hears of it.
            is_known = key is not None and (given is None or key.startswith(given))
            if is_known or time.monotonic() > until:
                return None if key is None else comet_key(key)
            time.sleep(0.1)

    def _key_of_head(self) -> Optional[str]:
        run, directory = self._run, getattr(self._run, "_dir", None)
        run_id = None if run is None else run._known_id()
        if run_id is None or directory is None:
            return None
        try:
            picture = json.loads(read_aside(os.path.join(directory, run_id, "status.json")))
            seen = len(picture["members"]) > 0 and isinstance(picture["key"], str)
        except (ValueError, KeyError, TypeError):
            return None
        return str(picture["key"]) if seen else None

    @property
    def id(self) -> Optional[str]:
        return self.get_key()

    @property
    def curr_step(self) -> Optional[int]:
        return self._step

    @curr_step.setter
    def curr_step(self, step: Optional[int]) -> None:
        self.set_step(step)

    @property
    def alive(self) -> bool:
        return self._run is not None

    @property
    def url(self) -> Optional[str]:
        self._say_once("url", METHODS["url"][1])
        return None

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

        def missing(*_: Any, **__: Any) -> None:
            self._say_once(name, METHODS[name][1])

        return missing


def _end_previous() -> None:
    """A process has one run at a time: a loop over seeds makes one in each turn, and often ends none."""
    if _running is not None and _running.alive and _running._pid == os.getpid():
        _running.end()


def get_running_experiment() -> Optional[Experiment]:
    """The one that was made last in this process; None: there is none."""
    return _running


get_global_experiment = get_running_experiment


def __getattr__(name: str) -> Any:
    """What only comet_ml has: says so once, and does nothing."""
    return missing("comet", name)


class OfflineExperiment(Experiment):
    """Sends nothing while it runs: `rankzero sync` or `comet upload` takes the archive that it leaves."""

    _offline = True

    def __init__(
        self, project_name: Optional[str] = None, workspace: Optional[str] = None, *_: Any, **more: Any
    ) -> None:
        super().__init__(more.pop("api_key", None), project_name, workspace, **more)


class ExistingExperiment(Experiment):
    """Continues the run with that key, unless a live job holds it."""

    def __init__(
        self, api_key: Optional[str] = None, previous_experiment: Optional[str] = None, *_: Any, **more: Any
    ) -> None:
        super().__init__(api_key, **{"experiment_key": previous_experiment, "_resume": True, **more})


def start(
    api_key: Optional[str] = None, workspace: Optional[str] = None, project: Optional[str] = None,
    project_name: Optional[str] = None, experiment_key: Optional[str] = None, mode: Optional[str] = None,
    online: Optional[bool] = None, source: Optional[str] = None, experiment_config: Any = None,
) -> Experiment:
    """As comet_ml.start; the run with `experiment_key` is continued or created, unless `mode` is `create`.

    The running experiment goes on, unless `mode` is `create`, or it has another key or project.
    """
    asked = (experiment_key, project or project_name)
    before = _running if _running is not None and _running.alive and mode != "create" else None
    if before is not None and all(new in (None, old) for new, old in zip(asked, before._given)):
        return before
    kind = OfflineExperiment if online is False else Experiment
    disabled = bool(getattr(experiment_config, "disabled", False))
    # What code says comes before COMET_START_ONLINE.
    with environment({"RANKZERO_OFFLINE": "no" if online else None}):
        one = kind(
            api_key=api_key, project_name=project or project_name, workspace=workspace,
            experiment_key=experiment_key, disabled=disabled, _resume=mode != "create",
        )
    name, tags = getattr(experiment_config, "name", None), getattr(experiment_config, "tags", None)
    if name:
        one.set_name(name)
    if tags:
        one.add_tags(list(tags))
    return one
