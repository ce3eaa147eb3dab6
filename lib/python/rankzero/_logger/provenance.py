"""What only the trainer knows of what made it: its Python, its directory, where it imports from.

In: the process. Out: a part of its first record. Invariants: it costs some microseconds: no file is read
and nothing is started. The agent of the node finds out the rest, once for all its ranks
(lib/agent/provenance/provenance.ts).
"""
import os
import sys
from contextlib import suppress
from typing import Any, Dict, Mapping

from .._base.texts import as_utf8

OFF = ("0", "false", "no", "off")
PLACES_MAX = 64
"""Of a search path: far more than any program has."""


def runtime(env: Mapping[str, str]) -> Dict[str, Any]:
    """Nothing where RANKZERO_PROVENANCE says so."""
    if env.get("RANKZERO_PROVENANCE", "").strip().lower() in OFF:
        return {}
    path = [as_utf8(place) for place in sys.path if isinstance(place, str)]
    found: Dict[str, Any] = {"python": "%d.%d.%d" % sys.version_info[:3], "path": path[:PLACES_MAX]}
    with suppress(OSError):  # It was removed, and the program goes on without.
        found["directory"] = as_utf8(os.getcwd())
    return {"runtime": found}
