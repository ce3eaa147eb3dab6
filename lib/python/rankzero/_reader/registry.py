"""Versions of models, data sets and other files, through the command line of rankzero.

In: references as the command line takes them: `net` (the newest complete version), `net:3`, `net:production`.
Out: what `rankzero artifacts … --json` prints. Invariant: each call tells, or changes, the present state.
"""
import builtins
import copy
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from typing import Any, Union

from .._base.texts import as_native
from ..errors import RankzeroError
from .frames import command_of, judge

Path = Union[str, "os.PathLike[str]"]
Version = dict[str, Any]
"""`name`, `version`, `type`, `state`, `aliases`, `tags`, `run`, `step`, `metrics`, `files`, `bytes`, …"""


class Artifacts:
    """The artifact registry, from `artifacts()`. Methods raise `RankzeroError` on failure.

    A version is written as `net` (the newest complete one), `net:3` or `net:production`. Results are what
    `rankzero artifacts --json` prints.
    """

    def __init__(self, dir: Path | None, project: str | None = None) -> None:
        self._project = [] if project is None else ["--project=%s" % project]
        self._below = [] if dir is None else ["--dir", os.path.expanduser(os.fspath(dir))]
        self._remote: list[str] = []

    def list(self, name: str | None = None, by: str = "name") -> list[dict[str, Any]]:
        """Lists the versions of an artifact or, without a name, the storage used in bytes.

        Args:
            name: The name of the artifact.
            by: Without a name, how to group the storage: `name`, `run` or `type`.
        """
        return self._all("list", "--by=%s" % by, *([] if name is None else ["--", name]))

    def get(self, version: str, out: Path) -> str:
        """Copies the files of a version, all or none, and returns the absolute path of `out`.

        Args:
            version: The version.
            out: A directory that is empty or does not exist.
        """
        place = os.fspath(out)
        if "://" not in place:  # The command refuses a URL.
            place = os.path.abspath(os.path.expanduser(place))
        path: str = self._one("get", "--out", place, "--", version)["out"]
        return as_native(path)

    def alias(self, version: str, alias: str) -> Version:
        """Points an alias at a version, and returns the version.

        Args:
            version: The version.
            alias: The alias to create or move.
        """
        return self._one("alias", "--", version, alias)

    def tag(self, version: str, tags: Mapping[str, str | None]) -> Version:
        """Sets tags on a version, and returns the version.

        Args:
            version: The version.
            tags: Keys and values. None removes a tag.
        """
        return self._one("tag", "--", version, *("%s=%s" % (key, value or "") for key, value in tags.items()))

    def diff(self, before: str, after: str) -> dict[str, Any]:
        """Returns the files that were `added`, `removed` and `changed`, and how many are the `same`.

        Args:
            before: The earlier version.
            after: The later version.
        """
        return self._one("diff", "--", before, after)

    def check(self, version: str | None = None, run: str | None = None) -> builtins.list[dict[str, Any]]:
        """Checks whether referenced external data has changed. By default, checks all current references.

        Args:
            version: Check only the references of this version.
            run: Check only the references that this run has read.

        Returns:
            For each reference, its `state` (`same`, `changed` or `unknown`) and the files that were `added`,
            `removed` and `changed`.
        """
        of_run = [] if run is None else ["--run=%s" % run]
        return self._all("check", "--exit-zero", *of_run, *([] if version is None else ["--", version]))

    def lineage(self, version: str) -> dict[str, Any]:
        """Returns the `version`, what it was `madeFrom` and what it was `usedBy`.

        Args:
            version: The version.
        """
        return self._one("lineage", "--", version)

    def gc(self, keep: Sequence[str] | None = None, dry_run: bool = False) -> dict[str, Any]:
        """Deletes the versions that no retention rule keeps.

        Args:
            keep: Retention rules, such as `net: last 5`. Defaults to the `keep` setting.
            dry_run: Only report what would be deleted.
        """
        rules = [] if keep is None else ["--keep=%s" % rule for rule in keep]
        return self._one("gc", *rules, *(["--dry-run"] if dry_run else []))

    def audit(self) -> builtins.list[dict[str, Any]]:
        """Returns the audit log: who moved aliases, set tags and deleted versions, and when."""
        return self._all("audit")

    def remote(self, url: str) -> "Artifacts":
        """Returns the registry in a bucket, which supports `push`, `list`, `get`, `alias`, `gc` and `audit`.

        Its methods raise `RankzeroError` with the code `CONFIG` without AWS credentials, and `STORAGE` if the
        server fails.

        Args:
            url: The location, as `s3://bucket/prefix`.
        """
        other = copy.copy(self)
        other._remote = ["--remote=%s" % url]
        return other

    def push(self, *versions: str) -> dict[str, Any]:
        """Uploads versions to the bucket of `remote()`, or else to `RANKZERO_S3_URL`.

        Args:
            *versions: The versions to upload. Defaults to all.

        Returns:
            The `versions` with their numbers in the bucket, and the blobs and bytes that were `sent`.
        """
        return self._one("push", "--", *versions)

    def _one(self, *words: str) -> dict[str, Any]:
        first, *_ = self._ask(words)
        return first

    def _all(self, *words: str) -> builtins.list[dict[str, Any]]:
        answers = self._ask(words)  # Returned at once it would be one frame less below the user.
        return answers

    def _ask(self, words: Sequence[str]) -> builtins.list[dict[str, Any]]:
        name, *more = words
        if self._remote and name not in ("push", "list", "get", "alias", "gc", "audit"):
            raise RankzeroError("USAGE",
                                "%s() is not supported on a remote store" % name, "Call it without remote().")
        more = self._remote + ([] if name == "audit" else self._project) + more
        argv = [*command_of("manage artifact versions"), "artifacts", name, "--json", *self._below, *more]
        try:
            done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, check=False)
        except OSError as error:
            raise RankzeroError(
                "NOT_EXECUTABLE", "%s cannot be started: %s" % (argv[0], error.strerror),
                "Set RANKZERO_CLI to the path of the rankzero command.",
            ) from None
        judge(argv, done.returncode, True, done.stderr.decode("utf-8", "replace"))
        return [json.loads(line) for line in done.stdout.splitlines()]
