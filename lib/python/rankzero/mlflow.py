"""A tracking store for MLflow that logs to rankzero: set `MLFLOW_TRACKING_URI=rankzero://`.

MLflow finds `Store` by the entry point `mlflow.tracking_store`. Its base class
(mlflow/store/tracking/abstract_store.py, 2.9 to 3.18) describes the arguments of each method.

An experiment is a project, and an MLflow run is a rankzero run, with the same ID on all ranks. A nested or
parallel run is a part of the run that is open: its name precedes its metrics, parameters and tags.
"""

import os
import re
import sys
from collections.abc import Iterable, Sequence
from typing import Any

from mlflow.entities import LifecycleStage, Metric, Run, RunInfo, RunStatus
from mlflow.store.entities.paged_list import PagedList
from mlflow.store.tracking.abstract_store import AbstractStore
from mlflow.utils.search_utils import SearchUtils

from ._compat.destinations import add_choices
from ._compat.mlflow.experiments import Experiments, now
from ._compat.mlflow.models import Models, score_model
from ._compat.mlflow.opt_outs import opt_outs
from ._compat.mlflow.record import NAME_TAG, NOTE_TAG, Record, all_records, lock, record_of, redacted_name
from ._compat.mlflow.redaction import redacted
from ._compat.mlflow.runs import DEFAULT, Snapshot, blank_info, experiment_id_of, history_of, host_of
from ._compat.mlflow.sharing import pool_options
from ._compat.mlflow.unsupported import complete, not_found
from ._compat.mlflow.writer import Host, Writer
from ._compat.shims import say_once
from ._logger import current, start
from ._logger.child import ChildRun
from ._logger.purpose import opening_for
from ._logger.settling import settle
from .errors import RankzeroError

PARENT_TAG = "mlflow.parentRunId"
RUN_ID = re.compile(r"\d{8}-\d{6}-\w+")


class Failed(Exception):
    """Why a run that MLflow calls failed has failed."""


