"""Files of a run of wandb, which are assets here: its folder, what is saved by a pattern, code, artifacts."""

import io
import os
import time
from contextlib import contextmanager, suppress
from glob import glob
from tempfile import mkdtemp
from typing import Any, Callable, Dict, Iterator, List, Optional

from ..._media.convert import files_below
from ...types import Run as OurRun
from ..bundles import Bundle
from ..large_files import is_too_large, log_copy, log_reference
from ..shims import say_once
from .names import util


class Artifact(Bundle):
    """log_artifact() keeps its files as assets."""

    tracker = "wandb"

    def __init__(self, name: str, type: str = "asset", *_: Any, metadata: Any = None, **__: Any) -> None:
        super().__init__(name, type)
        self.metadata = metadata

    def add_file(self, local_path: Any, name: Optional[str] = None, **_: Any) -> None:
        self.include(local_path, name)

    add_dir = add_file

    def add_reference(self, uri: Any, name: Optional[str] = None, **_: Any) -> None:
        self.refer(uri, name)

    def add(self, obj: Any, name: str, **_: Any) -> None:
        """A table, an image …"""
        self.files[name + obj.suffix] = obj.source()

    @contextmanager
    def new_file(self, name: str, mode: str = "w", **_: Any) -> Iterator[Any]:
        file: Any = io.BytesIO() if "b" in mode else io.StringIO()
        yield file
        content = file.getvalue()
        self.files[name] = content if isinstance(content, bytes) else content.encode("utf-8")

    def wait(self, *_: Any, **__: Any) -> "Artifact":
        return self


class Files:
    """The part of a run that is about files."""

    def __init__(self, ours: OurRun, root: Any = None) -> None:
        self._ours = ours
        root = os.path.abspath(os.path.expanduser(root or os.environ.get("WANDB_DIR") or "."))
        name = "run-%s-%s" % (time.strftime("%Y%m%d_%H%M%S"), util.generate_id())
        self._folder = os.path.join(root, "wandb", name, "files")
        self._patterns: List[str] = []
        self._kept: Dict[str, int] = {}
        """When each saved file had been changed, in ns."""

    @property
    def dir(self) -> str:
        """Where wandb would put it, created on first use and never deleted. Its files become assets."""
        try:
            os.makedirs(self._folder, exist_ok=True)
        except OSError as error:
            self._folder = _fallback_directory(self._ours.dir)
            why = "%s. Files are written to %s; set WANDB_DIR to choose a directory" % (error, self._folder)
            say_once("wandb", "run.dir", why)
        return self._folder

    def save(self, glob_str: Any = None, base_path: Any = None, *_: Any, **__: Any) -> List[str]:
        """Now, and again at the end what has come or changed since."""
        if glob_str is None:
            return []
        self._patterns.append(str(glob_str))
        return self._keep_matching(str(glob_str))

    def log_artifact(
        self, artifact_or_path: Any, name: Optional[str] = None, type: str = "asset", **_: Any
    ) -> Any:
        artifact = artifact_or_path
        if not isinstance(artifact, Artifact):
            artifact = Artifact(name or os.path.basename(str(artifact_or_path)), type)
            artifact.add_file(artifact_or_path)
        for each, source in artifact.files.items():
            log_copy(self._ours, source, "%s/%s" % (artifact.name, each), artifact.type)
        return artifact

    def log_model(self, path: Any, name: Optional[str] = None, *_: Any, **__: Any) -> None:
        self.log_artifact(path, name, type="model")

    def log_code(
        self,
        root: Any = ".",
        name: Optional[str] = None,
        include_fn: Optional[Callable[..., Any]] = None,
        exclude_fn: Optional[Callable[..., Any]] = None,
    ) -> Any:
        """Python files below `root`, or those that `include_fn` takes."""
        takes = include_fn or (lambda path: path.endswith(".py"))
        code = Artifact(name or "code", "code")
        for path in files_below(str(root)):
            if takes(path) and not (exclude_fn is not None and exclude_fn(path)):
                code.add_file(path, os.path.relpath(path, str(root)))
        return self.log_artifact(code)

    def _keep_matching(self, pattern: str) -> List[str]:
        paths = [path for path in glob(pattern, recursive=True) if os.path.isfile(path)]
        for path in paths:
            self._keep_file(os.path.abspath(path))
        return paths

    def _keep_file(self, path: str) -> None:
        changed = os.stat(path).st_mtime_ns
        if self._kept.get(path) == changed:
            return
        self._kept[path] = changed
        is_in_folder = path.startswith(self._folder + os.sep)
        name = os.path.relpath(path, self._folder) if is_in_folder else os.path.basename(path)
        if is_too_large(path):
            log_reference(self._ours, path, name)
        else:
            self._ours.asset(path, name=name)

    def _keep_rest(self) -> None:
        for pattern in self._patterns:
            self._keep_matching(pattern)
        for path in filter(os.path.isfile, files_below(self._folder)):
            self._keep_file(path)


def _fallback_directory(run_dir: Optional[str]) -> str:
    """For a read-only working directory: beside rankzero's runs, and only as a last resort in /tmp."""
    if run_dir is not None:
        parent = os.path.join(os.path.dirname(run_dir), ".wandb")
        with suppress(OSError):
            os.makedirs(parent, exist_ok=True)
            return mkdtemp(prefix="run-", dir=parent)
    return mkdtemp(prefix="rankzero-wandb-")
