"""A stand-in for `comet_ml.config`."""

from typing import Any

from .._compat.comet.experiment import get_running_experiment
from .._compat.comet.settings import get_config
from .._compat.shims import missing

__all__ = ["get_api_key", "get_config", "get_global_experiment", "get_running_experiment"]

get_global_experiment = get_running_experiment


def get_api_key(api_key: str | None, config: Any) -> Any:
    """The API key.

    Args:
        api_key: The key that the script was given, if any.
        config: The result of `get_config()`.
    """
    return api_key or config["comet.api_key"]


def __getattr__(name: str) -> Any:
    return get_running_experiment() if name == "experiment" else missing("comet", "config." + name)
