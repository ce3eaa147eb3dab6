"""MLflow's tracking API as a way into rankzero: `MLFLOW_TRACKING_URI=rankzero://`, and nothing else.

In: what any code says to MLflow, on every rank that says it: scripts, frameworks, `mlflow.*.autolog()`. Out:
one run of rankzero. MLflow finds Store by the entry point `mlflow.tracking_store`; its base class
(mlflow/store/tracking/abstract_store.py, 2.9 to 3.18) says what each method takes.

An experiment is a project; a run of MLflow is a run of rankzero, with the same id on all ranks. A nested run,
such as a trial within a sweep, is a part of the run around it: its name stands before its metrics. What is
read back comes from the run as a whole: values are those over all ranks.
"""

import sys
from typing import Any, Dict, Iterable, List, Optional, Sequence

from mlflow.entities import LifecycleStage, Metric, Param, Run, RunInfo, RunStatus, RunTag
from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import RESOURCE_DOES_NOT_EXIST
from mlflow.store.entities.paged_list import PagedList
from mlflow.store.tracking.abstract_store import AbstractStore
from mlflow.utils.search_utils import SearchUtils

from ._compat.mlflow.experiments import Experiments, now, unsupported
from ._compat.mlflow.models import Models
from ._compat.mlflow.runs import DEFAULT, id_of, info_of, known_runs, run_of, series_of, settle
from ._compat.shims import say_once
from ._logger import current, start
from .types import Run as OurRun

NAME_TAG = "mlflow.runName"
NOTE_TAG = "mlflow.note.content"
OVER = ("FINISHED", "FAILED", "KILLED")


class Failed(Exception):
    """Why a run that MLflow calls failed has failed."""


class Own:
    """A run that this process logs."""

    def __init__(self, run: OurRun, whole: str, info: Dict[str, Any], prefix: str) -> None:
        self.run = run
        self.whole = whole
        """Id of the run that it is, or is a part of."""
        self.info = info
        self.prefix = prefix
        """Of the metrics of a nested run."""
        self.metrics: Dict[str, Metric] = {}
        """The last of each."""
        self.read: Optional[int] = None
        """Time of metrics that were read back: all have that of the beginning."""
        self.params: Dict[str, str] = {}
        self.tags: Dict[str, str] = {}

    def entity(self) -> Run:
        params = [Param(key, value) for key, value in self.params.items()]
        tags = [RunTag(key, value) for key, value in self.tags.items()]
        return run_of(info_of(**self.info), list(self.metrics.values()), params, tags)


