"""The runs and files that `wandb.Api` returns."""

import os
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from importlib import import_module
from typing import Any, TextIO

from ...._base import active_run
from ...._logger.settling import settle
from ....errors import RankzeroError
from ....types import SilentRun
from ... import versions
from ...shims import missing, say_once
from ...stored_runs import Json, Listing, Steps, StoredRun
from .. import restore
from ..artifacts import artifact_of, comm_error
from ..session import Session
from .history import rows_of, sampled
from .summary import Summary, last_step, summary_of

STATES = {"lost": "crashed", "partial": "crashed", "interrupted": "crashed", "silent": "crashed"}
"""Where wandb has another word for the status of an ended run, or for the state of another."""


@contextmanager
def reading() -> Iterator[None]:
    """Scripts expect wandb's error from a call that cannot get its answer."""
    try:
        yield
    except (RankzeroError, OSError) as error:
        raise comm_error(str(error)) from error


class _Readable:
    """The methods of a run that read its stored data."""

    _stored: StoredRun
    entity: str
    project: str
    id: str

    @property
    def path(self) -> list[str]:
        return [self.entity, self.project, self.id]

    @property
    def lastHistoryStep(self) -> int:
        with reading():
            return last_step(self._stored)

    def history(
        self,
        samples: int = 500,
        keys: list[str] | None = None,
        x_axis: str = "_step",
        pandas: bool = True,
        stream: str = "default",
    ) -> Any:
        """Returns evenly sampled rows, as a DataFrame or a list of dicts.

        Args:
            samples: The maximum number of rows.
            keys: Returns only these columns, and only the rows that have all of them.
            x_axis: With `keys`, another required column.
            pandas: Whether to return a DataFrame, if pandas is installed.
            stream: Only `default` is supported.
        """
        rows: list[Json] = []
        if stream == "default":
            rows = sampled(self._rows([x_axis, *_checked(keys)] if keys else None), int(samples))
        else:
            why = "it is not supported and returns no rows. Use rankzero.read().rows('sys/*')"
            say_once("wandb", "history(stream=%r)" % stream, why)
        if pandas:
            with suppress(ImportError):
                return import_module("pandas").DataFrame.from_records(rows)
        return rows

    def scan_history(
        self,
        keys: list[str] | None = None,
        page_size: Any = None,
        min_step: int | None = None,
        max_step: int | None = None,
        *_: Any,
        **__: Any,
    ) -> list[Json]:
        """Returns all rows.

        Args:
            keys: Returns only these keys and `_step`, and only the rows that have all of them.
            page_size: Ignored.
            min_step: The first step.
            max_step: The step after the last.
        """
        first, last = max(0, int(min_step or 0)), None if max_step is None else int(max_step) - 1
        return [] if last is not None and last < first else self._rows(keys and _checked(keys), (first, last))

    def _rows(self, keys: list[str] | None, steps: Steps = None) -> list[Json]:
        with reading():
            return rows_of(self._stored, keys, steps)

    def file(self, name: str) -> "File":
        """Returns a saved file. As in wandb, only its `download()` fails if there is no such file.

        Args:
            name: The name under which it was saved.
        """
        return File(self, name)

    def files(
        self, names: list[str] | None = None, pattern: str | None = None, *_: Any, **__: Any
    ) -> list["File"]:
        """Returns the saved files and media, sorted by name.

        Args:
            names: Returns only the files with these names.
            pattern: Returns only the names that match it, where `%` is any text and `_` any character.
        """
        if names and pattern:
            raise ValueError("names and pattern cannot be combined. Pass one of them.")
        like = "".join({"%": ".*", "_": "."}.get(char) or re.escape(char) for char in pattern or "%")
        wanted = [names] if isinstance(names, str) else names
        with reading():
            saved = restore.saved_files(self._stored.assets()[0])
        return [
            File(self, name, saved[name]["size"])
            for name in sorted(saved)
            if (name in wanted if wanted else re.fullmatch(like, name, re.DOTALL))
        ]

    def logged_artifacts(self, *_: Any, **__: Any) -> list[Any]:
        """Returns the artifact versions that the run has logged."""
        with reading():
            run = active_run.get() or SilentRun(0, 1, 0, "")
            logged = versions.logged_by(run, self._stored.reader.dir)
        return [artifact_of(one, versions.original(one.facts["name"])) for one in logged]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "Api run." + name)

    def __repr__(self) -> str:
        return "<Run %s (%s)>" % ("/".join(self.path), self.state)


def _checked(keys: Any) -> list[str]:
    if not isinstance(keys, (list, tuple)) or not all(isinstance(key, str) for key in keys):
        raise comm_error("keys is %r, so no rows are read. Pass a list of strings." % (keys,))
    return list(keys)


