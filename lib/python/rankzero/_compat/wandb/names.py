"""What scripts read of wandb beside its calls; rankzero.wandb has all of it."""

import sys
import uuid
from collections.abc import Mapping
from typing import Any

from ..._base.settings import is_switched_off
from ..shims import Missing

VERSION = "0.32.0"
"""The wandb release that the stand-in follows."""


class Error(Exception):
    """Scripts name it in `except`, and wandb's callbacks raise it."""


class Settings:
    """Those that name a run or withhold data count, and `mode`, `x_label` and `x_primary`."""

    def __init__(self, **given: Any) -> None:
        self.__dict__.update(given)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return None


class errors:
    """wandb.errors"""

    Error = CommError = UsageError = Error


class util:
    """wandb.util"""

    @staticmethod
    def generate_id(length: int = 8) -> str:
        return uuid.uuid4().hex[:length]


class telemetry:
    """wandb.sdk.lib.telemetry, which wandb's callbacks report to. Nothing is collected."""

    @staticmethod
    def context(*_: Any, **__: Any) -> Missing:
        return Missing("wandb.telemetry")


def termwarn(string: str = "", *_: Any, **__: Any) -> None:
    """Prints a message of one of wandb's callbacks."""
    print("wandb: %s" % string, file=sys.stderr)


class AlertLevel:
    INFO, WARN, ERROR = "INFO", "WARN", "ERROR"


def is_disabled(mode: Any, settings: Any, env: Mapping[str, str]) -> bool:
    """Whether nothing is to be recorded. `offline` is what a rank always is: it talks to no server."""
    if is_switched_off():
        return True
    asked = settings.get("mode") if isinstance(settings, dict) else getattr(settings, "mode", None)
    if mode or asked or env.get("WANDB_MODE"):
        return (mode or asked or env.get("WANDB_MODE")) == "disabled"
    return env.get("WANDB_DISABLED", "").lower() in ("1", "true", "yes")
