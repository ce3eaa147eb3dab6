"""A stand-in for `comet_ml.exceptions`. Each of Comet's exceptions is `CometException` here."""

from typing import Any

from .._compat.comet.names import CometException

__all__ = ["CometException"]


def __getattr__(name: str) -> Any:
    if name.startswith("_"):
        raise AttributeError(name)
    return CometException
