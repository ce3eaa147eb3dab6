"""wandb's `run.summary`: the last committed values, assigned values, and aggregates of `define_metric`."""

import threading
from collections.abc import Callable, Iterator, Mapping, MutableMapping, Sequence
from contextlib import suppress
from math import nan
from typing import (
    Any,
)

from ..._logger.summary import UNASSIGNED
from ...types import Run as OurRun
from ..limits import WANDB_SUMMARY_BATCH_VALUES
from .metrics import SUMMARIES, Definitions

ON_DEVICE: Any = object()
"""In place of a tensor: keeping it would keep its graph alive, and reading it would wait for the device."""

AGGREGATED = frozenset((float, int))

Path = tuple[str, ...]


class Aggregate:
    """Statistics of this process's values, for a script that reads them. The run's come from its rows."""

    __slots__ = ("_count", "_total", "first", "max", "min")

    def __init__(self, first: float) -> None:
        self.min = self.max = self.first = first
        self._count = 0
        self._total = 0.0

    @property
    def mean(self) -> float:
        return self._total / self._count if self._count else nan

    def add(self, numbers: Sequence[float]) -> None:
        """As in wandb, a NaN makes the minimum, maximum and mean NaN."""
        total = sum(numbers, 0.0)
        self._count += len(numbers)
        self._total += total
        if total != total and any(number != number for number in numbers):
            self.min = self.max = nan
        self.min, self.max = min(self.min, *numbers), max(self.max, *numbers)


class SummaryStore:
    """The values behind `Summary`. Logged values are kept under their flattened metric names."""

    def __init__(self, run: OurRun, definitions: Definitions) -> None:
        self.run = run
        self.last: dict[str, Any] = {}
        self.row: dict[str, Any] = {}
        """Logged but not committed. wandb adds a row to the summary when it commits the row."""
        self.paths: dict[str, Path] = {}
        """The keys in nested dicts that a metric name stands for."""
        self.restored: set[str] = set()
        """The metrics that a resumed run had before this job."""
        self.lock = threading.RLock()
        """Guards this store and the step of the history."""
        self._definitions = definitions
        self._assigned: dict[str, Any] = {}
        self._outdated: set[str] = set()
        """Keys whose assigned dict the run has stored, and that were logged into since."""
        self._aggregates: dict[str, Aggregate] = {}
        self._batch: dict[tuple[str, ...], list[tuple[Any, ...]]] = {}
        """Committed rows by their names. wandb aggregates every metric, also before it is defined; doing
        that by column keeps it off the hot path."""
        self._batch_values = 0
        self.inherited: Callable[[str], Sequence[float]] | None = None
        """In a fork or after a rewind: reads the values of a metric from before this job."""
        self._completed: set[str] = set()

    def commit(self, row: Mapping[str, Any], step: int) -> None:
        """Call it with `lock` held."""
        self.last.update(row)
        self.last["_step"] = step
        self._batch.setdefault(tuple(row), []).append(tuple(row.values()))
        self._batch_values += len(row) + 1
        if self._batch_values >= WANDB_SUMMARY_BATCH_VALUES:
            self._aggregate()
        if self._assigned and (self.paths or not self._assigned.keys().isdisjoint(row)):
            for name in row:
                self._supersede(name)

    def _aggregate(self) -> None:
        with self.lock:
            batch, self._batch, self._batch_values = self._batch, {}, 0
            for names, rows in batch.items():
                for name, column in zip(names, zip(*rows)):
                    if not AGGREGATED.issuperset(map(type, column)):
                        column = tuple(value for value in column if type(value) in AGGREGATED)
                    if column and name not in self._aggregates:
                        self._aggregates[name] = Aggregate(column[0])
                    if column:
                        with suppress(OverflowError):  # An int beyond the range of floats.
                            self._aggregates[name].add(column)

    def _selected(self, name: str, last: Any) -> dict[str, Any]:
        """The aggregates that `define_metric` selects for a metric."""
        kinds, aggregate = self._definitions.summary_of(name), self._aggregates.get(name)
        if aggregate is None:
            return {}
        if kinds and self.inherited is not None and name not in self._completed:
            self._completed.add(name)
            earlier = self.inherited(name)
            if earlier:
                aggregate.add(earlier)
                aggregate.first = earlier[0]
        return {kind: last if kind == "last" else getattr(aggregate, kind) for kind in kinds}

    def read(self) -> dict[str, Any]:
        self._aggregate()
        tree: dict[str, Any] = {}
        last = dict(self.last)
        arrived = dict(self.run.summary.items()) if any(one is ON_DEVICE for one in last.values()) else {}
        for name, value in last.items():
            if "none" in self._definitions.summary_of(name) or (value is ON_DEVICE and name not in arrived):
                continue
            value = arrived[name] if value is ON_DEVICE else value
            _put(tree, self.paths.get(name, (name,)), self._selected(name, value) or value)
        for key, value in list(self._assigned.items()):
            tree[key] = _merged(value, tree.get(key))
        return tree

    def assign(self, path: Path, value: Any) -> None:
        key = path[0]
        holder = {key: self.read().get(key)} if len(path) > 1 else {}
        _put(holder, path, _merged(value, None))
        self._forget(key)
        self._assigned[key] = holder[key]
        self._store(key, holder[key])

    def remove(self, path: Path) -> None:
        tree = branch = self.read()
        for key in path[:-1]:
            branch = branch[key]
        del branch[path[-1]]
        if len(path) > 1:
            return self.assign(path[:1], tree[path[0]])
        if path[0] in self._assigned:
            self._store(path[0], None)
        self._forget(path[0])

    def restore(self, metrics: Sequence[Mapping[str, Any]], stored: Mapping[str, Any]) -> None:
        """Takes over the `metrics` and the summary of a resumed run's status."""
        assigned = {key: value for key, value in stored.items() if value is not None}
        for metric in metrics:
            name = metric["metric"]
            self.restored.add(name)
            saved = {kind: assigned.pop("%s.%s" % (name, kind), None) for kind in SUMMARIES}
            if type(metric["value"]) not in AGGREGATED:
                continue
            self.last[name] = metric["value"]
            known = (saved["first"], saved["min"], saved["max"], metric.get("best", {}).get("value"))
            numbers: list[Any] = [one for one in (*known, metric["value"]) if type(one) in AGGREGATED]
            aggregate = self._aggregates[name] = Aggregate(numbers[0])
            aggregate.min, aggregate.max = min(numbers), max(numbers)
        self._assigned.update(assigned)

    def forget_aggregates(self) -> None:
        self._aggregate()
        self._aggregates.clear()

    def save(self) -> None:
        """Stores what the run cannot derive from its metrics: strings, and dicts that were logged into."""
        for key in list(self._outdated):
            self._store(key, self.read().get(key))
        for name, value in list(self.last.items()):
            if isinstance(value, str) and "none" not in self._definitions.summary_of(name):
                self.run.summary[name] = value

    def _store(self, key: str, value: Any) -> None:
        self._outdated.discard(key)
        self.run.summary[key] = value

    def _supersede(self, name: str) -> None:
        path = self.paths.get(name, (name,))
        if path[0] not in self._assigned:
            return
        if len(path) > 1 and isinstance(self._assigned[path[0]], dict):
            self._outdated.add(path[0])
        else:
            del self._assigned[path[0]]
            self._store(path[0], UNASSIGNED)

    def _forget(self, key: str) -> None:
        self._aggregate()
        self._assigned.pop(key, None)
        for name in [key, *(name for name, path in list(self.paths.items()) if path[0] == key)]:
            self.last.pop(name, None)
            self._aggregates.pop(name, None)


