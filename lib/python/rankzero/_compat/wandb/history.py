"""The rows and steps of `wandb.log()`.

wandb collects the values of a step in a row and writes the row when it is committed. Here every call is
written at once, at the step of its row, where a later value of a metric replaces an earlier one. The result
is the same, and an uncommitted row survives SIGKILL.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ..._base.limits import STEP_MAX
from ..._base.values import DEPTH_MAX, number_of, step_of
from ..._logger.marks import CountedStep
from ...types import Run as OurRun
from ..lightning.current import current
from ..shims import say_once
from .media import is_media
from .metrics import Definitions
from .summary import ON_DEVICE, SummaryStore

NUMBERS = frozenset((float, int, bool))

StoreMedia = Callable[[str, Any, int], bool]
"""Takes a name, a value and a step. Returns whether the value was media, which it has then stored."""


class History:
    def __init__(
        self,
        run: OurRun,
        step: int,
        summary: SummaryStore,
        definitions: Definitions,
        store_media: StoreMedia,
        is_shared: bool,
    ) -> None:
        self.step = step
        """The step of the current row."""
        self._row_step = step
        self._run = run
        self._summary = summary
        self._definitions = definitions
        self._store_media = store_media
        self._is_shared = is_shared
        self._last_steps: dict[str, int] = {}
        """The last step of each metric, among the values that wandb would keep."""
        self._restored: Callable[[], int] | None = None
        run._on_restore = partial(setattr, self, "_restored")

    def log(self, data: Mapping[str, Any], step: Any = None, commit: bool | None = None) -> None:
        """As `wandb.log()`, but it warns where wandb raises.

        Args:
            data: Metric names and their values. Nested dicts are flattened with `.`.
            step: The step of the values. A higher step than the current one commits the current row.
            commit: Whether to commit the row and advance the step. Defaults to True without `step`.
        """
        is_counted = step is None
        if step is not None and not (type(step) is int and 0 <= step <= STEP_MAX):
            given, step = step, _whole_step(step)
            is_counted = step is None or type(given) is CountedStep
        is_plain = type(data) is dict and NUMBERS.issuperset(map(type, data.values()))
        if not is_plain:
            if not hasattr(data, "items"):
                return self._run.log(data)  # It reports the wrong argument.
            data = self._flatten(data, (), {})
        summary = self._summary
        with summary.lock:
            if self._restored is not None:
                self._go_back(step, self._restored)
            at = self.step
            if step is not None and step != at:
                if step < at:
                    return self._log_late(data, step)
                if summary.row:
                    self.commit()
                at = self.step = step
            is_commit = step is None if commit is None else commit
            self._run._counts_rows = step is None
            if is_commit:
                self.step = at + 1
            marked = CountedStep(at) if is_counted else at
            if is_plain and current.log is None:
                self._run.log(data, step=marked)
            else:
                data = self._write(data, marked)
            self._last_steps.update(dict.fromkeys(data, at))
            self._row_step = at
            if is_commit and not summary.row:
                return summary.commit(data, at)
            summary.row.update(data)
            if is_commit:
                self.commit()

    def commit(self) -> None:
        """Adds the current row to the summary."""
        with self._summary.lock:
            row, self._summary.row = self._summary.row, {}
            if row:
                self._summary.commit(row, self._row_step)

    def _go_back(self, step: int | None, next_step: Callable[[], int]) -> None:
        """The run discards the steps after the restored state, so they must be accepted again."""
        self._restored = None
        self._last_steps.clear()
        self.step = next_step() if step is None else step

    def _log_late(self, data: Mapping[str, Any], step: int) -> None:
        """wandb ignores a call below the current step. Its values are kept unless they could replace one."""
        taken = {name: value for name, value in data.items() if self._last_steps.get(name, -1) >= step}
        self._write({name: value for name, value in data.items() if name not in taken}, step)
        if taken and self._is_shared:
            self.log(taken)  # In shared mode, wandb ignores the step and keeps the values.
        elif taken:
            self._run._refuse("earlier step", taken)

    def _flatten(self, data: Any, path: tuple[str, ...], flat: dict[str, Any]) -> dict[str, Any]:
        for key, value in list(data.items()):
            below = (*path, str(key))
            if type(value) not in NUMBERS and isinstance(value, Mapping) and len(below) < DEPTH_MAX:
                self._flatten(value, below, flat)
                continue
            name = ".".join(below)
            if path and name not in self._summary.paths:
                self._summary.paths[name] = below
                self._warn_if_renamed(name, "/".join(below))
            if name in flat:
                self._run._refuse("duplicate", {name: flat[name]})
            flat[name] = value
        return flat

    def _warn_if_renamed(self, name: str, former: str) -> None:
        """The name is not adopted: a flat key can have it too, and other nodes may not see it."""
        restored = self._summary.restored
        if former in restored and name not in restored:
            what = "the resumed run has '%s', but the nested key is now stored as '%s'" % (former, name)
            say_once("wandb", "log()", what + ": log the flat key '%s' to continue that curve" % former)

    def _write(self, data: Mapping[str, Any], step: int) -> dict[str, Any]:
        """Stores values of any type, and returns what the summary shows of them."""
        numbers: dict[str, Any] = {}
        shown: dict[str, Any] = {}
        attached: dict[str, Any] = {}
        for name, value in data.items():
            if type(value) in NUMBERS:
                numbers[name] = shown[name] = value
            elif isinstance(value, str):
                self._run.text("%s: %s" % (name, value))
                shown[name] = value
            elif value is None:
                shown[name] = None
            elif type(step) is CountedStep and is_media(value):
                attached[name] = value  # The aggregator moves it with the numbers, which must come first.
            elif not self._store_media(name, value, step):
                numbers[name] = value
                shown[name] = self._shown(name, value)
        if numbers and current.log is not None:
            current.log(self._run, numbers, step)
        elif numbers:
            self._run.log(numbers, step=step)
        for name, value in attached.items():
            self._store_media(name, value, step)
        return shown

    def _shown(self, name: str, value: Any) -> Any:
        if type(value).__module__ == "numpy" and getattr(value, "shape", None) == ():
            return value.item()
        if self._definitions.summary_of(name):
            return number_of(value)[0]
        is_on_host = type(value).__module__ == "torch" and getattr(value, "is_cpu", False)
        number = number_of(value)[0] if is_on_host else None
        return ON_DEVICE if number is None else number


def _whole_step(step: Any) -> int | None:
    whole = step_of(step)
    if whole is None:
        number = number_of(step)[0]
        whole = int(number) if number is not None and 0 <= number <= STEP_MAX else None
        instead = "the next step is used" if whole is None else "it is rounded down"
        say_once("wandb", "log(step=)", "%.40r is not an integer from 0 to 2^53-1, so %s" % (step, instead))
    return whole
