"""The summary of a stored run, in wandb's form."""

import os
import re
from typing import Any

from ...shims import missing
from ...stored_runs import Json, StoredRun, as_logged
from ..metrics import SUMMARIES
from .dotted import stored_name

MEDIA = ("image", "audio", "video", "html", "table")


class Summary(dict[str, Any]):
    """A dict with attribute access, also to nested values. It finds `a/b` as `a.b` too."""

    @property
    def _json_dict(self) -> Json:
        return dict(self)

    def __getitem__(self, key: str) -> Any:
        value = super().__getitem__(self._stored_key(key))
        return Summary(value) if isinstance(value, dict) else value

    def __contains__(self, key: object) -> bool:
        return super().__contains__(self._stored_key(key))

    def get(self, key: str, default: Any = None) -> Any:
        return super().get(self._stored_key(key), default)

    def _stored_key(self, key: Any) -> Any:
        return stored_name(key, self.keys()) or key

    def __getattr__(self, name: str) -> Any:
        if name not in self:
            raise AttributeError("the summary has no key '%s'" % name)
        return self[name]

    def update(self, *_: Any, **__: Any) -> None:
        """In wandb, this writes to the server."""
        missing("wandb", "Api run.summary.update")


def summary_of(run: StoredRun) -> Summary:
    listed = run.listed
    # Reading the status of each run takes far longer than listing them all.
    if (
        listed["state"] == "ended"
        and len(listed["metrics"]) == listed["metricCount"]
        and "hasMedia" not in listed
    ):
        metrics, assigned, values = {one["metric"]: one for one in listed["metrics"]}, listed["summary"], {}
    else:
        status, metrics = run.reader.status, run.metrics()
        assigned = {entry["key"]: entry["value"] for entry in status.get("summary", ())}
        values = _media(status.get("assets", {}).get("newest", ()))
    values.update(
        (name, as_logged(one["value"])) for name, one in metrics.items() if one["value"] is not None
    )
    aggregates: dict[str, Json] = {}
    for key, value in assigned.items():
        name, _, kind = key.rpartition(".")
        if name in metrics and kind in SUMMARIES:
            aggregates.setdefault(name, {})[kind] = value
        elif value is not None:  # A deleted key is stored as null.
            values[key] = value
    values.update(aggregates)
    if metrics:
        values.setdefault("_step", _last_step_of(metrics))
    started, duration = listed["startedAt"], listed["durationMs"]
    if started is not None and duration is not None:
        values.setdefault("_runtime", duration / 1000)
        values.setdefault("_timestamp", (listed["endedAt"] or started + duration) / 1000)
    return Summary(values)


def last_step(run: StoredRun) -> int:
    return _last_step_of(run.metrics())


def _last_step_of(metrics: dict[str, Json]) -> int:
    return max((int(one["step"]) for one in metrics.values()), default=-1)


def _media(assets: list[Json]) -> Json:
    """The keys under which media was logged. An item of a list is `key/0`, and a cell `table/0/column`."""
    kinds = {os.path.splitext(one["name"])[0]: one["type"] for one in assets if one["type"] in MEDIA}
    keys: Json = {}
    for name, kind in kinds.items():
        cell = re.fullmatch(r"(.+)/\d+/[^/]+", name)
        if cell is None or kinds.get(cell[1]) != "table":
            keys[re.sub(r"/\d+$", "", name)] = {"_type": kind + "-file"}
    return keys