class Summary(MutableMapping[str, Any]):
    """A dict with attribute access. Assignments, also within nested dicts, are stored with the run."""

    def __init__(self, store: SummaryStore, path: Path = ()) -> None:
        vars(self).update(_store=store, _path=path)

    def keys(self) -> Any:
        return list(self)

    def _as_dict(self) -> dict[str, Any]:
        tree = self._store.read()
        for key in self._path:
            tree = tree.get(key) if isinstance(tree.get(key), dict) else {}
        return tree  # type: ignore[no-any-return]

    def __getitem__(self, key: str) -> Any:
        values = self._as_dict()
        if key not in values and not self._path and key in self._store.row:
            # wandb raises KeyError until the row is committed.
            value = self._store.row[key]
            return self._store.run.summary[key] if value is ON_DEVICE else value
        return Summary(self._store, (*self._path, key)) if isinstance(values[key], dict) else values[key]

    def get(self, key: str, default: Any = None) -> Any:
        # Unlike `[]`, it does not see an uncommitted row.
        return self[key] if key in self else default  # noqa: SIM401

    def items(self) -> Any:
        return list(self._as_dict().items())

    def __contains__(self, key: object) -> bool:
        return key in self._as_dict()

    def __setitem__(self, key: str, value: Any) -> None:
        self._store.assign((*self._path, key), value._as_dict() if isinstance(value, Summary) else value)

    def __delitem__(self, key: str) -> None:
        self._store.remove((*self._path, key))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or name not in self:
            raise AttributeError("the summary has no key '%s'" % name)
        return self[name]

    __setattr__ = __setitem__
    __delattr__ = __delitem__

    def __iter__(self) -> Iterator[str]:
        return iter(self._as_dict())

    def __len__(self) -> int:
        return len(self._as_dict())

    def __repr__(self) -> str:
        return repr(self._as_dict())

    def __reduce__(self) -> Any:
        return dict, (self._as_dict(),)


def _put(tree: dict[str, Any], path: Path, value: Any) -> None:
    for key in path[:-1]:
        if not isinstance(tree.get(key), dict):
            tree[key] = {}
        tree = tree[key]
    tree[path[-1]] = value


def _merged(assigned: Any, logged: Any) -> Any:
    """A copy of the dicts in `assigned`, with the values that were logged into them afterwards."""
    if not isinstance(assigned, dict):
        return assigned if logged is None else logged
    tree = {key: _merged(value, None) for key, value in assigned.items()}
    if not isinstance(logged, dict):
        return tree if logged is None else logged
    return {**tree, **{key: _merged(tree.get(key), value) for key, value in logged.items()}}
