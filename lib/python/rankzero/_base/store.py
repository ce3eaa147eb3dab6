"""The directory `.assets` and its permissions. lib/artifact/store/sharing.ts explains the rules."""
import os
import stat
from contextlib import suppress

from .process import ForeignDirectory, own_directory


def make_store(directory: str) -> str:
    """Returns the store of a runs directory, creating it if needed. Raises OSError if it must not be used."""
    store = os.path.join(directory, ".assets")
    try:
        found = os.lstat(store)
        if found.st_mode == stat.S_IFDIR | 0o700 and found.st_uid == os.getuid():
            return store
    except OSError:
        os.makedirs(directory, exist_ok=True)
        _create(store, os.stat(directory))
    try:
        own_directory(store)
    except ForeignDirectory:
        runs, found = os.stat(directory), os.stat(store)
        is_own = found.st_uid == os.lstat(store).st_uid == os.getuid()
        is_too_open = found.st_mode & stat.S_IWOTH and (_is_public(runs) or not runs.st_mode & stat.S_IWOTH)
        if is_too_open or (_is_public(runs) and not is_own):
            raise
        if not _writers(found.st_mode) or not os.access(store, os.R_OK | os.X_OK):
            both = directory + "/.{assets,artifacts,meet}"
            raise ForeignDirectory(
                f"{store} belongs to user {found.st_uid} and is not shared with user {os.getuid()}. Its "
                f"owner can share it: chgrp -fR {runs.st_gid} {both}; chmod -fR g+rwX {both}; "
                f"chmod g+s {store}"
            ) from None
    return store


def content_mode(store: str) -> int:
    """The most permissions that a content file in this store gets."""
    writers = _writers(os.stat(store).st_mode)
    return (0o700 | writers) & 0o444 if writers else 0o600


def set_content_mode(draft: int, path: str) -> None:
    """`draft`: a new content that was created under the umask, and is about to be renamed to `path`."""
    facts, earlier = os.fstat(draft), 0
    with suppress(FileNotFoundError):
        replaced = os.lstat(path)
        earlier = replaced.st_mode if replaced.st_uid == facts.st_uid else 0o044
    with suppress(OSError):  # Some file systems have fixed modes.
        os.fchmod(draft, content_mode(os.path.dirname(path)) & (0o600 | facts.st_mode | earlier))


def _writers(mode: int) -> int:
    return (0o070 if mode & stat.S_IWGRP else 0) | (0o007 if mode & stat.S_IWOTH else 0)


def _is_public(directory: os.stat_result) -> bool:
    return bool(directory.st_mode & stat.S_ISVTX and directory.st_mode & stat.S_IWOTH)


def _create(store: str, runs: os.stat_result) -> None:
    writers = 0 if _is_public(runs) else _writers(runs.st_mode)
    try:
        os.mkdir(store, 0o700 | writers)
    except FileExistsError:
        return
    if not writers:
        return
    try:
        if os.stat(store).st_gid != runs.st_gid:
            os.chown(store, -1, runs.st_gid)
    except OSError:  # We are not in that group, and our own group was given no access.
        if not writers & stat.S_IWOTH:
            writers = 0
    with suppress(OSError):  # SMB, FAT and object storage mounts have fixed modes.
        os.chmod(store, stat.S_ISGID | 0o700 | writers)
