"""The parameters of a run, to read and to add to: `run.config`."""
from typing import Any, Callable, Dict, Mapping, Optional, Union

from .._base.fields import fields_of, stable_text
from .._base.interrupts import is_foreign


class Config(Dict[str, Any]):
    """What init() was given as `config`: `run.config["lr"]`, or `run.config.lr`.

    What is set here, or updated, is logged as a parameter of the run. Values are those that were given, not
    copies: a change within one of them is not seen.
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
        self, values: Any = None, /, allow_val_change: Optional[bool] = None, **more: Any
    ) -> None:
        """Logs these parameters; each takes the place of the one that had its name."""
        named = {**_named(values), **more}
        super().update(named)
        # What has no names is told as such.
        if named or values is not None:
            self._log(named or values)

    def setdefault(self, name: str, value: Any = None) -> Any:
        if name not in self:
            self[name] = value
        return self[name]

    def setdefaults(self, values: Any) -> None:
        """Logs those of `values` whose names are not set yet, like `wandb.config.setdefaults`."""
        unset = {name: value for name, value in _named(values).items() if name not in self}
        if unset:
            self.update(unset)

    def __ior__(self, values: Any) -> "Config":  # type: ignore[override,misc]
        self.update(values)
        return self

    def __reduce__(self) -> Any:
        """Elsewhere it is a plain dict: in a checkpoint, in another process."""
        return dict, (dict(self),)

    def __copy__(self) -> Dict[str, Any]:
        return dict(self)


def _named(given: Union[Mapping[str, Any], Any]) -> Dict[str, Any]:
    """Looking at it may raise, and init() is to go on."""
    try:
        fields = fields_of(given)
        pairs = dict(given or ()) if fields is None else fields
        return {stable_text(name): value for name, value in pairs.items()}
    except Exception as error:
        if is_foreign(error):
            raise
        return {}
