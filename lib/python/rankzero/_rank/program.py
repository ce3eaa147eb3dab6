"""A launch's command and config without resume options. Pure. A port of lib/rank/program.ts."""

import re
from collections.abc import Sequence
from typing import Any

from .._base.digest import digest_of
from .job import plain_config_digest

UNSET = ("", "0", "false", "no", "none", "null", "never")


def describe_program(words: Sequence[str], config: Any) -> dict[str, Any]:
    """`words`: the script, or options and inline code, and then its arguments. `config`: plain JSON."""
    values: list[Any] = []
    script_end = next((at + 1 for at, word in enumerate(words) if not word.startswith("-")), 0)
    return {
        "script": digest_of(*words[:script_end])[:8],
        "commands": [digest_of(*kept)[:8] for kept in _strip_command(words, values)],
        "config": plain_config_digest(_strip_config(config, values)),
        "hasResumeOption": _is_set(values),
    }


def _is_resume_name(name: str) -> bool:
    if "resume" not in name.lower() and "ckpt" not in name.lower():
        return False  # Spares most scripts the compilation of these patterns.
    words = re.sub("([a-z])([A-Z])", r"\1_\2", name).replace("-", "_").lower()
    return re.search(r"(^|[+._])(?<!no_)(auto)?resume($|[._])|(^[+_]*|\.)ckpt_path$", words) is not None


def _is_set(value: Any) -> bool:
    if isinstance(value, (dict, list)):
        return any(map(_is_set, value.values() if isinstance(value, dict) else value))
    return bool(value) and str(value).lower() not in UNSET


def _strip_config(config: Any, values: list[Any]) -> Any:
    if not isinstance(config, dict):
        return config
    kept = {}
    for name, value in config.items():
        if _is_resume_name(name):
            values.append(value)
        else:
            kept[name] = _strip_config(value, values)
    return kept


def _strip_command(words: Sequence[str], values: list[Any]) -> list[list[str]]:
    without_values, with_values = [], []
    awaits_value = False
    for word in words:
        name, equals, value = word.partition("=")
        is_named = (word.startswith("-") or bool(equals)) and _is_resume_name(name)
        is_option = is_named and re.fullmatch(r"[-+\w.]+", name, re.ASCII) is not None
        if is_option:
            values.append(value if equals else True)
        elif awaits_value and not word.startswith("-"):
            values[-1] = word
        else:
            without_values.append(word)
        if not is_option:
            with_values.append(word)
        awaits_value = is_option and not equals
    return [without_values, with_values]
