"""What only the trainer knows of what made it: its Python, its script, what it imports and from where.

In: the process. Out: a part of its first record, and later imports. Invariants: nothing is started, and no
file on a disk is read. The agent of the node finds out the rest, once for all its ranks
(lib/agent/provenance/provenance.ts).
"""
import os
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any

from .._base.process import HAS_PROC, proc_start
from .._base.texts import as_utf8

OFF = ("0", "false", "no", "off")
PLACES_MAX = 64
"""Of a search path: far more than any program has."""
SOURCES_MAX = 200
"""In one record."""
PREFIXES = (
    "CUDA_", "CUBLAS_", "CUDNN_", "NCCL_", "RCCL_", "GLOO_", "TORCH_", "PYTORCH_", "TORCHDYNAMO_",
    "TORCHINDUCTOR_", "OMP_", "MKL_", "XLA_", "JAX_", "PYTHONHASHSEED",
)
"""Of the recorded environment variables. lib/logger/capture/variables.ts explains these rules."""
PLACEMENT = ("_VISIBLE_DEVICES", "_CACHE_DIR")
VARIABLES_MAX = 100
VALUE_CHARS_MAX = 1000
OURS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
NOT_SOURCES = (os.path.dirname(getattr(os, "__file__", OURS)) + os.sep, OURS + os.sep)


def _start_times() -> tuple[int, int]:
    """The earliest and the latest time (ms) at which Python may have started.

    A process keeps its start time across `exec`, so that may be the time of a shell that has since checked
    out another commit. The wheel's .pth file and the sitecustomize of `rankzero run` note the exact time.
    """
    exact = getattr(sys, "_rankzero_started", None)
    if exact is not None:
        return int(exact * 1000), int(exact * 1000)
    earliest = latest = time.time()
    with suppress(AttributeError, OSError, ValueError):
        ticks = HAS_PROC and proc_start(os.getpid())
        earliest -= ticks and time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")
    return int(min(earliest, latest) * 1000), int(latest * 1000)


STARTED_AT, LOADED_AT = _start_times()
"""A forked child keeps it, since it runs the code that its parent has loaded."""


def is_off(env: Mapping[str, str]) -> bool:
    return env.get("RANKZERO_PROVENANCE", "").strip().lower() in OFF


def variables_of(env: Mapping[str, str]) -> dict[str, str]:
    names = sorted(name for name in env if name.startswith(PREFIXES) and not name.endswith(PLACEMENT))
    return {
        as_utf8(name): "…" if len(env[name]) > VALUE_CHARS_MAX else as_utf8(env[name])
        for name in names[:VARIABLES_MAX]
    }


def runtime(env: Mapping[str, str]) -> dict[str, Any]:
    """Nothing where RANKZERO_PROVENANCE says so."""
    if is_off(env):
        return {}
    path = [as_utf8(place) for place in sys.path if isinstance(place, str)]
    found: dict[str, Any] = {"python": "%d.%d.%d" % sys.version_info[:3], "path": path[:PLACES_MAX]}
    found["variables"] = variables_of(os.environ.copy())
    with suppress(OSError):  # It was removed, and the program goes on without.
        found["directory"] = as_utf8(os.getcwd())
    script = source_of("__main__", sys.modules.get("__main__"))
    found.update({"since": STARTED_AT, "sources": Imports().take()}, **({"script": script} if script else {}))
    # A notebook runs what is checked out now, however long ago its kernel started.
    is_interactive = script is None and ("ipykernel" in sys.modules or hasattr(sys, "ps1"))
    found["loadedAt"] = int(time.time() * 1000) if is_interactive else LOADED_AT
    spec = getattr(sys.modules.get("__main__"), "__spec__", None)
    if script and spec is not None:
        found["depth"] = str(getattr(spec, "name", "")).count(".")
    return {"runtime": found}


class Imports:
    """The source files of this process, each reported once."""

    def __init__(self, known: Any = ()) -> None:
        self._known: set[str] = set(known)
        self._modules = 0

    def take(self) -> list[str]:
        """Those that are new, up to SOURCES_MAX."""
        if len(sys.modules) == self._modules:
            return []
        modules = tuple(sys.modules.copy())
        fresh = sorted(path for path in _sources_of(modules) - self._known if path)
        self._known.update(fresh[:SOURCES_MAX])
        if len(fresh) <= SOURCES_MAX:
            self._modules = len(modules)
        return fresh[:SOURCES_MAX]


@lru_cache(maxsize=1)
def _sources_of(modules: tuple[str, ...]) -> set[str | None]:
    """A search starts many runs with the same thousands of modules."""
    return {source_of(name, sys.modules.get(name)) for name in modules}


def source_of(name: Any, module: Any) -> str | None:
    """None for the standard library and for installed packages and commands."""
    try:
        # Plain attribute access would load a lazy module.
        fields = object.__getattribute__(module, "__dict__")
        path = fields.get("__file__")
        if not isinstance(path, str) or "-packages/" in path or path.startswith(NOT_SOURCES):
            return None
        is_source = name == "__main__" or (path.endswith(".py") and fields.get("__spec__") is not None)
        if not is_source or name == "sitecustomize" or path.startswith("<"):
            return None
        path = os.path.abspath(path)
        return None if os.path.dirname(path) == os.path.dirname(sys.executable) else as_utf8(path)
    except Exception:
        return None
