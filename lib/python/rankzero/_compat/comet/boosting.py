"""The steps, parameters and graphs that comet_ml takes from XGBoost and LightGBM."""

import json
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from .conversions import other_attributes
from .labels import LOCAL
from .records import Label


def label_of(experiment: Any, framework: str, metric: str, step: int) -> Label:
    """For a row of our integrations, which name a metric `DATA/NAME`."""
    data, _, name = metric.rpartition("/")
    context, name = (data, name) if framework == "xgboost" else (experiment.context, "%s_%s" % (data, name))
    if not experiment._automatic(framework, {name: None}):
        return LOCAL
    return {**experiment._sdk.label(context, step), "name": name}


def xgboost_callback(experiment: Any, params: Any) -> Any:
    """It must precede the callback that logs the rows, whose labels have its step."""
    xgboost, labels = sys.modules["xgboost"], experiment._sdk

    def add_params(values: Mapping[str, Any]) -> None:
        if experiment.auto_param_logging:
            given = {name: one for name, one in values.items() if one is not None}
            labels.add_params(experiment._automatic_params("xgboost", given), experiment.context)

    class Callback(xgboost.callback.TrainingCallback):  # type: ignore[name-defined,misc]
        rounds = 0

        def after_iteration(self, model: Any, epoch: int, evals_log: Any) -> bool:
            labels.move(epoch)
            self.rounds += 1
            if self.rounds > 1:
                return False
            attributes = other_attributes(model, ("handle",))
            add_params({name: one for name, one in attributes.items() if name[0] != "_" and one != "None"})
            place = {"rank": xgboost.collective.get_rank(), "world_size": xgboost.collective.get_world_size()}
            add_params({**dict(params or {}), **place, "begin_iteration": epoch})
            if experiment._wants_graph():
                # It needs the graphviz package, and a linear booster has no tree.
                with suppress(ImportError, ValueError, xgboost.core.XGBoostError):
                    labels.set_graph(xgboost.to_graphviz(model).source)
            return False

        def after_training(self, model: Any) -> Any:
            add_params({"end_iteration": labels.step if self.rounds else None})
            return model

    return Callback()


def lightgbm_callback(experiment: Any) -> Callable[[Any], None]:
    """Like `xgboost_callback`."""
    labels = experiment._sdk

    def follow(env: Any) -> None:
        if env.evaluation_result_list and experiment.auto_metric_logging:
            labels.move(env.iteration)
        if env.iteration != env.begin_iteration:
            return
        if experiment.auto_param_logging:
            labels.add_params(experiment._automatic_params("lightgbm", env.params), experiment.context)
        if experiment._wants_graph():
            labels.set_graph(json.dumps(env.model.dump_model(num_iteration=1), sort_keys=True, indent=4))

    return follow
