"""Messages from rank 0 to the other ranks, through the store of `torch.distributed`.

Unlike a collective, it blocks nobody if a rank makes other calls, or has no hook.
"""

import json
import os
import time
from collections.abc import Iterator
from typing import Any

from ..limits import LIGHTNING_MESSAGES_KEPT, LIGHTNING_POLL_S, LIGHTNING_POLLS_PER_S

Message = dict[str, Any]


class Channel:
    """That of one `fit()`, `validate()` or `test()`.

    Args:
        store: The store that all ranks share.
        number: How many such calls the process has made before.
        world_size: The number of ranks.
    """

    def __init__(self, store: Any, number: int, world_size: int) -> None:
        self.poll_s = max(LIGHTNING_POLL_S, world_size / LIGHTNING_POLLS_PER_S)
        self._store, self._readers = store, world_size - 1
        # torchrun keeps its store across restarts.
        self._prefix = "rankzero/%s/%d/" % (os.environ.get("TORCHELASTIC_RESTART_COUNT", ""), number)
        self._count = 0

    def send(self, message: Message) -> None:
        self._store.set(self._prefix + str(self._count), json.dumps(message))
        self._count += 1
        if self._count > LIGHTNING_MESSAGES_KEPT:
            self._store.delete_key(self._prefix + str(self._count - LIGHTNING_MESSAGES_KEPT - 1))

    def receive(self) -> Iterator[Message]:
        """The messages that have arrived since the last call."""
        while self._store.check([self._prefix + str(self._count)]):
            message = json.loads(self._store.get(self._prefix + str(self._count)))
            self._count += 1
            yield message

    def leave(self) -> None:
        """Tells rank 0 that this rank has read everything."""
        self._store.add(self._prefix + "left", 1)

    def wait_for_readers(self) -> None:
        """The store may end with rank 0's process."""
        deadline = time.monotonic() + 10 * self.poll_s
        while self._store.add(self._prefix + "left", 0) < self._readers and time.monotonic() < deadline:
            time.sleep(self.poll_s / 10)
