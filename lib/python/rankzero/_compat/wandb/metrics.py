"""wandb's `define_metric()`, as declarations of a rankzero run."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from ...types import Run as OurRun
from ..shims import say_once

SUMMARIES = ("min", "max", "mean", "first", "last", "none")
GOALS = {"minimize": "min", "min": "min", "maximize": "max", "max": "max"}


class Metric(NamedTuple):
    """What `define_metric()` returns. It can be passed as the `step_metric` of another metric."""

    name: str
    step_metric: str | None = None
    summary: tuple[str, ...] = ()
    goal: str | None = None

    @property
    def best(self) -> str | None:
        return self.goal or next((kind for kind in self.summary if kind in ("min", "max")), None)


class Definitions:
    def __init__(self, run: OurRun, sweep_goals: Mapping[str, str] | None = None) -> None:
        self._run = run
        self._sweep_goals = sweep_goals or {}
        """Kept apart from the script's definitions, because they must not change the summary."""
        self._ranked: set[str] = set()
        self._metrics: dict[str, Metric] = {}
        self._summaries: dict[str, tuple[str, ...]] = {}
        """A cache of `summary_of`."""

    def define(self, name: str, step_metric: Any, summary: Any, goal: Any, overwrite: Any) -> Metric:
        """As in wandb, a second definition of a name adds to the first, unless `overwrite` is set."""
        goal = GOALS.get(str(goal).lower())
        before = Metric(name) if overwrite else self._metrics.get(name, Metric(name))
        metric = self._metrics[name] = Metric(
            name,
            getattr(step_metric, "name", step_metric) or before.step_metric,
            tuple(dict.fromkeys(before.summary + _kinds_of(summary, goal))),
            goal or before.goal,
        )
        self._summaries = {}
        self._declare(name, metric)
        for ranked in list(self._ranked):
            self._declare_goal(ranked)
        return metric

    def declare_sweep_goals(self) -> None:
        for name in self._sweep_goals:
            self._declare_goal(name)

    def summary_of(self, name: str) -> tuple[str, ...]:
        kinds = self._summaries.get(name)
        if kinds is None:
            metric = self._find(name)
            kinds = self._summaries[name] = () if metric is None else metric.summary
        return kinds

    def _find(self, name: str) -> Metric | None:
        """By name, or else by the longest glob. wandb allows `*` only at the end."""
        globs = (name[:end] + "*" for end in range(len(name), -1, -1))
        return self._metrics.get(name) or next(filter(None, map(self._metrics.get, globs)), None)

    def _declare_goal(self, name: str) -> None:
        """The script's direction wins. It is repeated by name, because a name outranks a glob."""
        own = self._find(name)
        best = (own and own.best) or self._sweep_goals[name]
        self._ranked.add(name)
        self._run.define(name, best=best)

    def _declare(self, name: str, metric: Metric) -> None:
        best, axis = metric.best, metric.step_metric
        if best is not None or axis is not None:
            self._run.define(name, best=best, step_metric=axis)
        # An empty list counts too, because a name outranks a glob.
        self._run._declare(name, summary=[] if "none" in metric.summary else list(metric.summary))


def _kinds_of(summary: Any, goal: str | None) -> tuple[str, ...]:
    words = summary.split(",") if isinstance(summary, str) else list(summary or ())
    # `best` and `copy` are from earlier wandb versions.
    kinds = [str(word).strip().lower() for word in words]
    kinds = [goal or "min" if kind == "best" else kind for kind in kinds if kind not in ("", "copy")]
    for kind in set(kinds).difference(SUMMARIES):
        say_once("wandb", "define_metric(summary=%r)" % kind, "it is ignored: use " + ", ".join(SUMMARIES))
    return tuple(kind for kind in dict.fromkeys(kinds) if kind in SUMMARIES)
