"""Logs and reads artifact versions for the wandb and Comet drop-ins."""

import hashlib
import os
import re
import shutil
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from .._base.digest import digest_of
from .._base.limits import ARTIFACT_NAME_CHARS_MAX, ASSET_CHUNK_BYTES, ASSET_TYPE_CHARS_MAX
from .._base.texts import as_native
from .._logger.versions import Artifact as Handle
from .._logger.versions import Assembled
from .._media.assets import path_of
from .._media.convert import files_below
from ..types import Run
from . import staging
from .limits import ARTIFACT_IMPLICIT_WAIT_S
from .shims import say_once

UNSAFE = r"[%:@/\\\x00-\x1f\x7f-\x9f]|^\s|\s$|^\.(?=\.?$)"

_newest: dict[str, "Version"] = {}
"""By name, the last version that this process logged. A lookup waits for it."""


def safe_name(name: str) -> str:
    """Percent-encodes what rankzero does not allow in a name, and `%`, so different names stay different."""
    safe = re.sub(UNSAFE, _encoded, name)
    if len(safe.encode("utf-8", "replace")) <= ARTIFACT_NAME_CHARS_MAX:
        return safe
    return "%s%%%%%s" % (safe[:50], digest_of(name))


def safe_alias(alias: str) -> str:
    """As `safe_name`. An alias must also not look like a version number."""
    return re.sub(r"^.(?:(?<=v)(?=\d+$)|(?<=\d)(?=\d*$))", _encoded, safe_name(alias))


def original(safe: str) -> str:
    """The name or alias as the script wrote it."""
    return re.sub("(?:%[0-9A-Fa-f]{2})+", _decoded, safe)


def _decoded(match: "re.Match[str]") -> str:
    return bytes.fromhex(match.group().replace("%", "")).decode("utf-8", "replace")


def _encoded(match: "re.Match[str]") -> str:
    return "".join("%%%02X" % byte for byte in match.group().encode("utf-8"))


class Contents(Assembled):
    """The files and references of one version. As a path, it is a directory of links to the files."""

    def __init__(self) -> None:
        self.files: dict[str, Any] = {}
        """A path or bytes, by its name in the version."""
        self.references: list[dict[str, Any]] = []
        self._tree: str | None = None

    def add(self, source: Any, name: str | None, copy: bool) -> None:
        """Adds bytes, a file, or the files of a directory below `name`."""
        if isinstance(source, bytes):
            self._put(name or "data", source)
        elif os.path.isdir(source):
            for path in files_below(os.fspath(source)):
                self.add(path, os.path.join(name or "", os.path.relpath(path, source)), copy)
        else:
            path = os.path.abspath(source)
            if copy:
                # Without a copy, the original is read when the artifact is logged, which reports any error.
                with suppress(OSError):
                    path = staging.copy(path)
            self._put(name or os.path.basename(source), path)

    def refer(self, uri: Any, name: Any = None, size: int | None = None) -> None:
        self.references.append({"uri": str(uri), "name": str(name) if name else None, "size": size})

    def _put(self, name: Any, source: Any) -> None:
        name = os.path.normpath(name).lstrip("/")
        staging.release(self.files.get(name))
        self.files[name] = source

    def __fspath__(self) -> str:
        """Runs within `run.artifact()`, which reports and records an error."""
        if self._tree is not None:
            return self._tree
        if not self.files and not self.references:
            raise ValueError("the artifact has no files")
        self._tree = staging.new_path()
        os.mkdir(self._tree)
        for reference in self.references:
            reference["name"] = reference["name"] and _inside(reference["name"])
        for name, source in self.files.items():
            path = os.path.join(self._tree, _inside(name))
            os.makedirs(os.path.dirname(path), exist_ok=True)
            if isinstance(source, bytes):
                with open(path, "xb") as file:
                    file.write(source)
            else:
                os.stat(source)
                os.symlink(source, path)
        return self._tree

    def release(self) -> None:
        if self._tree is not None:
            shutil.rmtree(self._tree, ignore_errors=True)
        for source in self.files.values():
            staging.release(source)
        self.files, self._tree = {}, None


def _inside(name: str) -> str:
    path = os.path.normpath(name).lstrip("/")
    if path.split("/")[0] in ("", ".", ".."):
        raise ValueError("%r is not a path inside the artifact: choose another name" % name)
    return path


