"""The only reader of status.json in this client. A port of lib/logger/status-file.ts."""

import json
import os
from typing import Any

from .._base.bounded_io import read_aside


def read_status(directory: str | None) -> dict[str, Any]:
    """Returns the status of a run, which is empty if it has no valid one.

    A subprocess reads it, because a process cannot interrupt its own read of a hung disk.

    Raises:
        RankzeroError: `TIMEOUT` if the disk does not respond, so that the status is unknown.
    """
    content = read_aside(os.path.join(directory, "status.json")) if directory else b""
    try:
        status = json.loads(content)
    except ValueError:
        return {}
    return status if isinstance(status, dict) else {}
