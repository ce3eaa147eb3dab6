"""What `run.artifact()` does before it returns: it lists the files and, by default, copies them.

lib/artifact/snapshot.ts is the same for Node, and describes the directory `.assets/snapshots`.
"""
import errno
import json
import os
import re
import shutil
import stat
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from .._base.limits import ARTIFACT_SKIPPED_MAX, ARTIFACT_TICK_MS, SNAPSHOT_INLINE_BYTES_MAX
from .._base.process import boot_id
from .._base.store import make_store
from .snapshot_copy import Entry, Source, copy_files, create_file, stamp_of

SHARD = re.compile(r"^__(\d+)_\d+\.distcp$|(?:^|_)zero_pp_rank_(\d+)_mp_rank_\d+")
"""File names of torch.distributed.checkpoint and DeepSpeed, as in lib/record/artifact.ts."""
LOOP = "is a symbolic link loop"

Found = tuple[str, str, os.stat_result]
"""A file's name in the version, its path, and its status."""
Skipped = list[tuple[str, str]]
"""Names of entries that cannot be stored, each with the reason."""


def take_snapshot(
    path: str, parent: str, instance: str, rank: int, sharded: bool | None, copy: bool,
    warn: Callable[[str], None], references: Sequence[dict[str, Any]] = (),
    on_fallback: Callable[[], None] = lambda: None,
) -> dict[str, Any]:
    """Returns the fields for the record. Raises if the files cannot make a version.

    Args:
        path: Absolute path of the file or directory.
        parent: Parent of the run directories.
        instance: ID of this process's logger.
        rank: Selects this process's files of a sharded checkpoint.
        sharded: Whether every rank contributes a part. None: the file names decide.
        copy: False lists the files only, as `policy="immutable"` asks.
        warn: Receives warnings for stderr.
        references: InventoryReference objects of lib/record/artifact.ts.
        on_fallback: Called if the files cannot be copied, and will be read in place.
    """
    store = os.path.join(parent, ".assets")
    found, sharded, skipped = _list_files(path, store, rank, sharded)
    fields = _report(path, skipped, bool(found), warn)
    if sharded:
        fields["sharded"] = True
    snapshot = "%s-%s" % (instance, os.urandom(6).hex())
    directory = os.path.join(store, "snapshots", snapshot)
    device, boot = _make_directory(store, directory), boot_id()

    def scope_of(facts: os.stat_result) -> str:
        # Inode numbers identify files across hosts only on the file system that the hosts are known to share.
        return "store" if facts.st_dev == device else "%s.%d" % (boot, facts.st_dev)

    def inventory_of(files: list[Entry]) -> dict[str, Any]:
        source = "%s-%d" % (scope_of(root), root.st_ino)
        listed = {"source": source, "isFile": stat.S_ISREG(root.st_mode), "sharded": sharded, "files": files}
        return {**listed, "references": references} if references else listed

    sources = [
        Source(file, facts, {"name": name, "size": facts.st_size, "scope": scope_of(facts),
                             "stamp": stamp_of(facts)})
        for name, file, facts in found
    ]
    try:
        root = os.stat(path)
        _wait_for_next_timestamp(found, directory, device)
        if copy:
            try:
                _write_inventory(directory, inventory_of(copy_files(sources, directory, sharded)))
                return {"snapshot": snapshot, **fields}
            except OSError as error:
                warn('cannot take a snapshot of %s: %s. Falling back to policy "immutable": do not change '
                     "or delete the files until wait() returns, or no version is created" % (path, error))
                on_fallback()
                shutil.rmtree(directory, ignore_errors=True)
                _make_directory(store, directory)
        listed = inventory_of([source.entry for source in sources])
        return {**_save_inventory(directory, snapshot, listed), **fields}
    except BaseException:
        shutil.rmtree(directory, ignore_errors=True)
        raise


def _list_files(
    path: str, store: str, rank: int, sharded: bool | None,
) -> tuple[list[Found], bool, Skipped]:
    """The files that this rank contributes, whether the artifact is sharded, and what is left out."""
    files, skipped = _walk(path, store)
    owners = [_owner_of(name) for name, _ in files]
    if sharded is None:
        sharded = any(owner is not None for owner in owners)
    found: list[Found] = []
    for (name, file), owner in zip(files, owners):
        if sharded and owner not in (None, rank):
            continue
        # The version has the name's bytes read as UTF-8, whatever the locale.
        raw = os.fsencode(name)
        name = raw.decode("utf-8", "replace")
        if name.encode() != raw:
            skipped.append((name, "has a name that is not UTF-8"))
        elif "\\" in name:
            skipped.append((name, "has a backslash in its name"))
        else:
            try:
                found.append((name, file, _reopen(file)))
            except OSError as error:
                skipped.append((name, _why_unreadable(file, error)))
    # JavaScript's order, so that both clients make the same list of the same files.
    return sorted(found, key=lambda one: one[0].encode("utf-16-be")), sharded, skipped


