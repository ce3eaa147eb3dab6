"""What a run says of the experiment beside metrics, parameters and texts: assets, counts and facts."""
import threading
from typing import Any, Callable, Dict, Iterable, Mapping, Optional, Sequence

from .._base.format import Kind, json_bytes
from .._base.interrupts import is_foreign
from .._base.limits import NAME_CODEPOINTS_MAX, RECORD_BYTES_MAX
from .._base.texts import as_utf8
from .._base.values import is_name, plain, step_of
from .._journal.native import RunState
from .._journal.writer import Journal, now_ms
from .._media.assets import asset_body, is_facts
from ..types import Run
from .arguments import forgiving
from .refusals import Refusals
from .steps import Steps, next_step, take
from .versions import NONE, Artifact, artifact_body, failed_body, use_body

PAYLOAD_BYTES_MAX = RECORD_BYTES_MAX - 1024
"""Room for the frame of the record."""
NAME_BYTES_MAX = 12 * NAME_CODEPOINTS_MAX + 100
"""Of a name in JSON, with a step."""


class Beside(Run, RunState):
    """The part of a recorder that needs nothing of its journal but that a payload is written."""

    _journal: Journal

    def __init__(self, directory: str) -> None:
        self._dir = directory
        """Parent of the run directories."""
        self._refusals = Refusals()
        self._lock = threading.RLock()
        self._silent = False
        self._ended = False
        self._step = -1
        """The current one: that of the last log(), or of a resume() since; -1 before the first."""
        self._counted = Steps()
        """Of histograms and confusion matrices, which may be called as metrics are."""
        self._versions: Dict[str, int] = {}
        """How often each artifact was said without a step."""
        self._last_artifact: Optional[str] = None
        self._began = now_ms()

    def _between(self, what: str, value: Any, write: Callable[[], bool]) -> None:
        raise NotImplementedError

    def _payload(self, kind: int, body: Dict[str, Any]) -> bool:
        raise NotImplementedError

    @forgiving
    def asset(
        self, source: Any, name: Optional[str] = None, type: str = "asset", step: Optional[int] = None,
        metadata: Optional[Mapping[str, Any]] = None,
    ) -> None:
        body: Dict[str, Any] = {}
        # Outside the lock, which log() of other threads waits for.
        try:
            if not (self._silent or self._ended):
                if step is None and self._step >= 0:
                    step = self._step
                body = asset_body(self._dir, source, name, type, step, metadata)
        except Exception as error:
            if is_foreign(error):
                raise
            with self._lock:
                return self._refusals.fail("asset", str(error) or error.__class__.__name__)
        self._between("asset", None, lambda: self._payload(Kind.asset, body))

    @forgiving
    def artifact(
        self, name: str = "", path: Any = None, type: str = "model", step: Optional[int] = None,
        aliases: Iterable[str] = (), metadata: Optional[Mapping[str, Any]] = None,
        sharded: Optional[bool] = None, policy: str = "mutable",
    ) -> Artifact:
        try:
            if self._silent or self._ended:
                self._between("artifact", None, lambda: True)
                return NONE
            body = artifact_body(self._dir, name, path, type, step, aliases, metadata, sharded, policy)
            if "path" in body:
                body.update(self._snapshot(name, body["path"], body.get("sharded"), policy != "immutable"))
                body["path"] = as_utf8(body["path"])
        except Exception as error:
            if is_foreign(error):
                raise
            why = str(error) or error.__class__.__name__
            with self._lock:
                self._refusals.fail("artifact", why)
            failed = failed_body(name, step, why)
            if failed is not None:
                self._between("artifact", None, lambda: self._payload(Kind.artifact, failed))
            return NONE
        with self._lock:
            self._last_artifact = name
            call = self._versions.get(name, 0)
            if body["step"] is None:
                self._versions[name] = call + 1
                if self._step >= 0:
                    body["current"] = self._step
            body["call"] = call
        self._between("artifact", None, lambda: self._payload(Kind.artifact, body))
        return Artifact(lambda: self.dir, name, body["step"], call, self._began)

    def _snapshot(self, name: str, path: str, sharded: Optional[bool], copy: bool) -> Dict[str, Any]:
        from .._media.snapshot import take_snapshot  # Trainers start without it.

        def warn(message: str) -> None:
            with self._lock:
                self._refusals.warn("artifact %s: %s" % (name, message))

        return take_snapshot(path, self._dir, self._journal.instance, self.rank, sharded, copy, warn)

    @forgiving
    def use(self, reference: str = "") -> Optional[str]:
        try:
            body, path = use_body(self, self._dir, reference)
        except Exception as error:
            if is_foreign(error):
                raise
            with self._lock:
                self._refusals.fail("use", str(error) or error.__class__.__name__)
            return None
        self._between("use", None, lambda: self._payload(Kind.artifact, body))
        return path

    @forgiving
    def histogram(self, name: str, values: Any, step: Optional[int] = None) -> None:
        from .._media.histogram import histogram_of

        self._say_counts("histogram", name, step, lambda: histogram_of(values))

    @forgiving
    def confusion(
        self, name: str, actual: Any, predicted: Any = None, labels: Optional[Sequence[Any]] = None,
        step: Optional[int] = None,
    ) -> None:
        from .._media.confusion import confusion_of

        self._say_counts("confusion", name, step, lambda: confusion_of(actual, predicted, labels))

    def _say_counts(self, what: str, name: Any, step: Any, make: Callable[[], Dict[str, Any]]) -> None:
        counts: Dict[str, Any] = {}
        number = None if step is None else step_of(step)
        # Outside the lock, as in asset().
        try:
            if not is_name(name):
                raise ValueError("a name must be a str of 1 to 1,024 characters")
            if step is not None and number is None:
                raise ValueError("its step must be a whole number from 0 to 2^53-1")
            if not (self._silent or self._ended):
                counts = make()
                if len(json_bytes(counts)) > PAYLOAD_BYTES_MAX - NAME_BYTES_MAX:
                    raise ValueError("it has too many classes for a record of 1 MiB")
        except Exception as error:
            if is_foreign(error):
                raise
            with self._lock:
                return self._refusals.fail(what, "'%s': %s" % (name, str(error) or error.__class__.__name__))

        def write() -> bool:
            spans = self._counted.some_of([what + name])
            if number is None:
                self._step = next_step(spans, self._step)
            else:
                take(spans, number)
                self._step = number
            return self._payload(Kind.counts, {"name": name, "step": self._step, what: counts})

        self._between(what, None, write)

    @forgiving
    def html(self, text: str) -> None:
        self.asset(text.encode("utf-8", "replace") if isinstance(text, str) else None, "html", "html")

    @forgiving
    def other(self, key: str, value: Any) -> None:
        self._say_facts("other", lambda: {"others": {key: value}})

    @forgiving
    def tags(self, tags: Iterable[str]) -> None:
        self._say_facts("tags", lambda: {"tags": [tags] if isinstance(tags, str) else list(tags)})

    @forgiving
    def name(self, text: str) -> None:
        self._say_facts("name", lambda: {"name": text})

    def _say_facts(self, what: str, body: Callable[[], Dict[str, Any]]) -> None:
        def write() -> bool:
            copy = plain(body(), lambda why: self._refusals.placeholder(what, why))
            return (
                is_facts(copy) and len(json_bytes(copy)) <= PAYLOAD_BYTES_MAX
                and self._payload(Kind.facts, copy)
            )

        self._between(what, None, write)
