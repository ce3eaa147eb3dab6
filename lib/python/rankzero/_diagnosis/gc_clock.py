"""Measures the time in Python's garbage collector without running Python code in it.

Python runs signal handlers in any Python function, and ignores exceptions from a `gc.callbacks` entry. A
callback written in Python would therefore swallow the KeyboardInterrupt or SystemExit of a signal that
arrives during a collection. Dynamo would also try to compile it. So the callbacks are made of built-ins.
"""

import gc
from collections import deque
from collections.abc import Iterator
from functools import partial
from itertools import accumulate, repeat
from operator import itemgetter, sub
from time import perf_counter
from typing import Any


def _callback(phase: str, values: Iterator[float], latest: deque[float]) -> Any:
    """A `callback(phase, info)` that stores the next value in `latest` whenever this phase occurs."""
    # setattr(target, phase, info) calls next(target, info). For the other phase, it sets a plain attribute.
    target = type("GcPhase", (map,), {phase: property(None, next)})
    return partial(setattr, target(latest.append, values))


class GcClock:
    def __init__(self) -> None:
        self.seconds: deque[float] = deque([0.0], maxlen=1)
        """Its only item is the total of all finished collections."""
        started: deque[float] = deque([perf_counter()], maxlen=1)
        now = iter(perf_counter, None)
        durations = map(sub, now, map(itemgetter(0), repeat(started)))
        self._callbacks = [
            _callback("start", now, started),
            _callback("stop", accumulate(durations), self.seconds),
        ]
        gc.callbacks.extend(self._callbacks)

    def close(self) -> None:
        gc.callbacks[:] = [each for each in gc.callbacks if each not in self._callbacks]
