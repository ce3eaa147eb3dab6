"""wandb's history: one row per step, joined from the series of a stored run."""

from collections.abc import Sequence
from itertools import chain, repeat

from ...stored_runs import Json, Series, Steps, StoredRun
from .dotted import stored_name

TIMES = ("_runtime", "_timestamp")


def rows_of(run: StoredRun, keys: Sequence[str] | None, steps: Steps = None) -> list[Json]:
    """The rows that have all `keys`, with only those and `_step`. Without keys, all rows whole."""
    metrics = run.metrics()
    asked = [key for key in keys or metrics if key != "_step" and key not in TIMES]
    names = {key: stored_name(key, metrics) or key for key in asked}
    if any(name not in metrics for name in names.values()):
        return []
    read = {name: metrics[name] for name in names.values() or metrics}
    series = run.values(read, steps)
    every = sorted(set().union(*{id(one.steps): one.steps for one in series.values()}.values()))
    if not keys or any(key in TIMES for key in keys):
        series.update(_times(run, read, series, every, steps))
    if not keys:
        return _joined(every, series)
    wanted = {key: series[names.get(key, key)] for key in keys if key != "_step"}
    return [row for row in _joined(every, wanted) if len(row) > len(wanted)]


def _joined(every: list[int], series: dict[str, Series]) -> list[Json]:
    """Most series have a value at every step. Rows start with those keys, so that they need not grow."""
    dense = {name: one.values for name, one in series.items() if len(one.steps) == len(every)}
    rows: list[Json] = list(map(dict.copy, repeat(dict.fromkeys(("_step", *dense)), len(every))))
    for name, values in {"_step": every, **dense}.items():
        for row, value in zip(rows, values):
            row[name] = value
    by_step = dict(zip(every, rows)) if len(dense) < len(series) else {}
    for name, one in series.items():
        if name not in dense:
            for step, value in zip(*one):
                by_step[step][name] = value
    return rows


def _times(
    run: StoredRun, metrics: dict[str, Json], series: dict[str, Series], every: list[int], steps: Steps
) -> dict[str, Series]:
    """Only points have a time, and there is one per rank."""
    parts = list(run.times({name: metrics[name] for name in _covering(series, every)}, steps).values())
    if len(parts) == 1 and parts[0].steps == every:
        timed, at = parts[0]
    else:
        found = dict(chain.from_iterable(zip(*part) for part in parts))
        timed = list(filter(found.__contains__, every))
        at = list(map(found.__getitem__, timed))
    start = run.listed["startedAt"] or 0
    return {
        "_runtime": Series(timed, [(ms - start) / 1000 if ms > start else 0.0 for ms in at]),
        "_timestamp": Series(timed, [ms / 1000 for ms in at]),
    }


def _covering(series: dict[str, Series], every: list[int]) -> list[str]:
    """A few metrics that together have all steps."""
    names = sorted(series, key=lambda name: -len(series[name].steps))
    if every and len(series[names[0]].steps) == len(every):
        return names[:1]
    left, covering = set(every), []
    for name in names:
        if left and not left.isdisjoint(series[name].steps):
            left.difference_update(series[name].steps)
            covering.append(name)
    return covering


def sampled(rows: list[Json], samples: int) -> list[Json]:
    """Evenly spread, with the first and the last row."""
    if len(rows) <= samples:
        return rows
    if samples < 2:
        return rows[-1:] if samples == 1 else []
    return [rows[at * (len(rows) - 1) // (samples - 1)] for at in range(samples)]
