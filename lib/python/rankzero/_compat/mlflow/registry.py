"""The model registry for `rankzero://`, which keeps nothing.

Without it, `log_model(registered_model_name=...)` would raise at the end of training.
"""

from typing import Any

from mlflow.entities.model_registry import ModelVersion, RegisteredModel
from mlflow.store.model_registry.abstract_store import AbstractStore

from ..shims import say_once
from .experiments import now
from .unsupported import complete


class Registry(AbstractStore):  # type: ignore[misc]
    """See mlflow.store.model_registry.abstract_store.AbstractStore."""

    def __init__(self, store_uri: str | None = None, tracking_uri: str | None = None) -> None:
        super().__init__()

    def create_registered_model(self, name: str, *_: Any, **__: Any) -> RegisteredModel:
        _warn()
        return RegisteredModel(name, now(), now())

    def create_model_version(self, name: str, source: str, *_: Any, **__: Any) -> ModelVersion:
        _warn()
        return ModelVersion(name, "0", now(), source=source)


def _warn() -> None:
    why = "it is not supported by rankzero, so models are stored but not registered; set MLFLOW_REGISTRY_URI"
    say_once("mlflow", "model registry", why)


complete(Registry)
