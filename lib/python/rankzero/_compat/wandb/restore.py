"""`wandb.restore()`, from the assets of a local run."""

import os
import shutil
from contextlib import suppress
from typing import Any, Optional, TextIO
from urllib.parse import unquote, urlparse

from ..._logger.ended_runs import wait_until_readable
from ..._logger.settling import settle
from ..._reader.frames import ask_json
from ...errors import RankzeroError
from ...reading import list_runs, read_run
from ...types import Run, SilentRun
from ..shims import say_once
from .files import is_restored, restored


def restore(run: Optional[Run], name: Any, run_path: Any, replace: bool, root: Any) -> Optional[TextIO]:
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
            copy(stored_path(_run_dir(run, run_path), os.path.normpath(name)), path)
        return open(path)
    except (LookupError, OSError, RankzeroError, TypeError, ValueError) as error:
        say_once("wandb", "restore(%r)" % (name,), "it returns None: %s" % error)
        return None


def _run_dir(run: Optional[Run], run_path: Any) -> str:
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


def stored_path(run_dir: str, name: str) -> str:
    found = ask_json(["--what", "assets", "--", run_dir])
    for asset in reversed(found["assets"]):
        if name == asset["name"]:
            if asset.get("sha256"):
                return os.path.join(str(found["store"]), str(asset["sha256"]))
            if asset["uri"].startswith("file:"):
                return unquote(urlparse(str(asset["uri"])).path)
    raise LookupError("%s has no such file. Store it with wandb.save()" % run_dir)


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
