"""A stand-in for `comet_ml.integration.sklearn`."""

from importlib import import_module
from typing import Any

from ..._compat.comet import models
from ..._compat.comet.experiment import Experiment

__all__ = ["load_model", "log_model"]

STEM = "model-data/comet-sklearn-model."
EXTENSIONS = {"joblib": "joblib", "cloudpickle": "cpkl"}


def log_model(
    experiment: Experiment,
    model_name: str,
    model: Any,
    metadata: dict[str, Any] | None = None,
    persistence_module: Any = None,
    **dump_args: Any,
) -> None:
    """Logs an estimator as an artifact version.

    Args:
        experiment: The experiment to log to.
        model_name: The name of the model.
        model: The estimator. Of a search, the best one is logged.
        metadata: Stored with the version.
        persistence_module: `joblib`, which is the default, `pickle` or `cloudpickle`.
        **dump_args: Passed to its `dump`.
    """
    module, best = persistence_module or import_module("joblib"), getattr(model, "best_estimator_", model)
    path = STEM + EXTENSIONS.get(module.__name__, "pkl")
    about = {
        "sklearn_version": import_module("sklearn").__version__,
        "persistence_module": module.__name__,
        "persistence_module_version": getattr(module, "__version__", None),
        "model_path": path,
    }
    described = ("scikit-learn", {"scikit-learn": about})
    file = models.ModelFile(path, *described, lambda to: module.dump(best, to, **dump_args))
    models.log(experiment, model_name, file, metadata)


def load_model(model_uri: str, **load_args: Any) -> Any:
    """Returns the estimator that `log_model` has logged.

    Args:
        model_uri: `file://DIRECTORY`, `experiment://KEY/MODEL` or `registry://WORKSPACE/MODEL[:VERSION]`.
        **load_args: Passed to the `load` of the module that saved it.

    Raises:
        CometException: The model was not found.
    """
    with models.open_file(model_uri, STEM) as (name, file):
        return import_module("joblib" if name.endswith(".joblib") else "pickle").load(file, **load_args)
