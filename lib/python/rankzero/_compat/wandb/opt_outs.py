"""The wandb settings that keep data from W&B, as lib/backend/wandb/core-opt-outs.ts takes them."""

import os
from collections.abc import Mapping
from typing import Any

from .stored_settings import stored_setting

TRUE = ("1", "true", "t", "yes", "y", "on")
SWITCHES = {
    "disable_git": TRUE,
    "x_disable_meta": TRUE,
    "x_disable_stats": TRUE,
    "x_disable_machine_info": TRUE,
    "x_save_requirements": ("0", "false", "f", "no", "n", "off"),
    "console": ("off",),
}
"""Each switch, and the values that make it withhold something."""

SELECTORS = {"x_stats_keep": ["*"], "x_stats_drop": []}
"""With their defaults. They name wandb's own system metrics, so other values withhold all of ours."""

NAMES = (*SWITCHES, *SELECTORS, "ignore_globs", "host")


def opt_outs_of(settings: Any) -> list[str]:
    """`settings` is a dict or has attributes. What it lacks comes from the variables and settings files."""
    off = [
        name for name, values in SWITCHES.items() if str(_setting(name, settings)).strip().lower() in values
    ]
    off += [name for name, usual in SELECTORS.items() if _listed(_setting(name, settings), usual) != usual]
    off += ["ignore_globs=%s" % one for one in _listed(_setting("ignore_globs", settings), [])]
    host = _setting("host", settings)
    # wandb fills in the real name.
    if host and host != os.uname().nodename:
        off.append("host=%s" % host)
    return off


def _listed(value: Any, default: list[str]) -> list[str]:
    if value is None or value == "":
        return default
    return [one for one in (value.split(",") if isinstance(value, str) else value) if one]


def _setting(name: str, settings: Any) -> Any:
    # Earlier wandb versions spell `x_disable_meta` as `_disable_meta`.
    spellings = (name, name[1:]) if name.startswith("x_") else (name,)
    given = (
        settings.get(one) if isinstance(settings, Mapping) else getattr(settings, one, None)
        for one in spellings
    )
    variables = (os.environ.get("WANDB_" + one.upper()) or None for one in spellings)
    value = next((one for one in (*given, *variables) if one is not None), None)
    return stored_setting(name) if value is None else value
