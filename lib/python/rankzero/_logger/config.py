"""The parameters of a run, to read and to add to: `run.config`."""
from collections.abc import Callable, Mapping
from typing import Any

from .._base.fields import fields_of, with_text_keys
from .._base.interrupts import is_foreign


class Config(dict[str, Any]):
    """The hyperparameters of a run: a dict that also allows attribute access, as in `run.config.lr`.

    Assigning a key logs it as a hyperparameter. Values are not copied, and changes inside a value are not
    logged. It is pickled as a plain dict.
    """

    __slots__ = ("_log",)

    def __init__(self, given: Any, log: Callable[[Mapping[str, Any]], None]) -> None:
        """`given`: a config that `fields_of` can read; of anything else there is nothing."""
        super().__init__(_named(given))
        object.__setattr__(self, "_log", log)

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            has = ", ".join(self) or "nothing"
            raise AttributeError("the config has no key '%s'; available keys: %s" % (name, has)) from None

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value

    def __setitem__(self, name: str, value: Any) -> None:
        self.update({name: value})

    # Not as in dict: `allow_val_change` is an argument of wandb, and changes are always allowed.
    def update(
        self, values: Any = None, /, allow_val_change: bool | None = None, **more: Any
    ) -> None:
        """Sets and logs several hyperparameters, replacing existing ones.

        Args:
            values: Names and values, in any form that `init(config=)` accepts.
            allow_val_change: Ignored; accepted for compatibility with W&B. Changes are always allowed.
            **more: Further hyperparameters.
        """
        named = {**_named(values), **more}
        super().update(named)
        # What has no names is told as such.
        if named or values is not None:
            self._log(named or values)

    def setdefault(self, name: str, value: Any = None) -> Any:
        """Sets and logs a hyperparameter unless it exists, and returns its value.

        Args:
            name: The name of the hyperparameter.
            value: Its default value.
        """
        if name not in self:
            self[name] = value
        return self[name]

    def setdefaults(self, values: Any) -> None:
        """Sets and logs the hyperparameters that do not exist yet, like `wandb.config.setdefaults`.

        Args:
            values: Names and default values.
        """
        unset = {name: value for name, value in _named(values).items() if name not in self}
        if unset:
            self.update(unset)

    def __ior__(self, values: Any) -> "Config":  # type: ignore[override,misc]
        self.update(values)
        return self

    def __reduce__(self) -> Any:
        """Elsewhere it is a plain dict: in a checkpoint, in another process."""
        return dict, (dict(self),)

    def __copy__(self) -> dict[str, Any]:
        return dict(self)


def _named(given: Mapping[str, Any] | Any) -> dict[str, Any]:
    """Looking at it may raise, and init() is to go on."""
    try:
        fields = fields_of(given)
        pairs = dict(given or ()) if fields is None else fields
        return with_text_keys(pairs)
    except Exception as error:
        if is_foreign(error):
            raise
        return {}
