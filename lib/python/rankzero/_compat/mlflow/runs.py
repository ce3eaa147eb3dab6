"""Reads runs as MLflow entities, from their records and from the rankzero runs that have their data."""

import uuid
from collections.abc import Mapping
from hashlib import sha256
from inspect import signature
from time import monotonic, sleep, time
from typing import Any

from mlflow.entities import LifecycleStage, Metric, Param, Run, RunData, RunInfo, RunInputs, RunTag

from ..._logger.settling import SETTLE_S
from ..._reader.frames import ask_table
from ...errors import RankzeroError
from ...reading import list_runs
from ...types import Run as OurRun
from .record import Place, Record, all_records
from .series import Point

DEFAULT = "Default"
STATUS_POLL_S = 0.2
"""Between readings of the directory, each of which starts a process."""
STATUSES = {"finished": "FINISHED", "failed": "FAILED", None: "RUNNING"}
SECTIONS = {"params": "params", "tags": "others"}

Summary = dict[str, Any]


def experiment_id_of(project: str) -> str:
    """The same in every process; MLflow wants digits. Who names no project has MLflow's first experiment."""
    if project.lower() in ("", DEFAULT.lower()):
        return "0"
    return str(int(sha256(project.encode("utf-8", "replace")).hexdigest()[:14], 16))


def id_of(run: OurRun) -> str:
    """MLflow takes no dots."""
    return uuid.uuid4().hex if run.id is None else run.id.replace(".", "_")


def known_runs() -> dict[str, Summary]:
    """The readable runs of the directory, by their MLflow ID."""
    try:
        runs = list_runs(None)
    except RankzeroError:
        return {}  # There is none yet.
    return {each["run"].replace(".", "_"): each for each in runs._summaries if each["startedAt"] is not None}


class Snapshot:
    """The directory of runs at one moment. It is read only if an answer needs it."""

    def __init__(self) -> None:
        self._runs: dict[str, Summary] | None = None
        self._last: dict[str, dict[str, Point]] = {}
        self._taken: set[tuple[str, Place]] | None = None

    @property
    def runs(self) -> dict[str, Summary]:
        if self._runs is None:
            self._runs = known_runs()
        return self._runs

    def await_ends(self, records: list[Record]) -> None:
        """A sweep reads its trials as soon as their processes have ended them, before the status has them."""
        until = monotonic() + SETTLE_S
        recent = [one for one in records if 0 <= time() - (one.info.get("end_time") or 0) / 1000 < SETTLE_S]
        while monotonic() < until and any(self._is_behind(record) for record in recent):
            sleep(STATUS_POLL_S)
            self._runs, self._last = None, {}

    def _is_behind(self, record: Record) -> bool:
        return any(
            self.runs.get(run, {}).get("state") != "ended" and name not in self._section(run, kind)
            for kind, (run, name) in list(record.places)
            if kind in SECTIONS or (kind == "metrics" and not record.final)
        )

    def info(self, record: Record) -> dict[str, Any]:
        """The arguments of `RunInfo` for a run that another process logs."""
        info = {**blank_info(record.id), **record.info}
        run = self.runs.get(record.id)
        if run is not None:
            project = experiment_id_of(run["project"])
            info = {**info, "experiment_id": project, "start_time": run["startedAt"], **record.info}
            info["run_name"] = info["run_name"] or run["name"]
        host = self.runs.get(([record.id, *record.prefixes])[-1])
        # A process that crashed has not set the status.
        if host is not None and host["state"] == "ended" and info["status"] == "RUNNING":
            info["status"] = STATUSES.get(host["status"], "KILLED")
            info["end_time"] = host["endedAt"] or host["startedAt"]
        return info

    def entity(self, record: Record, own: Mapping[str, Metric] | None = None, is_new: bool = False) -> Run:
        """`own`: the latest metrics that this process logged. `is_new`: this process created the run."""
        info = {**blank_info(record.id), **record.info} if is_new else self.info(record)
        places = dict(record.metrics)
        if not is_new:
            for key, place in self._unrecorded(record, "metrics").items():
                places[key] = [place, *places.get(key, [])]
        metrics = dict(own or {})
        for key, each in places.items():
            last = None if key in metrics and len(each) == 1 else self._latest(record, each)
            final = record.final.get(key)
            if final is not None and (last is None or final[0] >= last[0]):
                last = final
            if last is not None and (key not in metrics or last[0] > metrics[key].step):
                metrics[key] = Metric(key, last[1], info["end_time"] or info["start_time"], last[0])
        params = [Param(*each) for each in self.texts(record, "params", is_new).items()]
        named = {"mlflow.runName": info["run_name"]} if info["run_name"] else {}
        tags = [RunTag(*each) for each in {**named, **self.texts(record, "tags", is_new)}.items()]
        data = RunData(list(metrics.values()), params, tags)
        # MLflow 3.0 reads the datasets of a run without asking whether there are any.
        return Run(info_of(**info), data, RunInputs(dataset_inputs=[]))

    def texts(self, record: Record, kind: str, is_new: bool) -> dict[str, str]:
        places = {} if is_new else self._unrecorded(record, kind)
        texts = {key: self._text(kind, place) for key, place in places.items()}
        for key, (place, text) in list(record.values[kind].items()):
            texts[key] = self._text(kind, place) if text is None and place is not None else text
        return {key: text for key, text in texts.items() if text is not None}

    def _text(self, kind: str, place: Place) -> str | None:
        values = self._section(place[0], kind)
        is_absent = place[1] not in values or (kind == "tags" and values[place[1]] is None)
        return None if is_absent else str(values[place[1]])

    def _latest(self, record: Record, places: list[Place]) -> Point | None:
        each = [record.repeats(at).last(self._section(at[0], "metrics").get(at[1])) for at in places]
        return max(filter(None, reversed(each)), key=lambda point: point[0], default=None)

    def _section(self, run_id: str, kind: str) -> dict[str, Any]:
        run = self.runs.get(run_id, {})
        if kind != "metrics":
            return run.get(SECTIONS[kind]) or {}
        if run_id not in self._last:
            found = [one for one in run.get("metrics", ()) if one["value"] is not None]
            self._last[run_id] = {one["metric"]: (one["step"], float(one["value"])) for one in found}
        return self._last[run_id]

    def _unrecorded(self, record: Record, kind: str) -> dict[str, Place]:
        """What the rankzero run of the same ID has from another API, or from a version without records."""
        if self._taken is None:
            self._taken = _taken()
        places = [(record.id, name) for name in self._section(record.id, kind)]
        return {place[1]: place for place in places if (kind, place) not in self._taken}


