"""Contents of assets, each stored once under the digest of its bytes; see lib/artifact for how they travel.

In: a path, bytes, or a reference. Out: the body of an asset record. Invariants: what has its final name is
whole, and the agent makes it durable before it passes the record on; a file that changes while it is read is
an error, and so is whatever else is wrong: errors are exceptions here, and told by the caller.
"""
import os
import re
import stat
from contextlib import suppress
from typing import Any, Callable, Dict, Mapping, Optional, Tuple

from .._base.format import json_bytes
from .._base.limits import (
    ASSET_BYTES_MAX, ASSET_CHUNK_BYTES, ASSET_TYPE_CHARS_MAX, ASSET_URI_CHARS_MAX, NAME_CODEPOINTS_MAX,
    RECORD_BYTES_MAX, TAGS_MAX,
)
from .._base.store import content_mode, make_store, set_content_mode
from .._base.texts import as_utf8
from .._base.values import plain, step_of

Content = Dict[str, Any]
"""`size` in bytes and `sha256` in hex; None: not known."""

HEX = frozenset("0123456789abcdef")


class FileChangedError(ValueError):
    """The copy may mix two versions of the file, so it is discarded."""


def asset_body(
    directory: str, source: Any, name: Optional[str], kind: str, step: Any,
    metadata: Optional[Mapping[str, Any]],
) -> Dict[str, Any]:
    """Stores the bytes, if it has any. `directory`: parent of the run directories."""
    if isinstance(source, (bytes, bytearray, memoryview)):
        return {**described(name or "data", kind, step, metadata), **keep(directory, bytes(source), False)}
    if isinstance(source, (str, os.PathLike)):
        path = os.path.expanduser(os.fsdecode(source))
        about = described(name or as_utf8(os.path.basename(path)), kind, step, metadata)
        return {**about, **keep(directory, path, False)}
    if isinstance(source, Mapping) and isinstance(source.get("uri"), str):
        uri = source["uri"]
        last = os.path.basename(uri.split("?")[0].split("#")[0])
        about = described(name or last, kind, step, metadata)
        return {**about, **referred(uri, source.get("size"), source.get("sha256")), "uri": uri}
    raise ValueError("the source must be a path, bytes or {'uri': …}")