class Store(Models, Experiments, AbstractStore):  # type: ignore[misc]
    """See mlflow.store.tracking.abstract_store.AbstractStore."""

    def __init__(self, store_uri: Optional[str] = None, artifact_uri: Optional[str] = None) -> None:
        super().__init__()
        self._own: Dict[str, Own] = {}

    # --- runs

    def create_run(
        self,
        experiment_id: Optional[str],
        user_id: str,
        start_time: int,
        tags: Optional[List[Any]],
        run_name: str,
    ) -> Run:
        experiment = self.get_experiment(experiment_id or "0")
        given = {tag.key: tag.value for tag in tags or []}
        name = run_name or given.get(NAME_TAG) or ""
        around = next((own for own in self._own.values() if own.info["status"] == "RUNNING"), None)
        if around is None:
            # The one before is over: MLflow may have said so several times, and gone on with it.
            current.end()
            project = None if experiment.name == DEFAULT else experiment.name
            run = start.init(project=project, name=name or None, notes=given.get(NOTE_TAG))
            whole = key = id_of(run)
            prefix = ""
        else:
            run, whole, nth = around.run, around.whole, len(self._own)
            key = "%s-%d" % (around.info["run_id"], nth)
            prefix = "%s%s/" % (around.prefix, name or "run %d" % nth)
        info = _info(key, experiment.experiment_id, user_id, start_time, name)
        own = self._own[key] = Own(run, whole, info, prefix)
        self._take_tags(own, given)
        return own.entity()

    def get_run(self, run_id: str) -> Run:
        own = self._own.get(run_id)
        if own is not None:
            return own.entity()
        for known in known_runs():
            if known.id == run_id:
                return known.entity()
        # Of a run that has just begun, another rank may have told us before the directory does.
        run = start.init()
        if id_of(run) != run_id:
            raise MlflowException(
                "Run '%s' was not found in the rankzero runs directory." % run_id, RESOURCE_DOES_NOT_EXIST
            )
        return self._join(run, run_id, None).entity()

    def update_run_info(
        self, run_id: str, run_status: Any, end_time: Optional[int], run_name: Optional[str]
    ) -> RunInfo:
        own = self._writable(run_id)
        if run_name:
            own.info["run_name"] = run_name
            own.run.name(run_name)
        if run_status is not None:
            status = own.info["status"] = RunStatus.to_string(run_status)
            own.info["end_time"] = end_time
            # Who finishes may go on, as Lightning does after fit(): the run ends with its process, or when
            # the next one begins.
            if status in ("FAILED", "KILLED") and own.prefix == "":
                own.run._leave(sys.exc_info()[1] or Failed("the MLflow run ended with status %s" % status))
        return info_of(**own.info)

    def delete_run(self, run_id: str) -> None:
        raise unsupported("does not support deleting runs: remove the run directory instead")

    restore_run = delete_run

    def _search_runs(
        self,
        experiment_ids: Iterable[str],
        filter_string: Optional[str],
        run_view_type: Any,
        max_results: int,
        order_by: Any,
        page_token: Optional[str],
    ) -> Any:
        wanted = set(map(str, experiment_ids))
        all_runs = [own.entity() for own in self._own.values()]
        all_runs += [known.entity() for known in known_runs() if known.id not in self._own]
        found = SearchUtils.filter(
            [run for run in all_runs if run.info.experiment_id in wanted], filter_string
        )
        return SearchUtils.paginate(SearchUtils.sort(found, order_by), page_token, max_results)

    # --- what is logged

    def log_batch(
        self, run_id: str, metrics: Sequence[Any], params: Sequence[Any], tags: Sequence[Any]
    ) -> None:
        own = self._writable(run_id)
        by_step: Dict[Optional[int], Dict[str, Any]] = {}
        for metric in metrics:
            # With a model, MLflow logs again what it has read.
            if getattr(metric, "model_id", None) and metric.timestamp == own.read:
                continue
            # Who gives no step means the next one each time: MLflow makes 0 of it, and tells them apart by
            # time.
            before = own.metrics.get(metric.key)
            step = None if metric.step == 0 and before is not None and before.step == 0 else metric.step
            by_step.setdefault(step, {})[own.prefix + metric.key] = metric.value
            own.metrics[metric.key] = metric
        for step, values in by_step.items():
            own.run.log(values, step=step)
        if params:
            own.params.update((param.key, str(param.value)) for param in params)
            own.run.params({own.prefix + param.key: _typed(param.value) for param in params})
        self._take_tags(own, {tag.key: tag.value for tag in tags})

    def get_metric_history(
        self,
        run_id: str,
        metric_key: str,
        max_results: Optional[int] = None,
        page_token: Optional[str] = None,
    ) -> Any:
        own = self._own.get(run_id)
        if own is None:
            return PagedList(series_of(run_id, metric_key, metric_key), None)
        settle(own.run)
        series = series_of(own.whole, own.prefix + metric_key, metric_key)
        own.read = series[0].timestamp if series else None
        return PagedList(series, None)

    def log_inputs(self, run_id: str, datasets: Optional[Sequence[Any]] = None, models: Any = None) -> None:
        own = self._writable(run_id)
        for each in datasets or []:
            use = next((tag.value for tag in each.tags if tag.key == "mlflow.data.context"), "dataset")
            own.run.other("%s%s" % (own.prefix, use), "%s %s" % (each.dataset.name, each.dataset.digest))

    def delete_tag(self, run_id: str, key: str) -> None:
        self._writable(run_id).tags.pop(key, None)

    def link_traces_to_run(self, trace_ids: List[str], run_id: str) -> None:
        raise unsupported("does not support traces")

    def record_logged_model(self, run_id: str, mlflow_model: Any) -> None:
        """MLflow 2 says here which files are a model: they are assets already."""

    def _writable(self, run_id: str) -> Own:
        """Also of a run that another process began: `start_run(run_id=…)`."""
        own = self._own.get(run_id)
        if own is not None:
            return own
        before = self.get_run(run_id)
        if run_id in self._own:
            return self._own[run_id]
        experiment = self.get_experiment(before.info.experiment_id)
        project = None if experiment.name == DEFAULT else experiment.name
        run = start.init(project=project, name=before.info.run_name or None)
        if id_of(run) != run_id:
            say_once("mlflow", run_id, "that run has ended, so new data is logged to run %s" % id_of(run))
        return self._join(run, run_id, before)

    def _join(self, run: OurRun, run_id: str, before: Optional[Run]) -> Own:
        info = _info(run_id, "0", "", 0, "")
        if before is not None:
            info.update((name, getattr(before.info, name)) for name in info)
        info.update(status="RUNNING", end_time=None, artifact_uri=_artifacts_of(id_of(run)))
        own = self._own[run_id] = Own(run, id_of(run), info, "")
        if before is not None:
            own.metrics.update((metric.key, metric) for metric in before.data._metric_objs)
            own.params.update(before.data.params)
            own.tags.update(before.data.tags)
        return own

    def _take_tags(self, own: Own, tags: Dict[str, str]) -> None:
        own.tags.update(tags)
        for key, value in tags.items():
            if key == NAME_TAG and own.prefix == "":
                own.info["run_name"] = value
                own.run.name(value)
            elif not key.startswith("mlflow."):
                own.run.other(own.prefix + key, value)


def _artifacts_of(run_id: str) -> str:
    return "rankzero:/%s/artifacts" % run_id


def _info(run_id: str, experiment_id: str, user_id: str, start_time: int, name: str) -> Dict[str, Any]:
    return {
        "run_id": run_id,
        "experiment_id": experiment_id,
        "user_id": user_id or "",
        "status": "RUNNING",
        "start_time": start_time or now(),
        "end_time": None,
        "lifecycle_stage": LifecycleStage.ACTIVE,
        "artifact_uri": _artifacts_of(run_id),
        "run_name": name,
    }


def _typed(value: Any) -> Any:
    """MLflow makes text of all: numbers are numbers again where nothing of the text gets lost."""
    if not isinstance(value, str):
        return value
    for kind in (int, float):
        try:
            number = kind(value)
        except ValueError:
            continue
        if repr(number) == value:
            return number
    return {"True": True, "False": False, "None": None}.get(value, value)
