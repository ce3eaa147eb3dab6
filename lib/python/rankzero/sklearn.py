"""scikit-learn 1.9 and newer: `search.set_callbacks(RankzeroCallback(project='digits'))` before `fit`.

Estimators that take callbacks say what they do: `GridSearchCV`, `Pipeline`, `LogisticRegression` … Others are
logged by `run.params(model.get_params())` and `run.log({'accuracy': model.score(X, y)})`.

A search logs its results when it has them all: its workers get copies of the callback, which log nothing.
"""

from collections.abc import Mapping
from typing import Any

from ._logger import trainings
from .types import Run

__all__ = ["RankzeroCallback"]

try:
    from sklearn.callback import AutoPropagatedCallbackMixin, FitCallback

    _BASES: tuple[type, ...] = (FitCallback, AutoPropagatedCallbackMixin)
except ImportError:
    # 1.9 checks only for the methods. The Comet drop-in also calls them for releases without callbacks.
    _BASES = ()


class RankzeroCallback(*_BASES):  # type: ignore[misc]
    """A callback for scikit-learn: `search.set_callbacks(RankzeroCallback(project="digits"))`.

    A search logs its results when it finishes, with one step per candidate. Each further search gets a new
    run.

    Args:
        depth: How many levels of nested estimators receive the callback. Defaults to all.
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def __init__(self, depth: int | None = None, **init: Any) -> None:
        self.max_propagation_depth = depth
        self._init = init

    def setup(self, estimator: Any, context: Any) -> None:
        if context.parent is None:
            is_search = any(kind.__name__ == "BaseSearchCV" for kind in type(estimator).__mro__)
            run = trainings.begin(self._init) if is_search else trainings.join(self._init)
            run.params({"estimator": type(estimator).__name__, **estimator.get_params(deep=False)})

    def teardown(self, estimator: Any, context: Any) -> None:
        pass

    def on_fit_task_begin(self, estimator: Any, context: Any) -> None:
        pass

    def on_fit_task_end(
        self, estimator: Any, context: Any, *, X: Any = None, y: Any = None, fitted_estimator: Any = None
    ) -> None:
        if _is_candidate(context):
            return
        if context.parent is None and hasattr(estimator, "cv_results_"):
            _log_search(trainings.join(self._init), estimator)
        # To score after each iteration of a solver would take longer than the solver.
        elif hasattr(fitted_estimator, "score") and y is not None and not context.task_name.endswith("-iter"):
            name = "%s/%s" % (context.estimator_name, context.task_name)
            trainings.join(self._init).log({name: fitted_estimator.score(X, y)})


def _is_candidate(context: Any) -> bool:
    """Whether it is a part of a task that others run beside, in any order: a candidate of a search."""
    while context.parent is not None:
        context = context.parent
        if not context.sequential_subtasks:
            return True
    return False


def _log_search(run: Run, search: Any) -> None:
    """Each candidate is a step."""
    results: Mapping[str, Any] = search.cv_results_
    shown = [name for name in results if name.startswith(("mean_", "std_test_"))]
    for at in range(len(results["params"])):
        run.log({"cv/%s" % name: results[name][at] for name in shown}, step=at)
    columns = [name for name in results if name != "params"]
    run.table("cv_results", list(zip(*(results[name] for name in columns))), columns)
    for name, value in getattr(search, "best_params_", {}).items():
        run.other("best/%s" % name, value)
