"""The files of a wandb run: its directory, saved files and code are assets, and artifacts get versions."""

import os
import re
import time
from collections.abc import Callable
from contextlib import suppress
from glob import escape, glob
from tempfile import mkdtemp
from typing import Any, NamedTuple

from ..._media.convert import files_below
from ...types import Run as OurRun
from ...types import SilentRun
from ..large_files import is_too_large, log_copy, log_reference
from ..shims import missing, say_once
from ..staging import runs_directory
from . import artifacts
from .draft import Artifact as Artifact
from .live_files import LiveFiles, Version, version_of
from .names import Error, util

BACKUP_SUFFIX = ".rankzero-backup"
"""Of a local file that `restore()` has replaced. No pattern matches it."""

OWN_ENTRY = re.compile(
    r"\d{8}-\d{6}(\.\d{3})?-[0-9a-f]{6}"
    r"|\.(resume-\d+|staging-.*|assets|artifacts|large|sweeps|mlflow|experiments|pending|meet)"
)
"""rankzero's entries of a runs directory. The script's files may be beside them, as with `--dir .`."""

restored: dict[str, int] = {}
"""The modification time of each copy that `restore()` has made, in ns."""


def is_restored(path: str) -> bool:
    version = version_of(path)
    return version is not None and restored.get(path) == version[0]


class Pattern(NamedTuple):
    text: str
    directory: str
    """The working directory of the call, which the script may leave."""
    base_path: str | None

    def matches(self, runs: str) -> list[str]:
        """As `glob` would return them in `directory`, without rankzero's files in the runs directory."""
        prefix = "" if os.path.isabs(self.text) else os.path.join(self.directory, "")
        found = filter(os.path.isfile, glob(escape(prefix) + self.text, recursive=True))
        paths = [path for path in found if not path.endswith(BACKUP_SUFFIX)]
        own = {folder for folder in set(map(os.path.dirname, paths)) if _is_own(folder, runs)}
        return [path[len(prefix) :] for path in paths if os.path.dirname(path) not in own]


def _is_own(folder: str, runs: str) -> bool:
    entry = os.path.relpath(os.path.realpath(folder), os.path.realpath(runs)).split(os.sep)[0]
    return OWN_ENTRY.fullmatch(entry) is not None


class SavedFiles:
    """What `wandb.save()` matches, and the files in `run.dir`."""

    def __init__(self, ours: OurRun, folder: str) -> None:
        self._ours = ours
        self._folder = folder
        self._runs = os.path.abspath(runs_directory(ours))
        self._patterns: dict[Pattern, bool] = {}
        """Whether each is live."""
        self._kept: dict[str, Version] = {}
        self._live = LiveFiles(ours, self._live_matches, self._kept)

    def save(
        self, glob_str: Any = None, base_path: Any = None, policy: Any = "live", *_: Any, **__: Any
    ) -> list[str]:
        """Stores the files now, and their changes at the end. `live` adds copies in the background."""
        if glob_str is None:
            return []
        text = str(glob_str)
        try:
            directory = "/" if os.path.isabs(text) else os.getcwd()
            pattern = Pattern(text, directory, os.path.abspath(base_path) if base_path else None)
        except FileNotFoundError:
            return []  # The working directory was deleted.
        self._patterns[pattern] = policy not in ("now", "end")
        if self._patterns[pattern] and not isinstance(self._ours, SilentRun):
            self._live.start()
        matches = pattern.matches(self._runs)
        self._keep_all(self._names(pattern, matches))
        return matches

    def _names(self, pattern: Pattern, matches: list[str]) -> dict[str, str]:
        """The asset name of each file, by its absolute path."""
        names = {}
        for match in matches:
            path = os.path.normpath(os.path.join(pattern.directory, match))
            base = os.path.dirname(path) + "/.." if os.path.isabs(match) else pattern.directory
            is_in_folder = path.startswith(self._folder + os.sep)
            name = os.path.relpath(path, self._folder if is_in_folder else pattern.base_path or base)
            names[path] = os.path.basename(path) if name.startswith("../") else name
        return names

    def _live_matches(self) -> dict[str, str]:
        found: dict[str, str] = {}
        for pattern, is_live in self._patterns.copy().items():
            found.update(self._names(pattern, pattern.matches(self._runs)) if is_live else {})
        return {path: name for path, name in found.items() if not is_restored(path)}

    def _keep_all(self, names: dict[str, str]) -> None:
        for path, name in names.items():
            version = version_of(path)
            if version is None or self._kept.get(path) == version:
                continue
            # First, so that a background copy that is in progress gives way.
            self._live.note_stored(path, version)
            if is_too_large(path):
                log_reference(self._ours, path, name)
            else:
                self._ours.asset(path, name=name)

    def _keep_rest(self) -> None:
        self._live.is_stopped = True
        for pattern in list(self._patterns):
            self._keep_all(self._names(pattern, pattern.matches(self._runs)))
        # A restored copy would take the place of a newer version that was saved from another directory.
        own = (path for path in files_below(self._folder) if os.path.isfile(path) and not is_restored(path))
        self._keep_all(
            {path: os.path.relpath(path, self._folder) for path in own if not path.endswith(BACKUP_SUFFIX)}
        )


