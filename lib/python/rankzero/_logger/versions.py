"""The record of `run.artifact()`, and the handle that the call returns.

In: a path, bytes, or a reference. Out: the body of a record. Bytes are stored at once; files get a snapshot
(snapshot.py), which the agent of the node stores later.
"""
import os
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from time import monotonic, sleep
from typing import Any

from .._base.limits import ANSWER_POLL_MS, ARTIFACT_ERROR_CHARS_MAX, ARTIFACT_NAME_CHARS_MAX
from .._base.messages import say_line
from .._base.texts import as_native, as_utf8
from .._base.values import step_of
from .._media.assets import described, keep, path_of, referred

# Compiled on first use, to keep `import rankzero` fast.
URI = r"[a-zA-Z][a-zA-Z0-9+.-]*:/"
ODD = r"[:@\\\x00-\x1f\x7f-\x9f]"


class Artifact:
    """A handle to an artifact version that is being stored. `Run.artifact` returns it.

    Attributes:
        name: The name of the artifact.
        step: The step that was passed, or None.
    """

    def __init__(self, answer: Callable[[], Any], name: str, step: int | None) -> None:
        self.name = name
        self.step = step
        self._answer = answer

    def wait(self, timeout: float | None = None) -> str | None:
        """Blocks until the version is stored. `rankzero status` shows what is still missing.

        Args:
            timeout: Seconds to wait; by default, as long as the version makes progress.

        Returns:
            The version as `name:3`, or None on timeout or failure. A bucket that has not assigned a
            number within 10 s gives `name@sha256:…`, which `use()` accepts too.
        """
        return self._wait(timeout) or None

    def _wait(self, timeout: float | None) -> str | None:
        """Returns "" if there is no version, and None on timeout."""
        until = None if timeout is None else monotonic() + timeout
        while True:
            answer = self._answer()
            if answer is not None:
                warning = answer.pop("warning", None)
                if warning:
                    say_line(None, "artifact %s: %s" % (self.name, warning))
                return answer["version"] or ""
            if until is not None and monotonic() >= until:
                return None
            sleep(ANSWER_POLL_MS / 1000)

    def __repr__(self) -> str:
        return "<rankzero artifact %s%s>" % (self.name, "" if self.step is None else ", step %d" % self.step)


NONE = Artifact(lambda: {"version": None}, "", None)
"""Of a call that says nothing."""


class Assembled:
    """Base of a path-like source that a drop-in assembles from several files and references."""

    references: Sequence[dict[str, Any]] = ()
    is_read_in_place = False
    api: str | None = None
    """The tracker whose backend must get the version."""

    def on_fallback(self) -> None:
        self.is_read_in_place = True


def why_no_name(name: Any) -> str | None:
    """As lib/artifact/core-names.ts has it: versions are written `name:3`, and laid out in folders."""
    if not isinstance(name, str) or not 0 < len(name) <= ARTIFACT_NAME_CHARS_MAX:
        return "its name must have 1 to %d characters" % ARTIFACT_NAME_CHARS_MAX
    parts = name.split("/")
    if re.search(ODD, name) or any(part in ("", ".", "..") or part != part.strip() for part in parts):
        return ("invalid name %r: it must not contain a colon, @, a backslash or a control character, "
                "and no path segment may be empty, . or .." % name)
    return None


def artifact_body(
    directory: str, name: Any, source: Any, kind: Any, step: Any, aliases: Iterable[str], metadata: Any,
    sharded: bool | None, policy: Any,
) -> dict[str, Any]:
    """`directory`: parent of the run directories, whose store takes bytes."""
    why = why_no_name(name)
    if why is not None:
        raise ValueError(why)
    if policy not in (None, "mutable", "immutable"):
        raise ValueError('%s: its policy must be "mutable" or "immutable"' % name)
    body = described(name, kind, step, metadata)
    listed = [aliases] if isinstance(aliases, str) else list(aliases or ())
    if not all(isinstance(alias, str) and alias != "" for alias in listed):
        raise ValueError("%s: its aliases must be a list of str" % name)
    if listed:
        body["aliases"] = listed
    if sharded is not None:
        body["sharded"] = bool(sharded)
    if isinstance(source, (str, os.PathLike)) and os.fsdecode(source).startswith("~"):
        source = os.path.expanduser(source)
    return {**body, **_placed(directory, name, source)}


def failed_body(name: Any, step: Any, error: str) -> dict[str, Any] | None:
    """The record of a call that failed, for `audit`. None: the call has no name to report."""
    if not isinstance(name, str) or name == "":
        return None
    number = None if step is None else step_of(step)
    error = as_utf8(error[:ARTIFACT_ERROR_CHARS_MAX])
    return {"failed": {"name": name[:ARTIFACT_NAME_CHARS_MAX], "step": number, "error": error}}


def use_body(look_up: Callable[[str], Any], reference: Any) -> tuple[dict[str, Any], str | None]:
    """Which version that is now, and where its files are; of a URI, where this machine has them."""
    if not isinstance(reference, str):
        raise ValueError("the reference must be a str, such as digits:latest or s3://bucket/key")
    if re.match(URI, reference):
        path = path_of(reference) if reference.startswith("file:") else None
        return {"use": reference}, path
    found = look_up(reference)
    body = {"use": reference, "version": found["version"], "digest": found["digest"]}
    return body, found["path"] and as_native(found["path"])


def _placed(directory: str, name: str, source: Any) -> dict[str, Any]:
    if isinstance(source, (bytes, bytearray, memoryview)):
        return {"content": keep(directory, bytes(source))}
    if isinstance(source, (str, os.PathLike)):
        path = os.path.abspath(os.fsdecode(source))
        if not os.path.exists(path):
            raise ValueError("%s: %s does not exist" % (name, path))
        return {"path": path}
    if isinstance(source, Mapping) and isinstance(source.get("uri"), str):
        uri = source["uri"]
        return {"uri": uri, **referred(uri, source.get("size"), source.get("sha256"), hashes=False)}
    raise ValueError("%s: the source must be a path, bytes or {'uri': …}" % name)
