"""Models in the layout of Comet's integrations: one file, and a description named `CometModel`."""

import json
import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, BinaryIO, NamedTuple

from ..._base.interrupts import is_foreign
from ..._media.convert import files_below
from ...errors import RankzeroError
from ...types import SilentRun
from .. import staging, versions
from ..shims import say_once
from . import artifacts, keys
from .experiment import Experiment, get_running_experiment
from .methods import SDK
from .names import CometException


class ModelFile(NamedTuple):
    path: str
    format: str
    about: dict[str, Any]
    write: Callable[[BinaryIO], Any]


def log(experiment: Experiment, name: str, model: ModelFile, metadata: dict[str, Any] | None) -> None:
    """Never raises: a script saves its model last, and may have more to do."""
    # Lightning gives its other ranks a placeholder.
    if not isinstance(experiment, Experiment) or not experiment._takes("log_model"):
        return
    try:
        with tempfile.TemporaryDirectory(dir=staging.directory()) as folder:
            os.makedirs(os.path.join(folder, os.path.dirname(model.path)))
            with open(os.path.join(folder, model.path), "wb") as file:
                model.write(file)
            with open(os.path.join(folder, "CometModel"), "w", encoding="utf-8") as text:
                json.dump(
                    {"format": model.format, "comet_sdk_version": SDK, "model_metadata": model.about}, text
                )
            experiment.log_model(name, folder, metadata=metadata, prepend_folder_name=False)
    except Exception as error:
        if is_foreign(error):
            raise
        say_once("comet", "log_model", "'%s' is not saved (%s: %s)" % (name, type(error).__name__, error))


@contextmanager
def open_file(uri: str, stem: str) -> Iterator[tuple[str, BinaryIO]]:
    """The name and content of the model's file whose name begins with `stem`."""
    with tempfile.TemporaryDirectory() as scratch:
        try:
            files = _files_of(uri, scratch)
            name = [one for one in files if one.startswith(stem)][-1]
        except (LookupError, OSError, RankzeroError) as error:
            why = "it has no file %s" % stem if isinstance(error, IndexError) else error
            raise CometException(
                "Cannot load %s: %s. Only models in this runs directory can be loaded; download others "
                "from Comet, and pass file://DIRECTORY." % (uri, why)
            ) from None
        with open(files[name], "rb") as file:
            yield name, file


def _files_of(uri: str, scratch: str) -> dict[str, str]:
    scheme, _, rest = uri.partition("://")
    *place, name = rest.split("/")
    running = get_running_experiment()
    if scheme == "file":
        return {os.path.relpath(path, rest): path for path in files_below(rest)}
    if scheme == "registry":
        run = running._opened if running is not None else None
        version = artifacts.find(run or SilentRun(0, 1, 0, ""), *versions.split(rest))
    elif scheme != "experiment" or len(place) not in (1, 3):
        raise ValueError("Invalid model URI '%s'. Start it with file://, experiment:// or registry://." % uri)
    elif running is not None and name in running._models and place[-1] in (running.get_key(), running.name):
        version = running._models[name]
    else:
        return _assets_of(keys.directory_of(place), name)
    return _downloaded(version, scratch)


def _downloaded(version: versions.Version, scratch: str) -> dict[str, str]:
    version.download(scratch, version.entries.values())
    return {path: os.path.join(scratch, path) for path in version.entries}


def _assets_of(directory: str, model: str) -> dict[str, str]:
    from ..._reader.frames import ask_json  # Lazy, for a fast start-up.

    return {
        asset["name"]: os.path.join(os.path.dirname(directory), ".assets", asset["sha256"])
        for asset in ask_json(["--what", "assets", "--", directory])["assets"]
        if asset["sha256"] and (asset.get("metadata") or {}).get("model") == model
    }