class Files(SavedFiles):
    """The methods of the stand-in's run that are about files."""

    def __init__(self, ours: OurRun, root: Any = None) -> None:
        root = os.path.expanduser(root or os.environ.get("WANDB_DIR") or ".")
        if "://" in str(root):
            say_once("wandb", "dir", "it is a URL, so run.dir is in the working directory instead")
            root = "."
        root = os.path.abspath(root)
        name = "run-%s-%s" % (time.strftime("%Y%m%d_%H%M%S"), util.generate_id())
        super().__init__(ours, os.path.join(root, "wandb", name, "files"))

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

    @property
    def sync_dir(self) -> str:
        return os.path.dirname(self.dir)

    def upsert_artifact(self, artifact_or_path: Any, *_: Any, **__: Any) -> Any:
        return _not_logged("upsert_artifact", artifact_or_path)

    def finish_artifact(self, artifact_or_path: Any, *_: Any, **__: Any) -> Any:
        return _not_logged("finish_artifact", artifact_or_path)

    def link_artifact(self, artifact: Any, *_: Any, **__: Any) -> Any:
        return _not_logged("link_artifact", artifact)

    def link_model(self, path: Any, *_: Any, **__: Any) -> Any:
        return _not_logged("link_model", path)

    def log_artifact(
        self, artifact_or_path: Any, name: str | None = None, type: str | None = None,
        aliases: Any = None, tags: Any = None, **_: Any,
    ) -> Any:
        """Logs a version of an `Artifact`, or of a file, a directory or a URI, and returns the artifact."""
        artifact = artifact_or_path
        if isinstance(artifact, (str, os.PathLike)):
            path = os.fspath(artifact)
            last = os.path.basename(path.rstrip("/"))
            artifact = Artifact(name or "run-%s-%s" % (getattr(self, "id", ""), last), type or "unspecified")
            if "://" in path:
                artifact.add_reference(path)
            else:
                artifact.add_file(path, policy="immutable")  # The snapshot follows at once.
        return artifacts.log_artifact(self._ours, artifact, aliases, tags)

    def log_model(
        self, path: Any, name: str | None = None, aliases: Any = None, *_: Any, **__: Any
    ) -> None:
        self.log_artifact(path, name, "model", aliases)

    def use_artifact(
        self, artifact_or_name: Any, type: str | None = None, aliases: Any = None, **_: Any
    ) -> Any:
        return artifacts.use_artifact(self._ours, artifact_or_name, type, aliases)

    def use_model(self, name: str) -> str | None:
        try:
            return artifacts.use_model(self._ours, name)
        except Error:
            if isinstance(self._ours, SilentRun):
                return None
            raise

    def log_code(
        self,
        root: Any = ".",
        name: str | None = None,
        include_fn: Callable[..., Any] | None = None,
        exclude_fn: Callable[..., Any] | None = None,
    ) -> Any:
        """Python files below `root`, or those that `include_fn` takes."""
        takes = include_fn or (lambda path: path.endswith(".py"))
        code = Artifact(name or "code", "code")
        for path in files_below(str(root)):
            if takes(path) and not (exclude_fn is not None and exclude_fn(path)):
                log_copy(self._ours, path, "%s/%s" % (code.name, os.path.relpath(path, str(root))), "code")
        return code


def _not_logged(method: str, given: Any) -> Artifact:
    missing("wandb", "run." + method)
    return given if isinstance(given, Artifact) else Artifact(os.path.basename(str(given)))


def _fallback_directory(run_dir: str | None) -> str:
    """For a read-only working directory: beside rankzero's runs, and only as a last resort in /tmp."""
    if run_dir is not None:
        parent = os.path.join(os.path.dirname(run_dir), ".wandb")
        with suppress(OSError):
            os.makedirs(parent, exist_ok=True)
            return mkdtemp(prefix="run-", dir=parent)
    return mkdtemp(prefix="rankzero-wandb-")
