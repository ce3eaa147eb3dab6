"""Files under one name: what wandb and Comet call an artifact. A run keeps them as assets."""

import os
from typing import Any, Dict, Optional

from .._media.convert import files_below
from .shims import missing


class Bundle:
    """`tracker`: whose word for it the subclass is, in what is told."""

    tracker = ""

    def __init__(self, name: str, type: str) -> None:
        self.name = name
        self.type = type
        self.files: Dict[str, Any] = {}
        """By their names within the bundle: a path, bytes, or a reference."""

    def include(self, source: Any, name: Optional[str] = None) -> None:
        """A file, or all files of a folder, which keep their names below it."""
        if isinstance(source, (str, os.PathLike)) and os.path.isdir(source):
            folder = os.fspath(source)
            for path in files_below(folder):
                self.files[os.path.join(name or "", os.path.relpath(path, folder))] = path
        else:
            self.files[name or os.path.basename(str(source))] = source

    def refer(self, uri: Any, name: Optional[str] = None) -> None:
        """To what stays where it is."""
        self.files[name or os.path.basename(str(uri))] = {"uri": str(uri)}

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing(self.tracker, "Artifact.%s" % name)
