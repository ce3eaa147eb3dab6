"""The methods of a `wandb.Artifact` that was logged or used, for the real class and the stand-in's."""

import json
import os
import sys
from collections.abc import Mapping
from functools import cache
from typing import Any

from ..shims import missing, say_once
from ..staging import runs_directory
from ..versions import Version, original, safe_alias
from . import media_types
from .draft import TABLE_SUFFIX, Artifact

SERVER_METHODS = ("checkout", "delete", "link", "logged_by", "unlink", "used_by", "verify")
CELLS = {"image-file": "Image", "audio-file": "Audio", "video-file": "Video", "html-file": "Html"}


class Entry:
    """A file of a version, as wandb's ArtifactManifestEntry and File."""

    def __init__(self, artifact: "Logged", entry: Mapping[str, Any]) -> None:
        self._artifact = artifact
        self._entry = entry
        self.path = self.name = entry["path"]
        self.size = entry["size"]
        self.digest = entry["sha256"]
        self.ref = entry.get("uri")
        self.stored_path = None if self.ref else artifact._rankzero.stored_path(entry)

    def download(self, root: Any = None, *_: Any, **__: Any) -> str:
        folder = self._artifact._root(root)
        self._artifact._rankzero.download(folder, [self._entry])
        return os.path.join(folder, self.path)

    def ref_target(self) -> str:
        return str(self.ref or self.stored_path)


