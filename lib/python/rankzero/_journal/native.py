"""Loads the C writer (native/python/writer.c), and gives the base classes that hold what it shares with us.

Where it cannot be used, the base classes are plain ones and log() is pure Python. That is never an error and
prints nothing: `rankzero doctor` shows WHY_PURE.
"""
import os
import sys
from collections.abc import Callable
from importlib.machinery import ExtensionFileLoader, ModuleSpec
from typing import TYPE_CHECKING, Any
from zlib import crc32

from .._base.version import __version__

INTERFACE = 4
"""As in writer.c. It tells a stale binary in a checkout, where the version stays the same."""
BINARY = os.path.join("native", "build", "writer.abi3.so")
OBJECT_HEADER_BYTES = 16
"""As native/python/abi.h assumes. Free-threaded and 32-bit builds have another size."""


def _find() -> str:
    """In the checkout or npm package around this client, else in the command that pip installed."""
    above = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
    roots = [os.path.join(each, "rankzero_command") for each in (above, *sys.path) if isinstance(each, str)]
    if above.endswith("/lib/python"):
        roots.insert(0, os.path.dirname(os.path.dirname(above)))
    for root in roots:
        if os.path.exists(os.path.join(root, BINARY)):
            return os.path.join(root, BINARY)
    raise ImportError("%s is not installed with the client in %s" % (BINARY, above))


def _check(path: str) -> None:
    """Loading a truncated library kills the process with SIGBUS, so the build's stamp is compared first."""
    with open(path, "rb") as binary, open(path + ".stamp", "rb") as stamp:
        version, _, checksum = stamp.read().partition(b" ")
        if checksum.strip() != b"%d" % crc32(binary.read()):
            raise ImportError("%s is corrupt: its checksum does not match the recorded one" % path)
    if version != __version__.encode():
        raise ImportError("%s was built for rankzero %s" % (path, version.decode()))


def _load() -> Any:
    if os.environ.get("RANKZERO_NATIVE") == "0":
        raise ImportError("RANKZERO_NATIVE is 0")
    is_usual = sys.implementation.name == "cpython" and object.__basicsize__ == OBJECT_HEADER_BYTES
    if not is_usual or sys.byteorder != "little":
        raise ImportError("the C writer needs a 64-bit, little-endian CPython with a GIL")
    path = _find()
    _check(path)
    loader = ExtensionFileLoader("rankzero._writer", path)
    module = loader.create_module(ModuleSpec(loader.name, loader, origin=path))
    if module.INTERFACE != INTERFACE:
        raise ImportError("%s was built from different sources than this client" % path)
    return module


try:
    writer, WHY_PURE = _load(), ""
except Exception as error:
    writer, WHY_PURE = None, str(error)

if TYPE_CHECKING or writer is None:
    class SpanState:
        """See steps.Span."""

        __slots__ = ("first", "last")
        first: int
        last: int

    class JournalState:
        """See placed.Placed."""

        _seed: int
        _cursor: tuple[int, int, int, int, int]

    class RunState:
        """The C writer takes no lock. While either flag is set, it hands calls to Python, which takes it."""

        _journal: Any
        _known: dict[tuple[str, ...], Any]
        """The shapes that the fast paths of log() may write."""
        _nested: list[Callable[[], None]]
        """Calls that arrived during another call, and that it has yet to write."""
        _step: int
        """The step of the last log(), or of a resume() since then. -1 before the first."""
        _named_step: int
        """The last step that the script has passed, or -1."""
        _marked_step: int
        """The step of the last marked call (_logger/marks.py), or -1."""
        _is_marking: bool
        """Other ranks or children may log to the run, so calls of log() without a step are marked."""
        _is_alone: bool
        """It is the only rank, and no child. Only its metrics are marked, and in no particular order."""
        _busy: bool
        """A call is being written. Shapes, layouts and the ring may change only while it is set."""
        _exclusive: bool
        """The holder of the lock calls log(), and no other thread's call may come in between."""
else:
    SpanState, JournalState, RunState = writer.SpanState, writer.JournalState, writer.RunState
