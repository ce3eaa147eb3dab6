"""wandb's `run.config`."""

from typing import Any, Callable, Dict, Iterable, Mapping, Optional

from ..._logger.config import Config
from ..shims import say_once


class WandbConfig(Config):
    """Adds wandb's methods, and locks the parameters that a sweep has chosen."""

    __slots__ = ("_locked",)

    def __init__(self, given: Any, log: Callable[[Mapping[str, Any]], None], locked: Iterable[str]) -> None:
        super().__init__(given, log)
        object.__setattr__(self, "_locked", frozenset(locked))

    def update(self, values: Any = None, /, allow_val_change: Optional[bool] = None, **more: Any) -> None:
        if not self._locked:
            return super().update(values, **more)
        named = {**Config(values, lambda _: None), **more}
        for name in self._locked.intersection(named):
            say_once("wandb", "config.%s" % name, "the sweep sets this parameter, so updates are ignored")
        return super().update({name: named[name] for name in named if name not in self._locked} or None)

    def as_dict(self) -> Dict[str, Any]:
        return dict(self)

    _as_dict = as_dict
    _items = property(as_dict)

    def persist(self) -> None:
        """Logs all values again, including changes inside nested ones."""
        self._log(dict(self))
