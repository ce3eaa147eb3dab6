"""The other ranks: store their values of `self.log()` where rank 0 has stored its own."""

import threading
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from typing import Any

from ..._logger.companion import companion_in
from ..._logger.lightning_merging import log_reduced
from ..._logger.lightning_results import Reduction
from ..limits import LIGHTNING_END_WAIT_S, LIGHTNING_MESSAGES_KEPT
from .channel import Channel, Message

Values = Mapping[str, tuple[float, Reduction]]


class _Waiting:
    """Calls by their key, until the other side has made the same one."""

    def __init__(self) -> None:
        self._calls: dict[str, deque[Any]] = defaultdict(deque)

    def add(self, key: str, call: Any) -> None:
        self._calls[key].append(call)
        # With unequal shards, some evaluation steps have no counterpart.
        if len(self._calls) > LIGHTNING_MESSAGES_KEPT:
            del self._calls[next(iter(self._calls))]

    def take(self, key: str) -> Any:
        calls = self._calls.get(key)
        if calls is not None and len(calls) == 1:
            del self._calls[key]
        return calls.popleft() if calls else None


class Follower:
    """A thread reads rank 0's messages, so that no value waits for this rank's next call.

    Args:
        channel: The channel from rank 0.
        place: The rank, the world size and the local rank.
        report: Called with an exception of the thread.
    """

    def __init__(
        self, channel: Channel, place: tuple[int, int, int], report: Callable[[Exception], None]
    ) -> None:
        self._channel, self._place, self._report = channel, place, report
        self._own, self._theirs = _Waiting(), _Waiting()
        self._lock = threading.Lock()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._listen, name="rankzero-lightning", daemon=True)
        self._thread.start()

    def begin_call(self) -> None:
        """The loggers do nothing on this rank."""

    def end_call(self, key: str, read: Callable[[], Values]) -> None:
        values = read()
        with self._lock:
            rows = self._theirs.take(key)
            if rows is None:
                self._own.add(key, values)
            else:
                self._log(rows, values)

    def finish(self, has_failed: bool) -> None:
        """Rank 0 needs no other rank to reach its end, so this wait cannot become a deadlock."""
        self._thread.join(2 * self._channel.poll_s if has_failed else LIGHTNING_END_WAIT_S)
        self._stop.set()
        if self._thread.is_alive() and not has_failed:
            raise TimeoutError("rank 0 has not finished within %d s of this rank" % LIGHTNING_END_WAIT_S)

    def _listen(self) -> None:
        try:
            while not self._stop.wait(self._channel.poll_s):
                for message in self._channel.receive():
                    if "isLast" in message:
                        return self._channel.leave()
                    with self._lock:
                        self._take(message)
        except Exception as error:
            self._report(error)

    def _take(self, message: Message) -> None:
        if "key" not in message:
            companion_in(message["run"], *self._place)
            return
        values = self._own.take(message["key"])
        if values is None:
            self._theirs.add(message["key"], message["rows"])
        else:
            self._log(message["rows"], values)

    def _log(self, rows: list[Message], values: Values) -> None:
        for row in rows:
            names = row["names"] or {source: row["prefix"] + source for source in values}
            own = {name: values[source] for source, name in names.items() if source in values}
            run = companion_in(row["run"], *self._place) if own else None
            if run is None:
                continue
            if row["label"] is not None:
                _declare_label(run, list(own), row["label"])
            reductions = {name: reduction for name, (_, reduction) in own.items()}
            log_reduced(run, {name: value for name, (value, _) in own.items()}, row["step"], reductions)


def _declare_label(run: Any, names: list[str], label: dict[str, Any]) -> None:
    """Comet keeps every value of a step, which the aggregator merges only for processes with labels."""
    from ..comet.records import records_of  # Lazy, since the other trackers do not need it.

    records = records_of(run)
    if records is not None:
        records.declare_epoch(label.get("epoch"))
        records.declare(names, label)
