"""What an integration gets in place of a run when it logs automatically: one fit within an experiment."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary

from ..._base.limits import STEP_MAX
from ..._base.values import plain
from ..._logger.status_file import read_status
from ...types import Run
from ..shims import say_once
from .records import Label

RENAMED_MAX = 100
"""A search may fit thousands of models, which would use up the names of a run."""


class Fits:
    """The names that the fits of one experiment have used."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.last_steps: dict[str, int] = {}
        self.values: dict[str, Any] = {}
        self.renamed = 0
        self.of_model: WeakKeyDictionary[Any, Fit] = WeakKeyDictionary()
        if run.resumed:
            with suppress(ValueError, KeyError, TypeError):
                status = read_status(run.dir)
                # Faster ranks of this job may have logged since.
                last = -1 if run.last_step is None else run.last_step
                self.last_steps = {one["metric"]: min(one["step"], last) for one in status["metrics"]}
                self.values = {one["key"]: one["value"] for one in status["params"]}


class Fit:
    """A name that would replace what the script or an earlier fit has logged gets the prefix `fit-N/`."""

    def __init__(self, experiment: Any) -> None:
        self._experiment = experiment
        self._fits: Fits = experiment._fits
        self._names: dict[str, str | None] = {}
        self._prefix = ""
        self.label_of: Callable[[str, int], Label] | None = None
        """Takes the integration's name and step of a value. None: Comet gets the local ones."""
        self.rank = self._fits.run.rank

    def log(self, values: Mapping[str, Any], step: int) -> None:
        experiment, last_steps = self._experiment, self._fits.last_steps
        if not experiment.auto_metric_logging or not experiment.alive:
            return
        logged = {}
        with experiment._lock:
            for given, value in values.items():
                name = experiment._in_context(given)
                if name not in self._names:
                    is_free = last_steps.get(name, STEP_MAX if name in experiment.metrics else -1) < step
                    self._names[name] = name if is_free else self._renamed(name)
                own = self._names[name]
                if own is not None:
                    logged[own], last_steps[own] = value, max(step, last_steps.get(own, 0))
                    if self.label_of is not None:
                        experiment._sdk.declare([own], self.label_of(given, step))
        experiment.metrics.update(logged)
        if logged:
            self._fits.run.log(logged, step=step)

    def params(self, values: Mapping[str, Any]) -> None:
        if self._experiment.auto_param_logging and self._experiment.alive:
            ignored = _names_in(self._experiment.autolog_parameters_ignore)
            named = self._unused({name: shown(one) for name, one in values.items() if name not in ignored})
            self._experiment.params.update(named)
            self._fits.run.params(named)

    def other(self, name: str, value: Any) -> None:
        if name in _names_in(self._experiment.autolog_others_ignore):
            return
        for own, text in self._unused({name: shown(value)}).items():
            if self._experiment.auto_param_logging:
                self._fits.run.other(own, text)

    def table(self, name: str, *content: Any) -> None:
        if self._experiment.auto_metric_logging:
            self._fits.run.table(self._prefix + name, *content)

    def _unused(self, values: Mapping[str, Any]) -> dict[str, Any]:
        known, named = {**self._fits.values, **self._experiment.params}, {}
        for name, value in values.items():
            name = self._experiment._in_context(name)
            own = name if shown(known.get(name, value)) == value else self._renamed(name)
            if own is not None:
                named[own] = self._fits.values[own] = value
        return named

    def _renamed(self, name: str) -> str | None:
        fits = self._fits
        while not self._prefix and fits.renamed < RENAMED_MAX:
            fits.renamed += 1
            prefix = "fit-%d/" % (fits.renamed + 1)
            if not any(one.startswith(prefix) for one in (*fits.last_steps, *fits.values)):
                self._prefix = prefix
        if not self._prefix:
            why = "the experiment has %d fits, so further ones are not logged: create one per trial"
            say_once("comet", "automatic logging", why % RENAMED_MAX)
        return self._prefix + name if self._prefix else None


def shown(value: Any) -> Any:
    """An estimator among the hyperparameters is shown as its text."""
    return repr(value) if hasattr(value, "get_params") else plain(value)


def _names_in(ignored: set[str]) -> set[str]:
    """Of one of Comet's ignore lists, whatever the framework: the run's own copies reach Comet too."""
    return {one.partition(":")[2] for one in ignored}