class Logged:
    """Comes before the artifact's own class. Methods that need the version wait until it is stored."""

    _rankzero: Version
    _name: str
    _given_aliases: list[str] | None = None
    _draft_class: Any
    type: str
    description: str | None
    metadata: dict[str, Any]

    def wait(self, timeout: float | None = None) -> "Logged":
        found = self._rankzero.wait(timeout)
        if found is None:
            real = sys.modules.get("wandb.sdk.artifacts.exceptions")
            raise getattr(real, "WaitTimeoutError", TimeoutError)("%s is not stored yet" % self._name)
        return self

    def is_draft(self) -> bool:
        return False

    @property
    def name(self) -> str:
        """Has the version once that is known, as in wandb."""
        return "%s:%s" % (self._name, self.version) if self._rankzero.is_known else self._name

    source_name = name

    @property
    def version(self) -> str:
        if not self._rankzero.is_stored():
            say_once("wandb", "Artifact.version", "%s is not stored, so its version is unknown" % self._name)
            return "latest"
        return "v%d" % self._rankzero.position

    source_version = version

    @property
    def project(self) -> str:
        return str(self._rankzero.facts["project"])

    @property
    def entity(self) -> str:
        return "local"

    @property
    def qualified_name(self) -> str:
        return "%s/%s/%s:%s" % (self.entity, self.project, self._name, self.version)

    source_qualified_name = qualified_name

    @property
    def id(self) -> str | None:
        return self._rankzero.id if self._rankzero.is_known else None

    @property
    def digest(self) -> str:
        return str(self._rankzero.facts["digest"])

    @property
    def size(self) -> int:
        return int(self._rankzero.facts["bytes"])

    @property
    def file_count(self) -> int:
        return int(self._rankzero.facts["files"])

    @property
    def state(self) -> str:
        return "COMMITTED" if self._rankzero.is_known else "PENDING"

    @property
    def aliases(self) -> list[str]:
        if self._given_aliases is None:
            self._given_aliases = []
            if self._rankzero.is_stored():
                facts = self._rankzero.facts
                latest = ["latest"] if facts["isLatest"] else []
                self._given_aliases = [*map(original, facts["aliases"]), *latest]
        return self._given_aliases

    @aliases.setter
    def aliases(self, aliases: list[str]) -> None:
        self._given_aliases = list(aliases)

    def save(self, *_: Any, **__: Any) -> None:
        """Moves the aliases that the script has added to this version."""
        from ..._reader.registry import Artifacts

        if not self._rankzero.is_stored():
            return
        facts = self._rankzero.facts
        aliases = {safe_alias(alias) for alias in self.aliases} | {"latest"}
        for alias in sorted(aliases - {"latest", *facts["aliases"]}):
            Artifacts(runs_directory(self._rankzero.run)).alias(self._rankzero.id, alias)
        if not aliases.issuperset(facts["aliases"]) or self.metadata != own_metadata(facts):
            say_once("wandb", "Artifact.save()", "only added aliases are saved: log a new version instead")

    def new_draft(self) -> Any:
        draft = self._draft_class(self._name, self.type, self.description, dict(self.metadata))
        draft._contents = self._rankzero.contents()
        return draft

    def files(self, names: list[str] | None = None, *_: Any, **__: Any) -> list[Entry]:
        entries = self._rankzero.entries.items()
        return [Entry(self, entry) for path, entry in entries if names is None or path in names]

    def get_entry(self, name: Any) -> Entry:
        entry = self._rankzero.entries.get(os.path.normpath(name))
        if entry is None:
            raise KeyError("Path not contained in artifact: %s" % name)
        return Entry(self, entry)

    get_path = get_entry

    def download(
        self,
        root: Any = None,
        allow_missing_references: bool = False,
        skip_cache: Any = None,
        path_prefix: Any = None,
        *_: Any,
        **__: Any,
    ) -> str:
        folder, prefix = self._root(root), os.fspath(path_prefix or "")
        entries = self._rankzero.entries.items()
        self._rankzero.download(folder, [entry for path, entry in entries if path.startswith(prefix)])
        return folder

    def file(self, root: Any = None) -> str:
        first, *others = self.files()
        if others:
            raise ValueError("%s has several files: call download() or get_entry(name)" % self.name)
        return first.download(root)

    def get(self, name: str) -> Any:
        """The object that `add()` stored under this name, or None."""
        entries = self._rankzero.entries
        if not isinstance(self, Artifact):
            types = sys.modules["wandb"].data_types.WBValue.type_mapping().values()
            for kind in types:
                if kind.with_suffix(name) in entries:
                    return kind.from_json(self._json(kind.with_suffix(name)), self)
        elif name + TABLE_SUFFIX in entries:
            table = self._json(name + TABLE_SUFFIX)
            return media_types.Table(table["columns"], [list(map(self._cell, row)) for row in table["data"]])
        if any(path.startswith(name + ".") for path in entries):
            say_once("wandb", "Artifact.get(%r)" % name, "the object cannot be rebuilt: use get_entry()")
        return None

    __getitem__ = get

    def _cell(self, cell: Any) -> Any:
        if not isinstance(cell, dict) or cell.get("_type") not in CELLS:
            return cell
        kind = getattr(media_types, CELLS[cell["_type"]])
        return kind(self.get_entry(cell["path"]).download(), caption=cell.get("caption"))

    def _json(self, path: str) -> Any:
        with open(self.get_entry(path).ref_target(), encoding="utf-8") as file:
            return json.load(file)

    def _root(self, root: Any) -> str:
        if root is not None:
            return str(os.fspath(root))
        parent = os.environ.get("WANDB_ARTIFACT_DIR") or "artifacts"
        return os.path.abspath(os.path.join(parent, "%s:%s" % (self._name, self.version)))

    def __repr__(self) -> str:
        return "<Artifact %s>" % self.name


def own_metadata(facts: Mapping[str, Any]) -> dict[str, Any]:
    """The metadata that the script gave a version."""
    return {key: value for key, value in facts["metadata"].items() if not key.startswith("wandb.")}


def bind(artifact: Any, version: Version) -> None:
    """Makes `artifact` read from `version`. It remains an instance of its class."""
    artifact._rankzero, artifact._given_aliases = version, None
    if not isinstance(artifact, Logged):
        artifact.__class__ = _logged_class(artifact.__class__)


@cache
def _logged_class(base: Any) -> type:
    def unsupported(name: str) -> Any:
        return lambda *_, **__: missing("wandb", "Artifact.%s" % name)

    def finalized(self: Any, *_: Any, **__: Any) -> None:
        raise ValueError("%s is already logged: call new_draft() to make the next version" % self._name)

    methods = {name: unsupported(name) for name in SERVER_METHODS}
    methods.update(dict.fromkeys(("add", "add_dir", "add_file", "add_reference", "new_file"), finalized))
    return type(base.__name__, (Logged, base), {**methods, "_draft_class": base})
