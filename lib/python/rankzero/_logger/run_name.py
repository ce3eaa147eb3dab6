"""The value of `run.name`."""

import codecs
from functools import cache
from typing import TYPE_CHECKING, Any

from .._diagnosis.imports import when_imported


class RunName(str):
    """The name of a run. Calling it renames the run."""

    _run: Any
    """The `Run`, whose module imports this one."""

    def __init__(self, _text: str) -> None:
        _register_with_yaml()

    if TYPE_CHECKING:

        def __call__(self, text: str) -> None: ...

    else:

        def __call__(self, /, *args: Any, **kwargs: Any) -> None:
            # The run warns about wrong arguments.
            self._run._name(*args, **kwargs)
            text = args[0] if args else kwargs.get("text")
            if isinstance(text, str):
                self._run._display_name = "".join(text)

    def __reduce__(self) -> Any:
        """Unpickles as a plain string. By default, `torch.load()` refuses `str` but allows this function."""
        return codecs.encode, (codecs.encode(self, "rot13"), "rot13")


@cache
def _register_with_yaml() -> None:
    """YAML libraries choose their output by the exact type. Without this, they refuse or pickle a name."""
    for package in ("yaml", "ruamel.yaml"):
        when_imported(package + ".representer", lambda module: _add_representer(module.SafeRepresenter))


def _add_representer(representer: Any) -> None:
    # A class that inherits its table must keep doing so, or it would miss the script's later additions.
    if "yaml_representers" in vars(representer):
        representer.add_representer(RunName, lambda dumper, name: dumper.represent_data(str(name)))
    for subclass in representer.__subclasses__():
        _add_representer(subclass)
