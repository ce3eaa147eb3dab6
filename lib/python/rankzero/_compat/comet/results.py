"""The stored results of an experiment, in the types of Comet's REST API: values are strings."""

import json
import os
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from math import isnan
from typing import Any

from ..._base.digest import digest_of
from ..stored_runs import Json, StoredRun
from .names import CometException

EXTREMES = ("Max", "Min", "Current")


def text_of(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def parameters(run: StoredRun) -> list[Json]:
    """Only the last value of a parameter is stored, so it is the minimum and the maximum too."""
    return [
        {"name": name, **{"value" + kind: text_of(value) for kind in EXTREMES}}
        for name, value in _flattened(run.reader.params)
    ]


def _flattened(values: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in values.items():
        if isinstance(value, dict) and value:
            yield from _flattened(value, "%s%s|" % (prefix, name))
        else:
            yield prefix + name, value


def metrics(run: StoredRun, metric: str | None) -> list[Json]:
    known = run.metrics()
    epochs = run.values({name: one for name, one in known.items() if name == "epoch"}).get("epoch")
    starts, numbers = ([], [None]) if epochs is None else (epochs.steps, [None, *epochs.values])
    return [
        {
            "metricName": name,
            "metricValue": text_of(value),
            "timestamp": times.get(step),
            "step": step,
            "epoch": numbers[bisect_right(starts, step)],
        }
        for name, values, times in _series(run, metric)
        for step, value in values.items()
    ]


def metric_summaries(run: StoredRun, metric: str | None) -> list[Json]:
    summaries = []
    for name, values, times in _series(run, metric):
        steps = [step for step, value in values.items() if not isnan(value)] or list(values)
        chosen = (max(steps, key=values.__getitem__), min(steps, key=values.__getitem__), max(values))
        summary: Json = {"name": name}
        for kind, step in zip(EXTREMES, chosen):
            summary["value" + kind] = text_of(values[step])
            summary["step" + kind], summary["timestamp" + kind] = step, times.get(step)
        summaries.append(summary)
    return summaries


def _series(run: StoredRun, metric: str | None) -> list[tuple[str, dict[int, Any], dict[int, int]]]:
    wanted = {name: one for name, one in run.metrics().items() if metric in (None, name)}
    values, times = run.values(wanted), run.times(wanted)
    return [(name, values[name].by_step(), times[name].by_step()) for name in wanted if values[name].steps]


def asset_list(run: StoredRun, kind: str) -> list[Json]:
    return [
        {
            "fileName": one["name"],
            "assetId": _id_of(one),
            "fileSize": one.get("size"),
            "type": one["type"],
            "step": one.get("step"),
            "createdAt": one["time"],
        }
        for one in run.assets()[0]
        if kind in ("all", one["type"])
    ]


def asset_path(run: StoredRun, asset_id: str) -> str:
    assets, store = run.assets()
    found = next((one for one in assets if _id_of(one) == asset_id), None)
    if found is None:
        raise CometException("The experiment has no asset %s. Use an ID from get_asset_list()." % asset_id)
    if not found.get("sha256"):
        raise CometException("%s is only a reference. Read it from %s." % (found["name"], found["uri"]))
    return os.path.join(store, str(found["sha256"]))


def _id_of(asset: Json) -> str:
    return digest_of(asset["name"], str(asset.get("step")), asset.get("sha256") or asset["uri"])
