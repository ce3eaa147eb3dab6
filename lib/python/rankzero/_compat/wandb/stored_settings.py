"""The settings files that `wandb init` writes, read as lib/backend/wandb/stored.ts reads them."""

import os
from contextlib import suppress
from typing import Any

from ..._logger.status_file import read_status
from ...errors import RankzeroError


def stored_setting(name: str) -> str | None:
    """From the file of the working directory, or else that of the user."""
    root = os.path.expanduser(os.environ.get("WANDB_DIR") or ".")
    local = os.path.join(root, ".wandb" if os.path.exists(os.path.join(root, ".wandb")) else "wandb")
    user = os.path.expanduser(os.environ.get("WANDB_CONFIG_DIR") or "~/.config/wandb")
    paths = filter(os.path.isfile, (os.path.join(folder, "settings") for folder in (local, user)))
    return next(filter(None, (_option_in(path, name) for path in paths)), None)


def stored_project(resumed_id: Any) -> str | None:
    """The project of a run for which neither the script nor a `WANDB_*` variable names one.

    Args:
        resumed_id: The ID that the script may resume, or None.
    """
    project = stored_setting("project")
    if project is None or os.environ.get("RANKZERO_PROJECT") or _job_project() not in (None, project):
        return None
    if os.environ.get("RANKZERO_RESUME") and not os.environ.get("RANKZERO_RUN"):
        resumed_id = resumed_id or os.environ.get("RANKZERO_KEY")
    return None if resumed_id and _is_only_in_default(str(resumed_id), project) else project


def _job_project() -> str | None:
    """The project that `rankzero run` has from a flag, or from the run that it resumes."""
    with suppress(KeyError, TypeError, ValueError):
        directory = os.path.join(os.environ["RANKZERO_DIR"], os.environ["RANKZERO_RUN"])
        status = read_status(directory)
        if status["project"] != "default" or status["term"] > 1:
            return str(status["project"])
    return None


def _is_only_in_default(key: str, project: str) -> bool:
    """Earlier releases ignored the file. Their runs must resume, and a run key belongs to a project."""
    from ..._reader.frames import ask_json  # Lazy, since it starts a process.

    with suppress(RankzeroError):
        runs = ask_json(["--what", "labels"])
        projects = {one["project"] for one in runs if key in (one["key"], *one.get("aliases", ()))}
        return "default" in projects and project not in projects
    return False


def _option_in(path: str, name: str) -> str:
    import configparser  # Lazy, for a fast start-up.

    parser = configparser.RawConfigParser()
    with suppress(configparser.Error, ValueError):
        parser.read(path, encoding="utf-8-sig")
    return parser.get("default", name, fallback="")