def blank_info(run_id: str) -> dict[str, Any]:
    return {
        "run_id": run_id,
        "experiment_id": "0",
        "user_id": "",
        "status": "RUNNING",
        "start_time": 0,
        "end_time": None,
        "lifecycle_stage": LifecycleStage.ACTIVE,
        "artifact_uri": "rankzero:/%s/artifacts" % run_id,
        "run_name": "",
    }


def info_of(**facts: Any) -> RunInfo:
    """MLflow 2 wants the id under its older name, too."""
    older = {"run_uuid": facts["run_id"]} if "run_uuid" in signature(RunInfo.__init__).parameters else {}
    return RunInfo(**older, **facts)


def history_of(record: Record, key: str) -> list[Point]:
    """All values of a metric, sorted by step. Those of ranks are merged, and those of a pool are not."""
    places = record.metrics.get(key, [])
    # A part has no run of its own, and a run that MLflow did not create may have unrecorded values.
    if host_of(record.id) == record.id and all(run != record.id for run, _ in places):
        own = (record.id, key)
        places = places if ("metrics", own) in _taken() else [own, *places]
    points = [point for place in places for point in _history_at(record, place)]
    return sorted(points, key=lambda point: point[0])


def host_of(run_id: str) -> str:
    """The rankzero run in which an MLflow run was created: the ID of a part is its host's and a number."""
    return "-".join(run_id.split("-")[:3])


def _taken() -> set[tuple[str, Place]]:
    return {place for record in all_records() for place in list(record.places)}


def _history_at(record: Record, place: Place) -> list[Point]:
    if not record.pool:
        return record.repeats(place).history(_stored(place))
    run, name = place
    pool: dict[str, list[Point]] = {instance: [] for instance in sorted(record.pool)}
    ranks: dict[int, list[float]] = {}
    for point in ask_table(["--what", "points", "--metric=%s" % name, "--", run.replace("_", ".")]):
        if point["metric"] != name or point["superseded"] or point["rejected"]:
            continue
        if point["instance"] in pool:
            pool[point["instance"]].append((point["step"], float(point["value"])))
        else:
            ranks.setdefault(point["step"], []).append(float(point["value"]))
    points = record.repeats(place).history((step, sum(each) / len(each)) for step, each in ranks.items())
    for instance, stored in pool.items():
        points += record.repeats(place, instance).history(stored)
    return points


def _stored(place: Place) -> list[Point]:
    run, name = place
    rows = ask_table(["--what", "rows", "--metric=%s" % name, "--", run.replace("_", ".")])
    found = (row for row in rows if row["metric"] == name and row["value"] is not None)
    return [(row["step"], float(row["value"])) for row in found]
