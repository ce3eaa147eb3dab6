"""Artifacts of MLflow as assets of the run: `rankzero:/RUN/artifacts`, found by `mlflow.artifact_repository`.

In: files, under the names that MLflow gives them. Out: assets, each stored once under the digest of its
bytes.
"""

import os
import posixpath
import shutil
from typing import Any

from mlflow.entities import FileInfo
from mlflow.store.artifact.artifact_repo import ArtifactRepository
from mlflow.utils.file_utils import create_tmp_dir

from ._compat.large_files import log_copy
from ._compat.mlflow.record import record_of
from ._compat.mlflow.runs import host_of
from ._compat.mlflow.writer import Host
from ._compat.shims import say_once
from ._logger import start
from ._logger.settling import settle
from ._media.assets import path_of
from ._reader.frames import ask_json
from .errors import RankzeroError

PARTS = "mlflow-runs/"
"""The folder for the files of nested, parallel and resumed runs."""


class Artifacts(ArtifactRepository):  # type: ignore[misc]
    """See mlflow.store.artifact.artifact_repo.ArtifactRepository."""

    def __init__(self, artifact_uri: str, *args: Any, **kwargs: Any) -> None:
        super().__init__(artifact_uri, *args, **kwargs)
        run, _, folder = artifact_uri.partition(":")[2].lstrip("/").partition("/")
        self._id, self._run = run, host_of(run)
        first, _, rest = folder.partition("/")
        self._folder = rest if first == "artifacts" else folder
        self._root = "" if run == self._run else "%s%s/" % (PARTS, run[len(self._run) + 1 :])

    def log_artifact(self, local_file: str, artifact_path: str | None = None) -> None:
        self._log_files([local_file], artifact_path)

    def log_artifacts(self, local_dir: str, artifact_path: str | None = None) -> None:
        for folder, _, names in os.walk(local_dir):
            below = os.path.relpath(folder, local_dir)
            path = (
                artifact_path if below == "." else posixpath.join(artifact_path or "", *below.split(os.sep))
            )
            if names:
                self._log_files([os.path.join(folder, name) for name in sorted(names)], path)

    def _log_files(self, files: list[str], artifact_path: str | None) -> None:
        run = Host(start.current() or start.init())
        root = self._root
        if run.id != self._run:
            root, record = "%s%s/" % (PARTS, self._id), record_of(self._id)
            if run.id not in record.folders:
                record.write("files", run=run.id, folder=root)
            say_once("mlflow", self._id, "that run has ended, so new data is logged to run %s" % run.id)
        prefix = root + self._name(artifact_path, "")
        for file in files:
            log_copy(run.run, file, prefix + os.path.basename(file))

    def list_artifacts(self, path: str | None = None) -> list[FileInfo]:
        begin = self._name(path, "")
        found: dict[str, FileInfo] = {}
        for name, asset in self._assets().items():
            if not name.startswith(begin):
                continue
            first, _, rest = name[len(begin) :].partition("/")
            whole = posixpath.join(path or "", first)
            found[whole] = FileInfo(whole, rest != "", None if rest else asset["size"])
        return [found[name] for name in sorted(found)]

    def download_artifacts(self, artifact_path: str | None, dst_path: str | None = None) -> str:
        """Copies a folder from one listing. MLflow's own method would query the run again for each file."""
        begin = self._name(artifact_path, "")
        found = {name: asset for name, asset in self._assets().items() if name.startswith(begin)}
        paths = {posixpath.join(artifact_path or "", name[len(begin) :]): one for name, one in found.items()}
        is_plain = all(posixpath.normpath(one) == one and not one.startswith(("/", "..")) for one in paths)
        # MLflow reports what is wrong with the others.
        if not paths or not is_plain or (dst_path and not os.path.isdir(dst_path)):
            return str(super().download_artifacts(artifact_path, dst_path))
        target = os.path.abspath(dst_path or create_tmp_dir())
        for folder in {posixpath.dirname(path) for path in paths}:
            os.makedirs(os.path.join(target, folder), exist_ok=True)
        for path, asset in paths.items():
            _copy(path, asset, os.path.join(target, path))
        return os.path.join(target, artifact_path or "")

    def _download_file(self, remote_file_path: str, local_path: str) -> None:
        _copy(remote_file_path, self._assets().get(self._name(None, remote_file_path)), local_path)

    def _name(self, path: str | None, name: str) -> str:
        return posixpath.join(self._folder, path or "", name)

    def _assets(self) -> dict[str, Any]:
        """The last of each name, from the ledger: the status may not have what was logged a moment ago."""
        settle(start.current())
        assets = {}
        for run, root in [(self._run, self._root), *record_of(self._id).folders.items()]:
            found = ask_json(["--what", "assets", "--", run.replace("_", ".")])
            for each in found["assets"]:
                name = each["name"]
                if name.startswith(root) and (root or not name.startswith(PARTS)):
                    assets[name[len(root) :]] = {**each, "path": _path(found["store"], each)}
        return assets


def _copy(name: str, asset: dict[str, Any] | None, target: str) -> None:
    if asset is None or not os.path.isfile(asset["path"]):
        raise RankzeroError(
            "NOT_FOUND",
            "%s was not found in the rankzero runs directory" % name,
            "Read it on the machine where it was logged.",
        )
    shutil.copyfile(asset["path"], target)


def _path(store: str, asset: dict[str, Any]) -> str:
    uri = asset.get("uri") or ""
    return path_of(uri) if uri.startswith("file:") else os.path.join(store, asset["sha256"] or "")
