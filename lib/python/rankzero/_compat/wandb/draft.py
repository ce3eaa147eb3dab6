"""The stand-in's `wandb.Artifact` before it is logged. logged.py adds the methods that read a version."""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from ..._base.interrupts import is_foreign
from ..._base.values import plain
from .. import staging
from ..shims import missing, say_once
from ..versions import Contents
from .media import file_of
from .media_types import Table, is_file_cell

TABLE_SUFFIX = ".table.json"


class Added(NamedTuple):
    """As wandb's ArtifactManifestEntry, before the file is stored."""

    path: str
    ref: str | None = None


class Artifact:
    """As wandb.Artifact: the files of a version that `run.log_artifact()` will log."""

    id = distributed_id = use_as = None
    incremental = is_link = False
    state = "PENDING"
    digest = ""
    """Unknown until the version is stored."""
    digest_algorithm = "SHA256"

    def __init__(
        self,
        name: str,
        type: str = "unspecified",
        description: str | None = None,
        metadata: Any = None,
        *_: Any,
        **__: Any,
    ) -> None:
        self._name = name
        self.type = type
        self.description = description
        self.metadata = dict(metadata or {})
        self._contents = Contents()
        self._added: dict[str, str] = {}

    @property
    def name(self) -> str:
        return self._name

    source_name = name

    @property
    def size(self) -> int:
        total = 0
        for source in self._contents.files.values():
            with suppress(OSError):
                total += len(source) if isinstance(source, bytes) else os.path.getsize(source)
        return total

    def finalize(self) -> None:
        """Logging finalizes it."""

    def get_added_local_path_name(self, local_path: Any) -> str | None:
        return self._added.get(str(local_path))

    def add_file(self, local_path: Any, name: str | None = None, *_: Any, **options: Any) -> Added:
        """As in wandb, the file is copied now, unless `policy="immutable"`."""
        self._contents.add(local_path, name, copy=options.get("policy") != "immutable")
        path = self._added[str(local_path)] = str(name or os.path.basename(str(local_path)))
        return Added(path)

    def add_dir(self, local_path: Any, name: str | None = None, *_: Any, **options: Any) -> None:
        self.add_file(local_path, name, **options)

    def add_reference(self, uri: Any, name: str | None = None, *_: Any, **__: Any) -> list[Added]:
        add_reference(self._contents, uri, name)
        return [Added(name or os.path.basename(str(uri)), str(uri))]

    def add(self, obj: Any, name: str, **_: Any) -> Added:
        """Adds a table, in wandb's format, or another media object."""
        try:
            if isinstance(obj, Table):
                rows = [
                    [self._cell("media/%s/%d/%d" % (name, y, x), cell) for x, cell in enumerate(row)]
                    for y, row in obj.iterrows()
                ]
                table = {"_type": "table", "columns": obj._names(), "data": rows}
                self._contents.add(json.dumps(table, default=_json_of).encode(), name + TABLE_SUFFIX, False)
                return Added(name + TABLE_SUFFIX)
            return Added(self._add_media(name, obj))
        except Exception as error:
            if is_foreign(error):
                raise
            say_once("wandb", "Artifact.add(%r)" % name, "the object is not stored: %s" % error)
            return Added(name)

    def __setitem__(self, name: str, obj: Any) -> None:
        self.add(obj, name)

    @contextmanager
    def new_file(self, name: str, mode: str = "w", encoding: str | None = None, **_: Any) -> Iterator[Any]:
        path = staging.new_path()
        with open(path, mode, encoding=None if "b" in mode else encoding or "utf-8") as file:
            yield file
        self._contents.add(path, name, copy=False)

    def remove(self, item: str) -> None:
        """Removes a file, or a directory with its files."""
        below = os.path.join(item, "")
        for name in [name for name in self._contents.files if name == item or name.startswith(below)]:
            staging.release(self._contents.files.pop(name))

    def is_draft(self) -> bool:
        return True

    def wait(self, *_: Any, **__: Any) -> "Artifact":
        return self

    def _add_media(self, name: str, value: Any) -> str:
        path, _, source = file_of(name, value, self._add_media)
        self._contents.add(source, path, copy=True)
        return path

    def _cell(self, name: str, cell: Any) -> Any:
        if not is_file_cell(cell):
            return cell
        described: dict[str, Any] = {"_type": "%s-file" % cell.kind, "path": self._add_media(name, cell)}
        return described if cell.caption is None else {**described, "caption": cell.caption}

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "Artifact.%s" % name)


def add_reference(contents: Contents, uri: Any, name: Any) -> None:
    """`uri` may be an entry of another version, whose file is then shared with it."""
    stored = getattr(uri, "stored_path", None)
    if stored is not None:
        contents.add(stored, name or uri.path, copy=False)
    else:
        contents.refer(getattr(uri, "ref", None) or uri, name)


def _json_of(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else plain(value)