class Run(_Readable):
    """A stored run, as wandb's `apis.public.Run`."""

    def __init__(self, stored: StoredRun, entity: str) -> None:
        listed, others = stored.listed, stored.listed.get("others", {})
        self._stored = stored
        self._sweep_id: str | None = others.get("sweep_id") or listed["group"]
        self.entity = entity
        self.project = listed["project"]
        self.group: str | None = listed["group"]
        self.tags: list[str] = listed["tags"]
        self.job_type: str | None = others.get("job_type")
        self.config: Json = listed["params"]
        self.created_at = _iso(listed["startedAt"] / 1000 if listed["startedAt"] else None)
        status = listed["status"] if listed["state"] == "ended" else None
        self.state: str = STATES.get(status or listed["state"], status or "running")

    @cached_property
    def id(self) -> str:  # type: ignore[override]
        """The ID that the script saw."""
        with reading():
            return next(iter(self._stored.aliases), self._stored.key)

    @cached_property
    def name(self) -> str:
        return str(self._stored.listed["name"] or self.id)

    @cached_property
    def summary(self) -> Summary:
        with reading():
            return summary_of(self._stored)


class Runs(list[Run]):
    """A list of runs, as wandb's `apis.public.Runs`."""

    def histories(
        self,
        samples: int = 500,
        keys: list[str] | None = None,
        x_axis: str = "_step",
        format: str = "default",
        stream: str = "default",
    ) -> Any:
        """Returns the rows of each run's `history()`, with the run's ID as `run_id`.

        Args:
            samples: The maximum number of rows per run.
            keys: As for `history()`.
            x_axis: As for `history()`.
            format: `default` for a list of dicts, or `pandas` or `polars` for a DataFrame.
            stream: As for `history()`.
        """
        if format not in ("default", "pandas", "polars"):
            raise ValueError("format is %r. Pass 'default', 'pandas' or 'polars'." % (format,))
        rows = [
            {**row, "run_id": run.id}
            for run in self
            for row in run.history(samples, keys, x_axis, False, stream)
        ]
        if format == "default":
            return rows
        names = sorted({name for row in rows for name in row})
        if format == "pandas":
            return import_module("pandas").DataFrame.from_records(rows, columns=names)
        # By default, polars takes the columns and their types from the first 100 rows.
        return import_module("polars").DataFrame(rows, infer_schema_length=None).select(names)


class OpenRun(_Readable):
    """The caller's own run, which may be stored on another node."""

    def __init__(self, session: Session, entity: str, project: str) -> None:
        described = session.described
        self._ours = session.run
        self.entity, self.project, self.id = entity, project, session.id
        self.name: str = session.run._known_name() or described["name"] or session.id
        self.state = "running"
        self.group: str | None = described["group"]
        self.tags: list[str] = list(described["tags"])
        self.job_type = session.job_type
        self.config: Json = dict(session.run.config)
        self.summary = Summary(session.summary._as_dict())
        self.created_at = _iso(session.opened_at)

    @property
    def _stored(self) -> StoredRun:  # type: ignore[override]
        settle(self._ours, in_status=True)
        run_id = self._ours.id
        found = next((one for one in Listing("wandb").runs if one.reader.id == run_id), None)
        if found is None:
            raise comm_error("The data of run %s is not on this node. Read it on rank 0's node." % self.id)
        return found


def _iso(seconds: float | None) -> str | None:
    return None if seconds is None else time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


class File:
    """A file that a run has saved."""

    def __init__(self, run: _Readable, name: str, size: int | None = None) -> None:
        self._run = run
        self.name = name
        self._size = size

    @property
    def size(self) -> int:
        """In bytes. As in wandb, it is 0 if there is no such file."""
        if self._size is None:
            self._size = sum(one._size or 0 for one in self._run.files([self.name]))
        return self._size

    def download(
        self, root: Any = ".", replace: bool = False, exist_ok: bool = False, *_: Any, **__: Any
    ) -> TextIO:
        """Copies the last saved version, and opens the copy. Raises `CommError` if that fails.

        Args:
            root: The directory of the copy.
            replace: Whether to overwrite an existing file.
            exist_ok: Whether to open an existing file instead.
        """
        path = os.path.abspath(os.path.join(root, self.name))
        with reading():
            if replace or not os.path.exists(path):
                try:
                    restore.download(self._run._stored.reader.dir, self.name, path)
                except LookupError as error:
                    raise comm_error("%s cannot be downloaded: %s" % (self.name, error)) from None
            elif not exist_ok:
                raise comm_error("%s already exists. Pass replace=True or exist_ok=True." % path)
            return open(path)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("wandb", "Api file." + name)