class Version:
    """A version that was logged, and may not be stored yet, or one that was looked up."""

    def __init__(self, run: Run, handle: Handle | None = None, facts: Any = None) -> None:
        self.run = run
        self._handle = handle
        self._facts: dict[str, Any] | None = facts
        self._entries: dict[str, dict[str, Any]] | None = None
        self._id: str | None = facts and facts["reference"]

    def wait(self, timeout: float | None) -> str | None:
        """Returns `name:3`, "" if the version failed, or None on timeout."""
        if self._id is None and self._handle is not None:
            self._id = self._handle._wait(timeout)
        return self._id

    @property
    def is_known(self) -> bool:
        """Whether an earlier call has learned the version's number."""
        return bool(self._id)

    def is_stored(self) -> bool:
        """Waits for the result."""
        return bool(self.wait(ARTIFACT_IMPLICIT_WAIT_S))

    @property
    def facts(self) -> dict[str, Any]:
        """`Described` of lib/artifact/use.ts. Raises LookupError if the version was not stored."""
        if self._facts is None:
            if not self.is_stored():
                raise LookupError("the artifact version is not stored: `rankzero status` shows why")
            self._facts = _describe(self.run, str(self._id))
        return self._facts

    @property
    def id(self) -> str:
        return str(self.facts["reference"])

    @property
    def position(self) -> int:
        """How many versions of this name its project had before it."""
        return int(self.facts["numbers"].index(self.facts["version"]))

    @property
    def entries(self) -> dict[str, dict[str, Any]]:
        if self._entries is None:
            # A list of versions has no entries, and fetches no files from a bucket.
            facts = self.facts if "entries" in self.facts else _describe(self.run, self.id)
            self._entries = {entry["path"]: entry for entry in facts["entries"]}
        return self._entries

    def stored_path(self, entry: Mapping[str, Any]) -> str:
        return os.path.join(os.path.abspath(staging.runs_directory(self.run)), ".assets", entry["sha256"])

    def contents(self) -> Contents:
        """Its files, to log them again."""
        contents = Contents()
        for name, entry in self.entries.items():
            if "uri" in entry:
                contents.refer(entry["uri"], name)
            else:
                contents.add(self.stored_path(entry), name, copy=False)
        return contents

    def download(self, root: Any, entries: Iterable[Mapping[str, Any]]) -> None:
        """Copies files below `root`. Several ranks may do so at once."""
        for entry in entries:
            target, uri = os.path.join(root, as_native(entry["path"])), entry.get("uri")
            if uri is not None and not uri.startswith("file:"):
                why = "remote references such as %s are not downloaded: read them from their URI" % uri
                say_once("artifact", self.id, why)
            elif not has_content(target, entry):
                self._copy(self.stored_path(entry) if uri is None else path_of(uri), target, entry)

    def _copy(self, source: str, target: str, entry: Mapping[str, Any]) -> None:
        os.makedirs(os.path.dirname(target), exist_ok=True)
        draft = os.path.join(os.path.dirname(target), ".%s.tmp" % os.urandom(8).hex())
        try:
            shutil.copyfile(source, draft)
            if entry["sha256"] is not None and not has_content(draft, entry):
                raise ValueError("%s has changed since %s was logged: log it again" % (source, self.id))
            os.replace(draft, target)
        finally:
            with suppress(OSError):
                os.unlink(draft)


def has_content(path: str, entry: Mapping[str, Any]) -> bool:
    if not os.path.isfile(path) or os.path.getsize(path) != entry["size"]:
        return False
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        for chunk in iter(lambda: file.read(ASSET_CHUNK_BYTES), b""):
            digest.update(chunk)
    return bool(digest.hexdigest() == entry["sha256"])


def log(
    run: Run,
    name: str,
    kind: str,
    contents: Contents,
    aliases: Iterable[str],
    metadata: Any,
    is_partial: bool = False,
) -> Version:
    """Logs a version and deletes its staged copies. `is_partial`: every rank contributes a part."""
    name = safe_name(name)
    listed = [safe_alias(str(alias)) for alias in aliases if alias not in ("latest", "")]
    kind = str(kind or "unspecified")[:ASSET_TYPE_CHARS_MAX]
    try:
        # No step: the trackers' step counters differ between ranks, so calls are matched by their order.
        handle = run.artifact(name, contents, kind, None, listed, metadata or None, sharded=is_partial)
        version = _newest[name] = Version(run, handle)
        if contents.is_read_in_place:
            version.is_stored()
    finally:
        contents.release()
    return version


def find(run: Run, project: str | None, name: str, which: Any) -> Version:
    """`which` is an alias, or a position among the project's versions. Raises LookupError."""
    name = safe_name(name)
    if name in _newest:
        _newest[name].is_stored()
    full = name if project is None else "%s/%s" % (project, name)
    if isinstance(which, str):
        return Version(run, facts=_describe(run, "%s:%s" % (full, safe_alias(which))))
    try:
        numbers = _describe(run, full)["numbers"]
    except LookupError:
        # None of the run's own versions may be left, while the project has others.
        numbers = _describe(run, full, as_run=False)["numbers"]
    if not 0 <= which < len(numbers):
        raise LookupError("%s has only %d versions: see `rankzero artifacts list`" % (name, len(numbers)))
    return Version(run, facts=_describe(run, "%s:%d" % (full, numbers[which])))


def logged_by(run: Run, run_dir: str) -> list[Version]:
    """The versions of the run in `run_dir`, for the caller's `run`. Raises RankzeroError."""
    from .._reader.frames import ask_json  # Lazy, for a fast start-up.

    return [Version(run, facts=facts) for facts in ask_json(["--what", "versions", "--", run_dir])]


def split(reference: str) -> tuple[list[str], str]:
    """The path segments and the alias of `team/project/name:alias`."""
    path, _, which = reference.partition(":")
    return path.split("/"), which or "latest"


def _describe(run: Run, reference: str, as_run: bool = True) -> dict[str, Any]:
    """Raises LookupError if there is no such version, and RankzeroError if there may be one."""
    from .._logger.look_up import look_up  # Lazy, for a fast start-up.

    return dict(look_up(run, staging.runs_directory(run), "version", reference, as_run))
