"""`wandb.restore()`, from the assets of a local run."""

import hashlib
import os
import shutil
import stat
import time
from contextlib import suppress
from typing import Any, TextIO
from urllib.parse import unquote, urlparse

from ..._base.limits import ASSET_CHUNK_BYTES
from ..._logger.ended_runs import wait_until_readable
from ..._logger.settling import settle
from ..._reader.frames import ask_json
from ...errors import RankzeroError
from ...reading import list_runs, read_run
from ...types import Run, SilentRun
from ..shims import say_once
from .files import BACKUP_SUFFIX, is_restored, restored

UNITS = ((86400, "days"), (3600, "h"), (60, "min"))


def restore(run: Run | None, name: Any, run_path: Any, replace: bool, root: Any) -> TextIO | None:
    """Copies the last saved version of a file, and opens it. Warns and returns None if that fails.

    Args:
        run: The caller's run, if any.
        name: The name under which wandb would have saved the file.
        run_path: `[[entity/]project/]id` of the run that has the file. Defaults to `run`.
        replace: Whether to overwrite an existing file.
        root: The directory of the copy.
    """
    try:
        path = os.path.abspath(os.path.join(root, name))
        if replace or not os.path.exists(path) or is_restored(path):
            if isinstance(run, SilentRun):
                return None
            settle(run)
            wait_until_readable()
            download(_run_dir(run, run_path), os.fspath(name), path)
        return open(path)
    except (LookupError, OSError, RankzeroError, TypeError, ValueError) as error:
        say_once("wandb", "restore(%r)" % (name,), "it returns None: %s" % error)
        return None


def _run_dir(run: Run | None, run_path: Any) -> str:
    own = None if run is None else run.dir
    if not run_path:
        if own is None:
            raise LookupError("there is no run to read. Call wandb.init() first, or pass run_path")
        return own
    *above, run_id = str(run_path).strip("/").replace("/runs/", "/").split("/")
    parent = own and os.path.dirname(own)
    try:
        found = read_run(run_id, parent)
    except RankzeroError as error:
        if error.code != "USAGE":
            raise
        # Several projects have the ID.
        runs = list_runs(parent)
        for one, listed in zip(runs, runs._summaries):
            if above[-1:] == [listed["project"]] and one.status["key"] == run_id:
                return one.dir
        raise
    # wandb makes up a project for a run that has none.
    if above and found.status["project"] not in (above[-1], "default"):
        raise LookupError("%s is in the project %s. Correct run_path" % (run_id, found.status["project"]))
    return found.dir


def download(run_dir: str, name: str, path: str) -> None:
    """Copies the last saved version of a file to `path`. Raises LookupError if there is none."""
    found = ask_json(["--what", "saved-files", "--", run_dir])
    asset = saved_files(found["assets"]).get(os.path.normpath(name))
    if asset is None:
        raise LookupError("%s has no such file. Store it with wandb.save()" % run_dir)
    sha256 = asset.get("sha256")
    source = os.path.join(found["store"], sha256) if sha256 else unquote(urlparse(asset["uri"]).path)
    stored_at = found["cutOff"].get(asset["name"])
    if stored_at is not None:
        backup = None if is_restored(path) else _back_up(path, sha256)
        why = "this copy is %s old, and the attempt that saved it was killed before it stored its last state"
        kept = "" if backup is None else ". The local file differs, and is kept as " + backup
        say_once("wandb", name, why % _duration(time.time() - stored_at / 1000) + kept)
    copy(source, path)


def saved_files(assets: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """The last version of each asset that can be downloaded, by name."""
    return {one["name"]: one for one in assets if one.get("sha256") or one["uri"].startswith("file:")}


def _duration(seconds: float) -> str:
    size, unit = next((one for one in UNITS if seconds >= 2 * one[0]), (1, "s"))
    return "%d %s" % (max(0, seconds) // size, unit)


def _back_up(path: str, stored_sha256: str | None) -> str | None:
    """Returns the path of a copy of the local file, or None if there is none that differs.

    Another rank may replace `path` at any moment, so everything is read through one descriptor. The name
    follows from the content, which gives all ranks one backup, and never replaces another.
    """
    if not os.path.isfile(path):
        return None
    with open(path, "rb") as file:
        digest = hashlib.sha256()
        for chunk in iter(lambda: file.read(ASSET_CHUNK_BYTES), b""):
            digest.update(chunk)
        if digest.hexdigest() == stored_sha256:
            return None
        folder, name = os.path.split(path)
        stem = os.path.join(folder, ".%.50s." % name)
        backup = stem + digest.hexdigest()[:16] + BACKUP_SUFFIX
        draft = stem + os.urandom(4).hex() + BACKUP_SUFFIX
        try:
            file.seek(0)
            mode = stat.S_IMODE(os.fstat(file.fileno()).st_mode)
            with open(draft, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as out:
                shutil.copyfileobj(file, out)
                out.flush()
                os.fsync(out.fileno())
            os.replace(draft, backup)
        finally:
            with suppress(OSError):
                os.unlink(draft)
    return backup


def copy(source: str, path: str) -> None:
    """Other ranks may be reading `path`."""
    os.makedirs(os.path.dirname(path), exist_ok=True)
    draft = "%s.%s" % (path, os.urandom(4).hex())
    try:
        shutil.copyfile(source, draft)
        shutil.copystat(source, draft)
        os.chmod(draft, os.stat(draft).st_mode | 0o200)
        restored[path] = os.stat(draft).st_mtime_ns
        os.replace(draft, path)
    finally:
        with suppress(OSError):
            os.unlink(draft)
