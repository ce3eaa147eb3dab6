"""The run of `mode="disabled"`. It stores nothing, but a script can read back what it has put there."""

import itertools
import os
from collections.abc import Callable, Mapping
from typing import Any

from .._base.interrupts import is_foreign
from .._base.values import is_name, items_of, number_of
from ..types import SilentRun
from .summary import BESTS, Bests, Summary

_numbers = itertools.count(1)


class _Summary(Summary):
    def __init__(self, logged: Mapping[str, Any], bests: Bests) -> None:
        assigned: dict[str, Any] = {}
        super().__init__(bests=bests, assigned=assigned, assign=assigned.__setitem__)
        self._logged = logged

    def _last(self) -> dict[str, Any]:
        numbers = {name: number_of(value)[0] for name, value in dict(self._logged).items()}
        return {**{name: float(one) for name, one in numbers.items() if one is not None}, **self._assigned}


class DisabledRun(SilentRun):
    def __init__(
        self,
        rank: int,
        world_size: int,
        local_rank: int,
        node: str,
        on_end: Callable[[], None] | None = None,
        job: str = "",
    ) -> None:
        """`job` is the rendezvous ID, so that all ranks agree on paths that contain `id`."""
        super().__init__(rank, world_size, local_rank, node, on_end)
        self._id = "disabled-%s-%d" % (job[:12] or os.urandom(6).hex(), next(_numbers))
        self._temporary: str | None = None
        self._logged: dict[str, Any] = {}
        self._bests = Bests()
        self._summary = _Summary(self._logged, self._bests)

    @property
    def id(self) -> str:
        return self._id

    @property
    def dir(self) -> str:
        if self._temporary is None:
            import tempfile

            self._temporary = tempfile.mkdtemp(prefix="rankzero-disabled-")
        return self._temporary

    @property
    def summary(self) -> Summary:
        return self._summary

    def log(self, /, values: Any = None, *_: Any, **__: Any) -> None:
        try:
            for name, value in items_of(values) or ():
                if is_name(name):
                    self._keep(name, value)
        except Exception as error:
            if is_foreign(error):
                raise

    def _keep(self, name: str, value: Any) -> None:
        tracked = self._bests.among([name])
        is_on_device = not getattr(value, "is_cpu", True) or hasattr(value, "copy_to_host_async")
        if is_on_device and tracked is None:
            # Reading it now would make training wait for the device.
            self._logged[name] = value.detach() if hasattr(value, "detach") else value
            return
        number = number_of(value)[0]
        if number is not None:
            self._logged[name] = number
            self._bests.take(tracked or (), [number], 0)

    def define(self, /, metric: Any = None, reduce: Any = None, best: Any = None, *_: Any, **__: Any) -> None:
        if is_name(metric) and best in BESTS:
            self._bests.define(metric, best)
