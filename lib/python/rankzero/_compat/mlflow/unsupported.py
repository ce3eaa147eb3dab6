"""Store methods that rankzero does not implement, such as those for traces: each warns once.

A write is dropped. A search finds nothing, and a look-up raises MLflow's error for a missing resource, as in
an empty store; a made-up result would change what the caller does next.
"""

from collections.abc import Callable
from inspect import getmembers, isfunction, unwrap
from typing import Any

from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import RESOURCE_DOES_NOT_EXIST
from mlflow.store.entities.paged_list import PagedList

from ..shims import say_once

PLACEHOLDERS = {"NotImplementedError", "MlflowNotImplementedException"}
SEARCHES = ("search_", "list_", "batch_get_", "find_", "query_", "get_active_", "get_latest_")
LOOKUPS = ("get_", "calculate_")


def warn(name: str) -> None:
    say_once("mlflow", name, "it is not supported by rankzero and has no effect; it needs an MLflow server")


def not_found(what: str) -> MlflowException:
    return MlflowException("%s was not found in the rankzero runs directory." % what, RESOURCE_DOES_NOT_EXIST)


def complete(store: type[Any]) -> None:
    """Replaces every method that the installed MLflow leaves to its stores and that `store` lacks."""
    for name, method in getmembers(store, isfunction):
        code = unwrap(method).__code__
        is_abstract = getattr(method, "__isabstractmethod__", False)
        is_placeholder = is_abstract or not PLACEHOLDERS.isdisjoint(code.co_names)
        if is_placeholder and method.__module__.startswith("mlflow.") and not name.startswith("__"):
            setattr(store, name, _fallback(name.lstrip("_")))
    store.__abstractmethods__ = frozenset()


def _fallback(name: str) -> Callable[..., Any]:
    def call(self: Any, *args: Any, **kwargs: Any) -> Any:
        warn(name)
        if name == "search_traces":
            return [], None
        if name.startswith(SEARCHES):
            return PagedList([], None)
        if name.startswith(LOOKUPS):
            raise not_found("The result of %s()" % name)
        if name in ("start_trace", "create_assessment"):
            return [*args, *kwargs.values()][0]  # A store returns the entity that it was given.
        return 0 if name == "delete_traces" else None

    return call
