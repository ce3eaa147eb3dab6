"""Files that are too large for an asset, which the drop-ins record as references to a durable file."""

import os
import shutil
import uuid
from pathlib import Path
from typing import Any

from .._base.limits import ASSET_BYTES_MAX
from ..types import Run, SilentRun
from .shims import say_once


def is_too_large(source: Any) -> bool:
    """Whether `source` is the path of a file that `run.asset()` would refuse for its size."""
    try:
        return isinstance(source, (str, os.PathLike)) and os.path.getsize(source) > ASSET_BYTES_MAX
    except (OSError, ValueError):
        return False  # run.asset() reports it.


def log_reference(run: Run, path: str, name: str, kind: str = "asset") -> None:
    """Records where the file is, and warns that trackers do not get its content."""
    run.asset({"uri": Path(path).absolute().as_uri(), "size": os.path.getsize(path)}, name=name, type=kind)
    say_once("asset", name,
             "the file is larger than 2 GiB, so only a reference is logged. The file remains at " + path)


def log_copy(run: Run, source: Any, name: str, kind: str = "asset") -> None:
    """Like `run.asset()`, but a file that is too large is copied to `<dir>/.large/`.

    MLflow's `log_model` and wandb's integrations log from temporary directories, which they delete next.
    """
    run_dir = run.dir if is_too_large(source) and not isinstance(run, SilentRun) else None
    if run_dir is None:
        run.asset(source, name=name, type=kind)
        return
    folder = os.path.join(os.path.dirname(run_dir), ".large", uuid.uuid4().hex)
    try:
        os.makedirs(folder)
        copy = shutil.copy(os.fspath(source), folder)
    except OSError as error:
        shutil.rmtree(folder, ignore_errors=True)
        say_once("asset", name, "it could not be copied (%s) and is not stored: keep your own copy" % error)
    else:
        log_reference(run, copy, name, kind)