def _walk(path: str, store: str) -> tuple[list[tuple[str, str]], Skipped]:
    """Names and paths of the regular files. Symbolic links are followed."""
    files: list[tuple[str, str]] = []
    skipped: Skipped = []
    store_facts = None
    with suppress(OSError):
        store_facts = os.stat(store)
    left: list[tuple[str, str, tuple[os.stat_result, ...]]] = [(path, "", ())]
    while left:
        file, name, above = left.pop()
        reason = None
        try:
            facts = os.stat(file)
            if stat.S_ISREG(facts.st_mode):
                files.append((name or os.path.basename(file), file))
            elif not stat.S_ISDIR(facts.st_mode):
                reason = "is not a regular file"
            elif any(os.path.samestat(facts, other) for other in above):
                reason = LOOP
            elif store_facts is not None and os.path.samestat(facts, store_facts):
                reason = "is the artifact store"
            else:
                left.extend((os.path.join(file, entry), os.path.join(name, entry), (*above, facts))
                            for entry in os.listdir(file))
        except OSError as error:
            reason = _why_unreadable(file, error)
        if reason is not None:
            if not name:
                raise ValueError("%s %s" % (file, reason))
            skipped.append((os.fsencode(name).decode("utf-8", "replace"), reason))
    return files, skipped


def _owner_of(name: str) -> int | None:
    match = SHARD.search(os.path.basename(name))
    return None if match is None else int(match.group(1) or match.group(2))


def _reopen(file: str) -> os.stat_result:
    """Opening proves that the file is readable, and makes NFS refresh its cached attributes."""
    descriptor = os.open(file, os.O_RDONLY | os.O_NONBLOCK)
    try:
        return os.fstat(descriptor)
    finally:
        os.close(descriptor)


def _why_unreadable(file: str, error: OSError) -> str:
    if error.errno == errno.ELOOP:
        return LOOP
    if error.errno not in (errno.ENOENT, errno.ENOTDIR):
        return "cannot be read (%s)" % errno.errorcode.get(error.errno or 0, error)
    return "is a broken symbolic link" if os.path.islink(file) else "no longer exists"


def _report(path: str, skipped: Skipped, has_files: bool, warn: Callable[[str], None]) -> dict[str, Any]:
    if not skipped:
        return {}
    first = sorted(skipped)[:ARTIFACT_SKIPPED_MAX]
    text = ", ".join("%s %s" % (json.dumps(name, ensure_ascii=False), reason) for name, reason in first[:3])
    if len(skipped) > 3:
        text += ", and %d more" % (len(skipped) - 3)
    if not has_files:
        raise ValueError("%s has no file that can be stored: %s" % (path, text))
    warn("skipped entries of %s: %s" % (path, text))
    return {"skipped": {"count": len(skipped), "entries": dict(first)}}


def _make_directory(store: str, directory: str) -> int | None:
    """Returns its device, or None if it cannot be made; the first write into it then reports the cause."""
    try:
        # Whoever shares the store can finish or clean up a snapshot.
        shared = os.stat(make_store(os.path.dirname(store)))
        for each in os.path.dirname(directory), directory:
            with suppress(FileExistsError):
                os.mkdir(each, 0o700)
                if shared.st_mode & 0o022:
                    with suppress(OSError):  # Some file systems have fixed owners and modes.
                        os.chown(each, -1, shared.st_gid)
                    with suppress(OSError):
                        os.chmod(each, stat.S_ISGID | shared.st_mode & 0o777)
        return os.stat(directory).st_dev
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        return None


def _wait_for_next_timestamp(found: Sequence[Found], directory: str, device: int | None) -> None:
    """Waits until the tick of the newest file is over: a second on Lustre, otherwise a few ms at most.

    File times advance in ticks, so a write in the same tick as the previous one would not change the stamp.
    """
    if not found:
        return
    newest = max((facts for _, _, facts in found), key=lambda facts: facts.st_ctime_ns)
    tick = ARTIFACT_TICK_MS / 1000 + (1 if newest.st_ctime_ns % 10**9 == 0 else 0)
    if newest.st_dev != device:
        time.sleep(min(tick, max(0, newest.st_ctime + tick - time.time())))
        return
    deadline = time.monotonic() + tick
    while os.stat(directory).st_ctime_ns <= newest.st_ctime_ns and time.monotonic() < deadline:
        time.sleep(0.001)
        os.utime(directory)


def _write_inventory(directory: str, inventory: dict[str, Any]) -> None:
    path = os.path.join(directory, "files.json")
    create_file(path + ".tmp")
    with open(path + ".tmp", "wb") as file:
        file.write(json.dumps(inventory).encode())
    os.rename(path + ".tmp", path)


def _save_inventory(directory: str, snapshot: str, inventory: dict[str, Any]) -> dict[str, Any]:
    """If the disk is too full even for the inventory, the record carries it."""
    try:
        _write_inventory(directory, inventory)
        return {"snapshot": snapshot}
    except OSError:
        if len(json.dumps(inventory)) > SNAPSHOT_INLINE_BYTES_MAX:
            raise
        shutil.rmtree(directory, ignore_errors=True)
        return {"inventory": inventory}
