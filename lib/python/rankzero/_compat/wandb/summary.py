"""wandb's `run.summary`: the last committed values, assigned values, and aggregates of `define_metric`."""

from math import isnan
from typing import Any, Dict, Iterator, Mapping, MutableMapping, Set, Tuple

from ...types import Run as OurRun
from .metrics import Definitions

ON_DEVICE: Any = object()
"""In place of a tensor: keeping it would keep its graph alive, and reading it would wait for the device."""

Path = Tuple[str, ...]


class Aggregate:
    """The statistics of one metric that `define_metric(summary=...)` can select."""

    def __init__(self, first: float) -> None:
        self.values = {"min": first, "max": first, "mean": first, "first": first, "last": first}
        self._count = 1
        self._total = first

    def add(self, number: float) -> None:
        values = self.values
        self._count += 1
        self._total += number
        values.update(mean=self._total / self._count, last=number)
        if isnan(values["min"]) or number < values["min"]:
            values["min"] = number
        if isnan(values["max"]) or number > values["max"]:
            values["max"] = number


class SummaryStore:
    """The values behind `Summary`. Logged values are kept under their flattened metric names."""

    def __init__(self, run: OurRun, definitions: Definitions) -> None:
        self.run = run
        self.last: Dict[str, Any] = {}
        self.row: Dict[str, Any] = {}
        """Logged but not committed. wandb adds a row to the summary when it commits the row."""
        self.paths: Dict[str, Path] = {}
        """The keys in nested dicts that a metric name stands for."""
        self.is_plain = True
        """Whether a commit only has to update `last`."""
        self._definitions = definitions
        self._assigned: Dict[str, Any] = {}
        self._outdated: Set[str] = set()
        """Keys whose assigned value the run has stored, and that were logged since."""
        self._aggregates: Dict[str, Aggregate] = {}

    def commit(self, row: Mapping[str, Any]) -> None:
        self.last.update(row)
        if self.is_plain:
            return
        for name, value in row.items():
            if self._assigned:
                self._supersede(name)
            if self._definitions.summary_of(name) and isinstance(value, (int, float)):
                if name in self._aggregates:
                    self._aggregates[name].add(value)
                else:
                    self._aggregates[name] = Aggregate(value)

    def read(self) -> Dict[str, Any]:
        tree: Dict[str, Any] = {}
        last = dict(self.last)
        arrived = dict(self.run.summary.items()) if any(one is ON_DEVICE for one in last.values()) else {}
        for name, value in last.items():
            kinds = self._definitions.summary_of(name)
            if "none" in kinds or (value is ON_DEVICE and name not in arrived):
                continue
            if kinds and name in self._aggregates:
                value = {kind: self._aggregates[name].values[kind] for kind in kinds}
            _put(tree, self.paths.get(name, (name,)), arrived[name] if value is ON_DEVICE else value)
        for key, value in list(self._assigned.items()):
            tree[key] = _merged(value, tree.get(key))
        return tree

    def assign(self, path: Path, value: Any) -> None:
        key = path[0]
        holder = {key: self.read().get(key)} if len(path) > 1 else {}
        _put(holder, path, _merged(value, None))
        self._forget(key)
        self._assigned[key] = holder[key]
        self.is_plain = False
        self._store(key, holder[key])

    def remove(self, path: Path) -> None:
        tree = branch = self.read()
        for key in path[:-1]:
            branch = branch[key]
        del branch[path[-1]]
        if len(path) > 1:
            return self.assign(path[:1], tree[path[0]])
        if path[0] in self._assigned or path[0] in self._outdated:
            self._store(path[0], None)
        self._forget(path[0])

    def save(self) -> None:
        """Stores what the run cannot derive from its metrics: strings, aggregates, replaced assignments."""
        tree = self.read() if self._outdated else {}
        for key in list(self._outdated):
            self._store(key, tree.get(key))
        for name, value in list(self.last.items()):
            kinds = self._definitions.summary_of(name)
            if "none" in kinds:
                continue
            if isinstance(value, (str, list)):
                self.run.summary[name] = value
            for kind in kinds if name in self._aggregates else ():
                self.run.summary["%s.%s" % (name, kind)] = self._aggregates[name].values[kind]

    def _store(self, key: str, value: Any) -> None:
        self._outdated.discard(key)
        self.run.summary[key] = value
        # Earlier versions stored it only here, and programs read it from `others`.
        self.run.other(key, value)

    def _supersede(self, name: str) -> None:
        path = self.paths.get(name, (name,))
        if path[0] in self._assigned:
            self._outdated.add(path[0])
            if len(path) == 1 or not isinstance(self._assigned[path[0]], dict):
                del self._assigned[path[0]]

    def _forget(self, key: str) -> None:
        self._assigned.pop(key, None)
        for name in [key, *(name for name, path in list(self.paths.items()) if path[0] == key)]:
            self.last.pop(name, None)
            self._aggregates.pop(name, None)


class Summary(MutableMapping[str, Any]):
    """A dict with attribute access. Assignments, also within nested dicts, are stored with the run."""

    def __init__(self, store: SummaryStore, path: Path = ()) -> None:
        vars(self).update(_store=store, _path=path)

    def _as_dict(self) -> Dict[str, Any]:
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
        return self[key] if key in self else default

    def items(self) -> Any:
        return self._as_dict().items()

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


def _put(tree: Dict[str, Any], path: Path, value: Any) -> None:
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