class Store(Models, Experiments, AbstractStore):  # type: ignore[misc]
    """See mlflow.store.tracking.abstract_store.AbstractStore."""

    def __init__(self, store_uri: str | None = None, artifact_uri: str | None = None) -> None:
        super().__init__()
        self._writers: dict[str, Writer] = {}
        self._created: set[str] = set()
        self._host: Host | None = None
        self._pools: dict[str, Host] = {}
        """By their ID, the live runs of other processes that this one has joined."""

    # --- runs

    def create_run(
        self,
        experiment_id: str | None,
        user_id: str,
        start_time: int,
        tags: list[Any] | None,
        run_name: str,
    ) -> Run:
        experiment_id = self.get_experiment(experiment_id or "0").experiment_id
        given = {tag.key: tag.value for tag in tags or []}
        name = run_name or given.get(NAME_TAG) or ""
        with lock():
            host = self._open_host()
            parent = self._writers.get(given.get(PARENT_TAG, ""))
            parent = parent if parent is not None and parent.host is host else None
            is_part = host is not None and (parent is not None or self._is_busy(host))
            if host is None or not is_part:
                # MLflow may end a run several times and go on with it, so only the next one ends it for good.
                current.end()
                with opening_for("drop-in", is_lazy=True, choices=opt_outs()):
                    host = self._start(experiment_id, name, given.get(NOTE_TAG))
                add_choices(host.run, "mlflow", opt_outs())
            key, prefix = host.id, ""
            if is_part or host.is_parents:
                nth = host.number("run")
                key = "%s-%d" % (host.id, nth)
                outer = "" if parent is None else parent.prefix
                prefix = host.unique("prefix", outer + (redacted_name(name) or "run %d" % nth)) + "/"
            writer = self._writers[key] = Writer(record_of(key), host, prefix)
            writer.is_running = True
            self._created.add(key)
            info = blank_info(key)
            info.update(experiment_id=experiment_id, user_id=user_id or "", run_name=name)
            writer.record.write("info", info={**info, "start_time": start_time or now()})
            self._set_tags(writer.record, given)
        return self.get_run(key)

    def get_run(self, run_id: str) -> Run:
        snapshot = Snapshot()
        record = self._existing(run_id, snapshot)
        if run_id not in self._writers:
            snapshot.await_ends([record])
        return self._entity(record, snapshot)

    def update_run_info(
        self, run_id: str, run_status: Any, end_time: int | None, run_name: str | None
    ) -> RunInfo:
        record = self._existing(run_id)
        with lock():
            if run_name:
                self._set_tags(record, {NAME_TAG: run_name})
            if run_status is not None:
                self._set_status(record, RunStatus.to_string(run_status), end_time)
        if run_status is not None and isinstance(start.current(), ChildRun):
            settle(start.current())  # The parent may read this run next, and cannot wait for our journal.
        if run_status is not None:
            self._settle_pool()
        return self._entity(record, Snapshot()).info

    def delete_run(self, run_id: str) -> None:
        self._existing(run_id).write("info", info={"lifecycle_stage": LifecycleStage.DELETED})
        say_once("mlflow", "delete_run", "the run is hidden from MLflow's searches, but its data is kept")

    def restore_run(self, run_id: str) -> None:
        self._existing(run_id).write("info", info={"lifecycle_stage": LifecycleStage.ACTIVE})

    def _search_runs(
        self,
        experiment_ids: Iterable[str],
        filter_string: str | None,
        run_view_type: Any,
        max_results: int,
        order_by: Any,
        page_token: str | None,
    ) -> Any:
        wanted, snapshot, records = set(map(str, experiment_ids)), Snapshot(), all_records()
        snapshot.await_ends([record for record in records if record.id not in self._writers])
        # The records of a run outlive its directory.
        hosts = {*snapshot.runs, *self._created}
        keys = {one.id for one in records if one.info and host_of(one.id) in hosts} | self._created
        keys |= set(snapshot.runs) - {run for record in records for run in record.continuations}
        runs = []
        for key in sorted(keys):
            run = self._entity(record_of(key), snapshot)
            # `rankzero run --project` overrides the experiment, and the run is found under both.
            project = snapshot.runs.get(key, {}).get("project")
            is_wanted = run.info.experiment_id in wanted or (project and experiment_id_of(project) in wanted)
            if is_wanted and LifecycleStage.matches_view_type(run_view_type, run.info.lifecycle_stage):
                runs.append(run)
        found = SearchUtils.filter(runs, filter_string)
        return SearchUtils.paginate(SearchUtils.sort(found, order_by), page_token, max_results)

    # --- what is logged

    def log_batch(
        self, run_id: str, metrics: Sequence[Any], params: Sequence[Any], tags: Sequence[Any]
    ) -> None:
        with lock():
            if metrics or params:
                writer = self._writer(run_id)
                scores = [metric for metric in metrics if getattr(metric, "model_id", None)]
                for metric in scores:
                    score_model(run_id, metric)
                # With a model, MLflow logs again what it has read.
                copies = {id(metric) for metric in scores if metric.timestamp == writer.read}
                writer.log_metrics(metric for metric in metrics if id(metric) not in copies)
                writer.log_params(params)
            if tags:
                self._set_tags(self._existing(run_id), {tag.key: tag.value for tag in tags})

    def get_metric_history(
        self,
        run_id: str,
        metric_key: str,
        max_results: int | None = None,
        page_token: str | None = None,
    ) -> Any:
        record = self._existing(run_id)
        settle(start.current())
        self._settle_pool()
        # Rows have no time of their own. MLflow sorts by step where times are equal.
        began = record.info.get("start_time") or Snapshot().info(record)["start_time"]
        if run_id in self._writers:
            self._writers[run_id].read = began
        points = history_of(record, metric_key)
        return PagedList([Metric(metric_key, value, began, step) for step, value in points], None)

    def log_inputs(self, run_id: str, datasets: Sequence[Any] | None = None, models: Any = None) -> None:
        for each in datasets or []:
            use = next((tag.value for tag in each.tags if tag.key == "mlflow.data.context"), "dataset")
            with lock():
                self._writer(run_id).log_dataset(use, "%s %s" % (each.dataset.name, each.dataset.digest))

    def delete_tag(self, run_id: str, key: str) -> None:
        record = self._existing(run_id)
        with lock():
            writer = self._writers.get(run_id)
            if writer is not None and writer.host.is_open():
                writer.delete_tag(key)
            record.write("tags", key=key)

    def record_logged_model(self, run_id: str, mlflow_model: Any) -> None:
        """MLflow 2 says here which files are a model: they are assets already."""

    def _model_location(self, experiment_id: str, name: str) -> str:
        with lock():
            host = self._open_host() or self._start(experiment_id, "")
            return "rankzero:/%s/models/%s" % (host.id, host.unique("model", name))

    def _entity(self, record: Record, snapshot: Snapshot) -> Run:
        writer = self._writers.get(record.id)
        return snapshot.entity(record, None if writer is None else writer.latest, record.id in self._created)

    def _existing(self, run_id: str, snapshot: Snapshot | None = None) -> Record:
        record = record_of(run_id)
        if record.info or run_id in self._writers or run_id in (snapshot or Snapshot()).runs:
            return record
        # Another rank may have sent the ID of a run that has just begun, before this node's directory has it.
        if RUN_ID.fullmatch(host_of(run_id)):
            with lock(), opening_for("id", is_lazy=True):
                if (self._open_host() or self._start("0", "")).id == host_of(run_id):
                    return record
        raise not_found("Run '%s'" % run_id)

    def _set_tags(self, record: Record, tags: dict[str, str]) -> None:
        """Tagging a run that has ended starts no rankzero run."""
        writer = self._writers.get(record.id)
        # One request, whose answers the writes find.
        redacted({key: str(text) for key, text in tags.items() if key.startswith("mlflow.")})
        for key, text in tags.items():
            if writer is not None and writer.host.is_open():
                writer.set_tag(key, str(text))
            else:
                record.write("tags", key=key, text=str(text))
        if NAME_TAG in tags:
            record.write("info", info={"run_name": tags[NAME_TAG]})

    def _set_status(self, record: Record, status: str, end_time: int | None) -> None:
        writer = self._writer(record.id) if status == "RUNNING" else self._writers.get(record.id)
        if writer is not None and status != "RUNNING":
            writer.note_final()
        record.write("info", info={"status": status, "end_time": end_time})
        if writer is None:
            return
        # A finished run may go on, as in Lightning after fit(): it ends with its process or the next run.
        host, writer.is_running = writer.host, status == "RUNNING"
        if status in ("FAILED", "KILLED") and writer.prefix == "":
            host.failure = sys.exc_info()[1] or Failed("the MLflow run ended with status %s" % status)
        if host.failure is not None and not self._is_busy(host):
            failure, host.failure = host.failure, None
            host.run._leave(failure)

    def _writer(self, run_id: str) -> Writer:
        """Also for a run that another process created, or whose rankzero run has ended."""
        writer = self._writers.get(run_id)
        is_open = writer is not None and writer.host.is_open()
        if writer is not None and is_open and writer.host.pid == os.getpid():
            return writer
        snapshot = Snapshot()
        record = self._existing(run_id, snapshot)
        info = snapshot.info(record)
        try:
            pool = self._join_pool(record)
        except RankzeroError as error:
            pool = None
            say_once("mlflow", run_id, "cannot join that run, so values are not merged: %s" % error.message)
        if pool is None and writer is not None and is_open:
            writer.host.pid = os.getpid()  # A forked rank keeps its writer, and need not ask again.
            return writer
        host, prefix = pool or self._open_host(), ""
        if host is None:
            is_unused = start.current() is None
            with opening_for("id", is_lazy=True):
                host = self._start(info["experiment_id"], info["run_name"])
            if is_unused and not host.is_parents and host.id != host_of(run_id):
                record.write("continued", run=host.id)
        is_shared = host.is_parents or any(each.host is host for each in self._writers.values())
        if host.id in record.prefixes or host.id == run_id:
            prefix = record.prefixes.get(host.id, "")
        elif is_shared or host.id == host_of(run_id):
            prefix = host.unique("prefix", redacted_name(info["run_name"]) or run_id) + "/"
        if host.id != host_of(run_id):
            say_once("mlflow", run_id, "that run has ended, so new data is logged to run %s" % host.id)
        if writer is None:
            writer = self._writers[run_id] = Writer(record, host, prefix)
        else:
            writer.join(host, prefix)
        return writer

    def _join_pool(self, record: Record) -> Host | None:
        """None unless the run is live in another process, and this one is not a rank of its job."""
        own = self._open_host()
        is_rank = own is not None and own.pid == os.getpid() and own.pool is None and not own.is_parents
        if own is not None and is_rank and own.id == record.owned_run:
            return None
        options = pool_options(record)
        if options is None:
            return None
        pool = self._pools.get(record.owned_run)
        if pool is None or pool.pid != os.getpid() or not pool.is_open():
            is_first = start.current() is None and "is_guest" not in options
            with opening_for("id", is_lazy=True):
                run = start.init(**options) if is_first else start.init_separate(**options)
            pool = self._pools[record.owned_run] = Host(run, is_pool=True)
            if is_first:
                self._host = pool
        return pool

    def _settle_pool(self) -> None:
        for pool in list(self._pools.values()):
            if pool.pid == os.getpid() and pool.is_open():
                settle(pool.run)

    def _open_host(self) -> Host | None:
        return self._host if self._host is not None and self._host.is_open() else None

    def _is_busy(self, host: Host) -> bool:
        return any(writer.is_running and writer.host is host for writer in self._writers.values())

    def _start(self, experiment_id: str, name: str, notes: str | None = None) -> Host:
        if self._host is not None:
            self._host.series.clear()
        experiment = self.get_experiment(experiment_id).name
        project = None if experiment == DEFAULT else experiment
        self._host = Host(start.current() or start.init(project=project, name=name or None, notes=notes))
        return self._host


complete(Store)
