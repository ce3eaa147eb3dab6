"""The value of `run.name`."""

import codecs
from typing import TYPE_CHECKING, Any


class RunName(str):
    """The name of a run. Calling it renames the run."""

    _run: Any
    """The `Run`, whose module imports this one."""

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