def described(name: str, kind: str, step: Any, metadata: Any) -> Dict[str, Any]:
    if not isinstance(name, str) or not 0 < len(name) <= NAME_CODEPOINTS_MAX:
        raise ValueError("its name must have 1 to %d characters" % NAME_CODEPOINTS_MAX)
    if not isinstance(kind, str) or not 0 < len(kind) <= ASSET_TYPE_CHARS_MAX:
        raise ValueError("%s: its type must have 1 to %d characters" % (name, ASSET_TYPE_CHARS_MAX))
    number = None if step is None else step_of(step)
    if step is not None and number is None:
        raise ValueError("%s: its step must be an integer from 0 to 2^53-1" % name)
    body: Dict[str, Any] = {"name": name, "type": kind, "step": number}
    if metadata is not None:
        copy = plain(metadata)
        if not isinstance(copy, dict) or len(json_bytes(copy)) > RECORD_BYTES_MAX // 2:
            raise ValueError("%s: its metadata must be a dict of less than %d bytes"
                             % (name, RECORD_BYTES_MAX // 2))
        body["metadata"] = copy
    return body


def referred(uri: str, size: Any, sha256: Any, hashes: bool = True) -> Content:
    """`hashes`: a local file is read now; else it only has to be there."""
    if not 0 < len(uri) <= ASSET_URI_CHARS_MAX:
        raise ValueError("a URI must have 1 to %d characters" % ASSET_URI_CHARS_MAX)
    if size is None and sha256 is None and uri.startswith("file:"):
        if hashes:
            return _hashed(path_of(uri), lambda _: None)
        os.stat(path_of(uri))
    if size is not None and step_of(size) is None:
        raise ValueError("%s: its size must be a non-negative integer (bytes)" % uri)
    if sha256 is not None and (not isinstance(sha256, str) or len(sha256) != 64 or set(sha256) - HEX):
        raise ValueError("%s: its sha256 must be 64 hex digits" % uri)
    return {"size": size, "sha256": sha256}


def path_of(uri: str) -> str:
    """Of a `file:` URI."""
    rest = uri[len("file:"):]
    path = "/" + rest[2:].partition("/")[2] if rest.startswith("//") else rest
    parts = re.split("%([0-9a-fA-F]{2})", path)
    return os.fsdecode(b"".join(
        bytes.fromhex(part) if i % 2 else os.fsencode(part) for i, part in enumerate(parts)
    ))


def is_facts(facts: Any) -> bool:
    """What `facts` records hold, of a copy as JSON has it."""
    tags = facts.get("tags", [])
    return (
        isinstance(facts.get("name", ""), str) and len(tags) <= TAGS_MAX
        and all(isinstance(tag, str) and tag != "" for tag in tags)
    )


def keep(directory: str, source: Any, is_durable: bool = True) -> Content:
    """Stores the bytes of a file (its path), or these. Takes as long as a copy does."""
    store = make_store(directory)
    unfinished = "%s/.%d-%s" % (store, os.getpid(), os.urandom(8).hex())
    out = os.open(unfinished, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, content_mode(store))
    try:
        content = _hashed(source, lambda data: _write_all(out, data))
        final = "%s/%s" % (store, content["sha256"])
        # Only durable bytes may replace a file, since earlier records may refer to it.
        if (is_durable or not _link(unfinished, final)) and not _renew(final, content):
            set_content_mode(out, final)
            os.fsync(out)
            os.rename(unfinished, final)
            _sync_directory(store)
        return content
    finally:
        with suppress(OSError):
            os.unlink(unfinished)
        os.close(out)


def _link(path: str, name: str) -> bool:
    """False if the name is taken, or the file system has no hard links."""
    try:
        os.link(path, name)
    except OSError:
        return False
    return True


def _renew(path: str, content: Content) -> bool:
    """Whether the bytes are there intact, and stay: `artifacts gc` removes nothing that has a new time.

    Another user's file cannot be given a new time, so the caller replaces it, as it does a damaged one.
    """
    try:
        os.utime(path)
        return _hashed(path, lambda _: None) == content
    except (OSError, ValueError):
        return False


def _hashed(source: Any, take: Callable[[bytes], None]) -> Content:
    import hashlib  # Trainers start without OpenSSL.

    digest = hashlib.sha256()
    if isinstance(source, bytes):
        _tell_too_large("the data", len(source))
        take(source)
        digest.update(source)
        return {"size": len(source), "sha256": digest.hexdigest()}
    file = os.open(source, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        before = os.fstat(file)
        if not stat.S_ISREG(before.st_mode):
            raise ValueError("%s is not a regular file" % source)
        _tell_too_large(source, before.st_size)
        size = 0
        while True:
            data = os.read(file, min(ASSET_CHUNK_BYTES, before.st_size + 1))
            if not data:
                break
            size += len(data)
            _tell_too_large(source, size)
            digest.update(data)
            take(data)
        after = os.fstat(file)
        # Not the time of change: a file that is replaced by rename has a new one, and is whole all the same.
        if _version(before) != _version(after) or size != after.st_size:
            why = "%s changed while it was being read: log it after it is fully written"
            raise FileChangedError(why % source)
        return {"size": size, "sha256": digest.hexdigest()}
    finally:
        os.close(file)


def _version(facts: os.stat_result) -> Tuple[int, int]:
    return facts.st_mtime_ns, facts.st_size


def _tell_too_large(what: str, size: int) -> None:
    if size > ASSET_BYTES_MAX:
        raise ValueError("%s is %d bytes, over the limit of %d: log a reference to it instead"
                         % (what, size, ASSET_BYTES_MAX))


def _write_all(file: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(file, rest):]


def _sync_directory(path: str) -> None:
    directory = os.open(path, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
