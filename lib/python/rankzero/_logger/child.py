"""The parent's run as a child process sees it, or a run that may never be: opened by its first record.

A child that is only forked or imports the program again, such as a data loader's, costs nothing and opens
nothing.
"""
import threading
from typing import Any, Callable, Dict, Mapping, Optional, Sequence

from .._journal import forks
from ..types import Run
from .stopping import StopFlag
from .summary import Summary
from .versions import Artifact


class ChildRun(Run):
    _parent: Optional[Run] = None
    """As a fork took it along: it may know the run id already."""

    def __init__(
        self, rank: int, world_size: int, local_rank: int, node: str, begin: Callable[[], Run],
        on_end: Callable[[], None],
    ) -> None:
        """`begin` opens the run that takes the records; it is called again only after `_let_go()`."""
        self.rank = rank
        self.world_size = world_size
        self.local_rank = local_rank
        self.node = node
        self._begin = begin
        self._on_end = on_end
        self._target: Optional[Run] = None
        self._assigned: Dict[str, Any] = {}
        """For a summary that was obtained before the first record."""
        self._opening = threading.RLock()

    @property
    def id(self) -> Optional[str]:
        return self._known_id() or (None if self._target is None else self._target.id)

    @property
    def dir(self) -> Optional[str]:
        run = self._target if self._parent is None or self._parent._known_id() is None else self._parent
        return None if run is None else run.dir

    @property
    def summary(self) -> Summary:
        if self._target is not None:
            return self._target.summary
        return Summary(assigned=self._assigned, assign=self._assign)

    def _assign(self, key: str, value: Any) -> None:
        self._opened().summary[key] = self._assigned[key] = value

    def _known_id(self) -> Optional[str]:
        known = None if self._parent is None else self._parent._known_id()
        return known if known is not None or self._target is None else self._target._known_id()

    def _known_name(self) -> str:
        return self._display_name or ("" if self._target is None else self._target._known_name())

    def _move_to(self, step: int) -> None:
        self._opened()._move_to(step)

    def _reserve(self, names: Sequence[str], step: Optional[int]) -> None:
        self._opened()._reserve(names, step)

    def _stop_flag(self) -> Optional[StopFlag]:
        return self._opened()._stop_flag()

    def _state(self) -> str:
        return "child, nothing logged yet" if self._target is None else self._target._state()

    def _opened(self) -> Run:
        if not forks.unforked[0]:
            forks.check()
        if self._target is None:
            with self._opening:
                if self._target is None:
                    self._target = self._begin()
        return self._target

    def log(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().log(*args, **kwargs)

    def params(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().params(*args, **kwargs)

    def text(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().text(*args, **kwargs)

    def alert(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().alert(*args, **kwargs)

    def asset(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().asset(*args, **kwargs)

    def artifact(self, /, *args: Any, **kwargs: Any) -> Artifact:
        return self._opened().artifact(*args, **kwargs)

    def use(self, /, *args: Any, **kwargs: Any) -> Optional[str]:
        return self._opened().use(*args, **kwargs)

    def histogram(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().histogram(*args, **kwargs)

    def confusion(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().confusion(*args, **kwargs)

    def html(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().html(*args, **kwargs)

    def other(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().other(*args, **kwargs)

    def tags(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().tags(*args, **kwargs)

    def _name(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().name(*args, **kwargs)

    def define(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().define(*args, **kwargs)

    def _declare(self, metric: str, **fields: Any) -> None:
        self._opened()._declare(metric, **fields)

    def resume(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().resume(*args, **kwargs)

    def state_dict(self) -> Dict[str, str]:
        return self._opened().state_dict()

    def load_state_dict(self, /, *args: Any, **kwargs: Any) -> None:
        self._opened().load_state_dict(*args, **kwargs)

    def _extend_state(self, state: Mapping[str, str]) -> None:
        self._opened()._extend_state(state)

    def end(self, /, *args: Any, **kwargs: Any) -> None:
        if self._target is not None:
            self._target.end(*args, **kwargs)
        self._on_end()

    def _let_go(self) -> None:
        """Lets the run end without this process. A later record opens another journal."""
        with self._opening:
            target, self._target = self._target, None
        if target is not None:
            target.end()

    def _refuse(self, cause: str, values: Mapping[str, Any]) -> None:
        self._opened()._refuse(cause, values)

    def _note_repeated(self, name: str) -> None:
        self._opened()._note_repeated(name)

    def _leave(self, error: Optional[BaseException]) -> None:
        if self._target is not None:
            self._target._leave(error)
        self._on_end()
