"""wandb's `run.config`."""

import os
from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from typing import Any

from ..._logger.config import Config
from ..shims import say_once
from .names import Error

DEFAULTS = "config-defaults.yaml"


class WandbConfig(Config):
    """Adds wandb's methods, and locks the parameters that a sweep has chosen."""

    __slots__ = ("_locked",)

    def __init__(self, given: Any, log: Callable[[Mapping[str, Any]], None], locked: Iterable[str]) -> None:
        super().__init__(given, log)
        object.__setattr__(self, "_locked", frozenset(locked))

    def update(self, values: Any = None, /, allow_val_change: bool | None = None, **more: Any) -> None:
        if not self._locked:
            return super().update(values, **more)
        named = {**Config(values, lambda _: None), **more}
        for name in self._locked.intersection(named):
            say_once("wandb", "config.%s" % name, "the sweep sets this parameter, so updates are ignored")
        return super().update({name: named[name] for name in named if name not in self._locked} or None)

    def update_locked(self, d: Any, *_: Any, **__: Any) -> None:
        super().update(d)
        object.__setattr__(self, "_locked", self._locked.union(d))

    def merge_locked(self, d: Any, *_: Any, **__: Any) -> None:
        self.update_locked({name: _merged(self.get(name), value) for name, value in d.items()})

    def keys(self) -> Any:
        return list(super().keys())

    def items(self) -> Any:
        return list(super().items())

    def as_dict(self) -> dict[str, Any]:
        return dict(self)

    _as_dict = as_dict
    _items = property(as_dict)

    def persist(self) -> None:
        """Logs all values again, including changes inside nested ones."""
        self._log(dict(self))


def _merged(old: Any, new: Any) -> Any:
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return {**old, **{name: _merged(old.get(name), value) for name, value in new.items()}}


def with_files(config: Any) -> Any:
    """`config-defaults.yaml`, overridden by `config`, which may be the path of such a file."""
    if isinstance(config, (str, os.PathLike)):
        config = _read(os.fspath(config))
    if not os.path.isfile(DEFAULTS):
        return config
    return {**_read(DEFAULTS), **Config(config, lambda _: None)}


def selected(config: Any, options: Mapping[str, Any]) -> Any:
    """Applies `config_include_keys` and `config_exclude_keys` of the `options` of `wandb.init()`."""
    include, exclude = options.get("config_include_keys"), options.get("config_exclude_keys") or ()
    if not include and not exclude:
        return config
    values = Config(config, lambda _: None)
    return {name: values[name] for name in values if name not in exclude and (not include or name in include)}


def _read(path: str) -> dict[str, Any]:
    try:
        with open(path, "rb") as file:
            entries = import_module("yaml").safe_load(file) or {}
        return {name: entry["value"] for name, entry in entries.items() if name != "wandb_version"}
    except ImportError:
        raise Error(
            "Cannot read %s, because PyYAML is not installed. Run: pip install pyyaml" % path
        ) from None
    except Exception as error:
        remedy = "Each entry needs the form `name: {value: ...}`."
        raise Error("Cannot read %s (%s: %s). %s" % (path, type(error).__name__, error, remedy)) from None
