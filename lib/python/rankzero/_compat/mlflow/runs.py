"""Runs of rankzero as MLflow reads them: what other processes have logged, and what ranks have logged
together.

In: the directory of runs. Out: entities of MLflow.
"""

import uuid
from hashlib import sha256
from inspect import signature
from time import monotonic, sleep
from typing import Any, Dict, List, NamedTuple, Optional

from mlflow.entities import LifecycleStage, Metric, Param, Run, RunData, RunInfo, RunInputs, RunTag

from ..._logger.worker_run import WorkerRun
from ...errors import RankzeroError
from ...reading import list_runs, read_run
from ...types import Run as OurRun

DEFAULT = "Default"
SETTLE_S = 10.0
"""What was logged is read back once it has arrived: normally within half a second."""
POLL_S = 0.02
STATUSES = {"finished": "FINISHED", "failed": "FAILED", None: "RUNNING"}


def experiment_id_of(project: str) -> str:
    """The same in every process; MLflow wants digits. Who names no project has MLflow's first experiment."""
    if project.lower() in ("", DEFAULT.lower()):
        return "0"
    return str(int(sha256(project.encode("utf-8", "replace")).hexdigest()[:14], 16))


def id_of(run: OurRun) -> str:
    """MLflow takes no dots."""
    return uuid.uuid4().hex if run.id is None else run.id.replace(".", "_")


class Known(NamedTuple):
    """A run of the directory."""

    id: str
    project: str
    summary: Dict[str, Any]

    def entity(self) -> Run:
        each = self.summary
        ended = None if each["durationMs"] is None else each["startedAt"] + each["durationMs"]
        status = "RUNNING" if each["state"] != "ended" else STATUSES.get(each["status"], "KILLED")
        info = info_of(
            run_id=self.id,
            experiment_id=experiment_id_of(self.project),
            user_id="",
            status=status,
            start_time=each["startedAt"] or 0,
            end_time=ended,
            lifecycle_stage=LifecycleStage.ACTIVE,
            artifact_uri="rankzero:/%s/artifacts" % self.id,
            run_name=each["name"],
        )
        metrics = [
            Metric(one["metric"], float(one["value"]), ended or 0, one["step"])
            for one in each["metrics"]
            if one["value"] is not None
        ]
        params = [Param(key, str(value)) for key, value in each["params"].items()]
        return run_of(info, metrics, params, [RunTag("mlflow.runName", each["name"])])


def info_of(**facts: Any) -> RunInfo:
    """MLflow 2 wants the id under its older name, too."""
    older = {"run_uuid": facts["run_id"]} if "run_uuid" in signature(RunInfo.__init__).parameters else {}
    return RunInfo(**older, **facts)


def run_of(info: RunInfo, metrics: List[Metric], params: List[Param], tags: List[RunTag]) -> Run:
    """MLflow 3.0 reads the data sets of a run without asking whether there are any."""
    return Run(info, RunData(metrics, params, tags), RunInputs(dataset_inputs=[]))


def known_runs() -> List[Known]:
    """Those of the directory that can be read."""
    try:
        runs = list_runs(None)
    except RankzeroError:
        return []  # There is none yet.
    return [
        Known(each["run"].replace(".", "_"), each["project"], each)
        for each in runs._summaries
        if each["startedAt"] is not None
    ]


def series_of(run_id: str, metric: str, shown: str) -> List[Metric]:
    """Values over all ranks, in order of their steps. `shown`: the name that MLflow knows the metric by."""
    run = read_run(run_id.replace("_", "."), None)
    began = run.status["startedAt"]
    # Rows have no time of their own: MLflow sorts by step where times are equal.
    return [
        Metric(shown, float(row["value"]), began, row["step"])
        for row in run.rows(metric)
        if row["value"] is not None
    ]


def settle(run: OurRun) -> None:
    """Until what this process has logged can be read, or SETTLE_S."""
    until = monotonic() + SETTLE_S
    journal: Optional[Any] = run._journal if isinstance(run, WorkerRun) else None
    while journal is not None and journal.acked() < journal.seq() and monotonic() < until:
        sleep(POLL_S)
