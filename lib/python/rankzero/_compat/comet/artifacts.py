"""Comet's artifacts and models as rankzero's artifact versions."""

import os
import re
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from types import SimpleNamespace
from typing import Any, NamedTuple

from ..._media.convert import content_of
from ...errors import RankzeroError
from ...types import Run
from .. import versions
from ..shims import missing
from .names import CometException

VERSION_KEY = "comet.version"
"""The metadata key of a version string that the script chose."""


class Artifact:
    """As comet_ml.Artifact: the files of a version that `Experiment.log_artifact()` will log."""

    def __init__(
        self,
        name: str,
        artifact_type: str = "dataset",
        version: str | None = None,
        aliases: Any = None,
        metadata: Any = None,
        version_tags: Any = None,
        *_: Any,
        **__: Any,
    ) -> None:
        self.name = name
        self.type = self.artifact_type = artifact_type
        self.version = version
        self.aliases = set(aliases or ())
        self.metadata = metadata
        self.version_tags = set(version_tags or ())
        self.download_local_path: str | None = None
        self._contents = versions.Contents()
        self._logged: versions.Version | None = None

    def add(
        self,
        local_path_or_data: Any,
        logical_path: str | None = None,
        overwrite: bool = False,
        copy_to_tmp: bool = True,
        *_: Any,
        **__: Any,
    ) -> None:
        """Adds a file, the files of a directory, or a file object."""
        self._draft().add(content_of(local_path_or_data), logical_path, copy_to_tmp)

    def add_remote(self, uri: str, logical_path: str | None = None, *_: Any, **__: Any) -> None:
        """Adds a reference, whose data stays where it is."""
        self._draft().refer(uri, logical_path)

    def _draft(self) -> versions.Contents:
        """After logging or downloading, the next version starts with the files of that one."""
        logged, self._logged = self._logged, None
        if logged is not None and logged.is_stored():
            self._contents = logged.contents()
        return self._contents

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("comet", "Artifact.%s" % name)


class LoggedAsset(NamedTuple):
    """A file of a version."""

    logical_path: str
    size: int | None
    remote: bool
    link: str | None
    of: versions.Version

    def download(self, local_path: Any = None, *_: Any, **__: Any) -> Any:
        root = local_path or tempfile.mkdtemp()
        self.of.download(root, [self.of.entries[self.logical_path]])
        return SimpleNamespace(**self._asdict(), local_path_or_data=os.path.join(root, self.logical_path))


class LoggedArtifact:
    """As comet_ml.LoggedArtifact. Attributes other than the name and type wait for the version."""

    def __init__(self, name: str, artifact_type: str, version: versions.Version) -> None:
        self.name = name
        self.type = self.artifact_type = artifact_type
        self._version = version

    @property
    def version(self) -> str:
        return str(self._version.facts["metadata"].get(VERSION_KEY, "%d.0.0" % (self._version.position + 1)))

    @property
    def aliases(self) -> Any:
        return frozenset(versions.original(alias) for alias in self._version.facts["aliases"])

    @property
    def metadata(self) -> dict[str, Any]:
        return {key: value for key, value in self._version.facts["metadata"].items() if key != VERSION_KEY}

    @property
    def size(self) -> int:
        return int(self._version.facts["bytes"])

    @property
    def assets(self) -> list[LoggedAsset]:
        return [
            LoggedAsset(path, entry["size"], "uri" in entry, entry.get("uri"), self._version)
            for path, entry in self._version.entries.items()
        ]

    @property
    def remote_assets(self) -> list[LoggedAsset]:
        return [asset for asset in self.assets if asset.remote]

    def get_asset(self, asset_logical_path: str) -> LoggedAsset:
        return {asset.logical_path: asset for asset in self.assets}[asset_logical_path]

    def download(self, path: Any = None, overwrite_strategy: Any = False, *_: Any, **__: Any) -> Artifact:
        """Copies the files to `path`, and returns an `Artifact` from which to make the next version."""
        root = os.fspath(path or tempfile.mkdtemp())
        entries = list(self._version.entries.values())
        strategy = str(overwrite_strategy).lower()
        if strategy not in ("true", "overwrite"):
            there = [entry for entry in entries if os.path.exists(os.path.join(root, entry["path"]))]
            for entry in [] if strategy == "preserve" else there:
                target = os.path.join(root, entry["path"])
                if not versions.has_content(target, entry):
                    raise FileExistsError("%s exists and differs: pass overwrite_strategy=True" % target)
            kept = {entry["path"] for entry in there}
            entries = [entry for entry in entries if entry["path"] not in kept]
        self._version.download(root, entries)
        artifact = Artifact(self.name, self.artifact_type)
        artifact.download_local_path, artifact._logged = root, self._version
        return artifact

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("comet", "LoggedArtifact.%s" % name)


def log_artifact(run: Run | None, artifact: Artifact) -> Any:
    """A version string that the script chose becomes an alias."""
    if run is None:
        return artifact
    aliases, metadata = sorted(artifact.aliases), dict(artifact.metadata or {})
    if artifact.version is not None:
        aliases.append(str(artifact.version))
        metadata[VERSION_KEY] = str(artifact.version)
    if artifact.version_tags:
        metadata["comet.tags"] = sorted(artifact.version_tags)
    version = versions.log(run, artifact.name, artifact.artifact_type, artifact._draft(), aliases, metadata)
    artifact._logged = version
    return LoggedArtifact(artifact.name, artifact.artifact_type, version)


def log_model_version(run: Run, name: str, files: Mapping[str, Any], metadata: Any) -> versions.Version:
    contents = versions.Contents()
    for path, source in files.items():
        contents.add(source, path, copy=False)
    return versions.log(run, name, "model", contents, (), metadata)


def get_artifact(run: Run, reference: str, version_or_alias: str | None) -> LoggedArtifact:
    """`reference`: `[workspace/]name[:version_or_alias]`. Raises LookupError or CometException."""
    path, which = versions.split(reference)
    try:
        version = find(run, path, str(version_or_alias or which))
        run.use(version.id)
    except RankzeroError as error:
        raise CometException(str(error)) from error
    return LoggedArtifact(path[-1], version.facts["type"], version)


def find(run: Run, path: Sequence[str], which: str) -> versions.Version:
    """A prefix is a Comet workspace, unless a project of that name has the artifact."""
    if len(path) > 1:
        with suppress(LookupError):
            return _find(run, path[-2], path[-1], which)
    return _find(run, None, path[-1], which)


def _find(run: Run, project: str | None, name: str, which: str) -> versions.Version:
    major = re.fullmatch(r"(\d+)\.0\.0", which)
    if major is None:
        return versions.find(run, project, name, "latest" if which == "Latest" else which)
    with suppress(LookupError):
        return versions.find(run, project, name, which)
    return versions.find(run, project, name, int(major.group(1)) - 1)
