"""XGBoost: `xgb.train(…, callbacks=[RankzeroCallback()])`, also for its scikit-learn classes."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

import xgboost

from ._logger import trainings

__all__ = ["RankzeroCallback"]


class RankzeroCallback(xgboost.callback.TrainingCallback):  # type: ignore[misc]
    """A callback for XGBoost: `xgb.train(..., callbacks=[RankzeroCallback()])`.

    All workers have the same metrics, so only the first one logs them. Workers get copies of the callback,
    so it holds no run. Each further training gets a new run, unless it continues the last one's booster.

    Args:
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def __init__(self, **init: Any) -> None:
        super().__init__()
        self._init = init
        self._first = 0

    def before_training(self, model: Any) -> Any:
        is_booster = isinstance(model, xgboost.Booster)  # Not in `cv`.
        # XGBoost counts from 0 again when it continues a booster.
        self._first = model.num_boosted_rounds() if is_booster else 0
        if xgboost.collective.get_rank() == 0:
            run = trainings.begin_boosting(self._init, self._first)
            if is_booster:
                run.params(_params_of(model))
        return model

    def after_iteration(
        self, model: Any, epoch: int, evals_log: Mapping[str, Mapping[str, Sequence[Any]]]
    ) -> bool:
        """All workers have the same values, which are those of all data: one of them logs."""
        values: dict[str, Any] = {}
        for data, metrics in evals_log.items():
            for metric, series in metrics.items():
                last = series[-1]
                # `cv` has mean and deviation.
                values["%s/%s" % (data, metric)] = last[0] if isinstance(last, tuple) else last
        if xgboost.collective.get_rank() == 0:
            trainings.log_round(self._init, values, self._first + epoch)
        return False


def _params_of(model: Any) -> dict[str, Any]:
    """Objective, learning rate, depth …: what was given, and what XGBoost takes where nothing was."""
    learner = json.loads(model.save_config())["learner"]
    trees = learner.get("gradient_booster", {}).get("tree_train_param", {})
    return {name: _typed(text) for name, text in {**learner["learner_train_param"], **trees}.items()}


def _typed(text: str) -> Any:
    """Its numbers are of single precision: 0.1 is `0.100000001`."""
    try:
        return float("%.7g" % float(text))
    except ValueError:
        return text
