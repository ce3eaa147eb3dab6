"""Records everything but metrics: parameters, text, assets, artifacts, histograms and run metadata.

Slow work, such as copying files and counting values, happens outside the lock that log() needs.
"""
import os
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, Set, Tuple

from .._base.format import Kind, json_bytes
from .._base.interrupts import is_foreign
from .._base.limits import NAME_CODEPOINTS_MAX, TAGS_MAX
from .._base.texts import as_utf8
from .._base.values import cut_text, is_name, plain, step_of
from .._media.assets import asset_body, is_facts
from ..errors import RankzeroError
from .marks import ATTACHED, CONTINUED, CountedStep, mark_current, mark_media, with_placement
from .pending_values import PendingValues
from .recorder import PAYLOAD_BYTES_MAX, Recorder
from .refusals import UNLOGGED_MAX, WHY_SHOWN_MAX
from .steps import Steps, next_step, take
from .summary import UNASSIGNED
from .versions import NONE, Artifact, Assembled, artifact_body, failed_body, use_body

if TYPE_CHECKING:
    from .alerts import AlertLimiter
    from .answers import Answers

NAME_BYTES_MAX = 12 * NAME_CODEPOINTS_MAX + 100
"""The size of a name in JSON, with a step."""
UNKNOWN_STEP = ("it was first saved before any run.log(), so its step is unknown and its versions get "
                "no metrics. Pass step to run.artifact()")


Label = Optional[Mapping[str, Any]]
"""How comet_ml would have sent a record (_compat/comet/labels.py)."""


def _labelled(label: Label) -> Dict[str, Any]:
    return {} if label is None else {"comet": label}


def _marked(mark: int, field: str = "call") -> Dict[str, int]:
    return {field: mark} if mark else {}


class Attachments:
    def __init__(self, recorder: Recorder, pending: PendingValues, directory: str) -> None:
        """`directory` is the parent of the run directories."""
        self._recorder = recorder
        self._pending = pending
        self._dir = directory
        self._answers: Optional[Answers] = None
        self._serial = 0
        self._calls: Dict[Tuple[str, Optional[int]], int] = {}
        """How often each artifact was logged at each step, or without one."""
        self._saved_first: Set[str] = set()
        """Artifacts logged without a step before any log(), so their metrics may follow each save."""
        self.steps = Steps()
        """The steps of histograms and confusion matrices, whose names may equal those of metrics."""
        self.assigned: Dict[str, Any] = {}
        """Values that were assigned to `run.summary`."""
        self.last_artifact: Optional[str] = None
        self._tags: Set[str] = set()
        self._unlogged: Set[str] = set()
        self._alerts: Optional[AlertLimiter] = None

    def params(self, values: Mapping[str, Any], label: Label = None) -> None:
        recorder, more = self._recorder, _labelled(label)

        def write() -> bool:
            copy = plain(values, partial(recorder.refusals.placeholder, "params"))
            if not isinstance(copy, dict):
                return False
            for body in ({"params": copy, **more}, {"params": copy}):
                if len(json_bytes(body)) <= PAYLOAD_BYTES_MAX:
                    return recorder.payload(Kind.params, body)
            # One by one, so that a single large value does not take the others with it.
            written = [
                recorder.payload(Kind.params, {"params": self._fitted("params", name, value)})
                for name, value in copy.items()
            ]
            return all(written)

        recorder.submit("params", values, write)

    def _fitted(self, call: str, name: str, value: Any) -> Dict[str, Any]:
        if len(json_bytes({name: value})) <= PAYLOAD_BYTES_MAX:
            return {name: value}
        self._recorder.refusals.placeholder(call, "'%.200s' exceeds the size limit of 1 MB" % name)
        return {name[:NAME_CODEPOINTS_MAX]: "[too large]"}

    def text(self, line: str) -> None:
        self._recorder.submit("text", line, lambda: self._recorder.payload(Kind.text, cut_text(str(line))))

    def alert(self, title: Any, text: Any, level: Any, wait: Any) -> None:
        from .alerts import AlertLimiter  # Lazy, for a fast start-up.

        recorder = self._recorder

        def write() -> bool:
            self._alerts = self._alerts or AlertLimiter(recorder.refusals.warn)
            step = recorder.state._step
            body = self._alerts.admit(title, text, level, wait, step, monotonic())
            return body is None or recorder.payload(Kind.facts, {**body, **_marked(self._mark_now(step))})

        recorder.submit("alert", title, write)

    def write_dropped_alerts(self) -> None:
        """Called at the end of the run, with `_busy` set."""
        body = None if self._alerts is None else self._alerts.take_dropped()
        if body:
            self._recorder.payload(Kind.facts, body)

    def assign(self, key: str, value: Any) -> None:
        """Stores `run.summary[key] = value`."""
        recorder = self._recorder

        def write() -> bool:
            if not is_name(key):
                return False
            if value is UNASSIGNED:
                self.assigned[key] = value
                return recorder.payload(Kind.facts, {"unassigned": key})
            body = {"summary": plain({key: value}, partial(recorder.refusals.placeholder, "run.summary"))}
            if len(json_bytes(body)) > PAYLOAD_BYTES_MAX:
                return False
            self.assigned[key] = value
            return recorder.payload(Kind.facts, body)

        recorder.submit("run.summary", key, write)

    def facts(self, what: str, given: Any, body: Callable[[], Dict[str, Any]]) -> None:
        """Records the name, tags or other metadata of the run. A warning shows `given`."""
        recorder = self._recorder

        def write() -> bool:
            copy = plain(body(), partial(recorder.refusals.placeholder, what))
            if what == "other":
                copy["others"] = self._fitted(what, *copy["others"].popitem())
            if what == "tags" and is_facts(copy):
                self._note_tags(copy["tags"])
            return (
                is_facts(copy) and len(json_bytes(copy)) <= PAYLOAD_BYTES_MAX
                and recorder.payload(Kind.facts, copy)
            )

        recorder.submit(what, given, write)

    def _note_tags(self, tags: List[str]) -> None:
        for tag in tags:
            if len(self._tags) == TAGS_MAX and tag not in self._tags:
                line = "tag '%.200s' and later ones are not stored: a run has at most %d tags"
                self._recorder.refusals.warn(line % (tag, TAGS_MAX), "tags")
            else:
                self._tags.add(tag)

    def asset(
        self, source: Any, name: Optional[str], kind: str, step: Optional[int],
        metadata: Optional[Mapping[str, Any]], label: Label = None,
    ) -> None:
        given = step
        if step is None and self._recorder.state._step >= 0:
            step = self._recorder.state._step
        body = self.store_asset(source, name, kind, step, metadata, self.note_unlogged)
        if body is not None:
            self._submit_asset({**body, **_labelled(label)}, given)

    def store_asset(
        self, source: Any, name: Optional[str], kind: str, step: Optional[int],
        metadata: Optional[Mapping[str, Any]], on_failure: Callable[[Any, str], None],
    ) -> Optional[Dict[str, Any]]:
        """Copies the content to the store and returns the body of its record, or None after a warning."""
        try:
            return asset_body(self._dir, source, name, kind, step, metadata) if self._recorder.is_open else {}
        except Exception as error:
            on_failure(name or source, self._fail("asset", error))
            return None

    def record_asset(self, body: Dict[str, Any], is_background: bool = False) -> None:
        """Records an asset that was stored earlier, by default at the current step.

        A background copy is no call of the script, so it has no counterpart on other ranks.
        """
        given = body.get("step")
        if given is None and self._recorder.state._step >= 0:
            body = {**body, "step": self._recorder.state._step}
        self._submit_asset(body, given, is_background)

    def _submit_asset(self, body: Dict[str, Any], given: Any, is_background: bool = False) -> None:
        """`given` is the `step` argument of the call."""
        state, step = self._recorder.state, body.get("step")

        def write() -> bool:
            mark = 0
            if step is not None and is_background:
                mark = self._mark_now(step)
            elif step is not None and (given is None or type(given) is CountedStep):
                self._follow_pending()
                mark = (given is None and mark_current(state, step)) or mark_media(state, step)
            return self._recorder.payload(Kind.asset, {**body, **_marked(mark)})

        self._recorder.submit("asset", None, write)

    def _follow_pending(self) -> None:
        """A marked record may be attached to the previous marked call, which must be written first."""
        if self._pending.first_mark():
            self._pending.settle()

    def _mark_now(self, step: int) -> int:
        """As `mark_current`, for a record that must not wait for a device, which may hang."""
        if self._pending.first_mark() and self._pending.have_arrived():
            self._pending.settle()
        mark, overtaken = mark_current(self._recorder.state, step), self._pending.first_mark()
        return with_placement(overtaken, ATTACHED) if mark and overtaken else mark

    def artifact(
        self, name: str, path: Any, kind: str, step: Optional[int], aliases: Iterable[str],
        metadata: Optional[Mapping[str, Any]], sharded: Optional[bool], policy: str,
        keep_agent: Callable[[], bool],
    ) -> Artifact:
        from .answers import Answers  # Lazy, for a fast start-up.

        recorder = self._recorder
        try:
            if not recorder.is_open:
                recorder.submit("artifact", None, lambda: True)
                return NONE
            body = artifact_body(self._dir, name, path, kind, step, aliases, metadata, sharded, policy)
            if "path" in body:
                more = (path.references, path.on_fallback) if isinstance(path, Assembled) else ()
                copy = policy != "immutable"
                body.update(self._snapshot(name, body["path"], body.get("sharded"), copy, *more))
                body["path"] = as_utf8(body["path"])
            if isinstance(path, Assembled) and path.api:
                body["api"] = path.api
        except Exception as error:
            failed = failed_body(name, step, self._fail("artifact", error))
            if failed is not None:
                self._submit("artifact", Kind.artifact, failed)
            return NONE
        with recorder.lock:
            self.last_artifact = name
            self._number_call(name, body, takes_step=not isinstance(path, Assembled))
            body["serial"], self._serial = self._serial, self._serial + 1
            answers = self._answers = self._answers or Answers(keep_agent)
            answers.ask(recorder.journal.path, body["serial"])
        recorder.submit("artifact", None, partial(self._write_artifact, body))
        return Artifact(partial(answers.get, body["serial"]), name, body["step"])

    def _write_artifact(self, body: Dict[str, Any]) -> bool:
        mark = 0
        if "current" in body:
            self._follow_pending()
            mark = mark_current(self._recorder.state, body["current"])
        return self._recorder.payload(Kind.artifact, {**body, **_marked(mark, "currentCall")})

    def use(self, reference: str, look_up: Callable[[str], Any]) -> Optional[str]:
        body, path = self.resolve(reference, look_up)
        if body is not None:
            self._submit("use", Kind.artifact, body)
        return path

    def resolve(
        self, reference: str, look_up: Callable[[str], Any]
    ) -> Tuple[Optional[Dict[str, Any]], Optional[str]]:
        """Returns the body of the record of `use()`, and its result. Both are None after a warning."""
        try:
            return use_body(look_up, reference)
        except RankzeroError:
            raise  # None would tell the script that the version does not exist.
        except Exception as error:
            self._fail("use", error)
            return None, None

    def counts(
        self, what: str, name: Any, step: Any, make: Callable[[], Dict[str, Any]], label: Label = None
    ) -> None:
        """Records a histogram or a confusion matrix."""
        recorder = self._recorder
        parts: List[Dict[str, Any]] = []
        number = None if step is None else step_of(step)
        try:
            if not is_name(name):
                raise ValueError("a name must be a str of 1 to 1,024 characters")
            if step is not None and number is None:
                raise ValueError("its step must be an integer from 0 to 2^53-1")
            if recorder.is_open:
                parts = [make()]
                if len(json_bytes(parts[0])) > PAYLOAD_BYTES_MAX - NAME_BYTES_MAX:
                    from .._media.confusion import parts_of

                    parts = parts_of(parts[0])
        except Exception as error:
            self._fail(what, error, name)
            return

        def write() -> bool:
            state, spans = recorder.state, self.steps.some_of([what + name])
            state._settle(number is not None)  # type: ignore[attr-defined]
            if number is None:
                state._step = next_step(spans, state._step)
            else:
                take(spans, number)
                state._step = number
            mark = 0
            if step is None or type(step) is CountedStep:
                self._follow_pending()
                mark = mark_media(state, state._step)
            else:
                state._named_step = state._step
            named = {"name": name, "step": state._step, **_labelled(label)}
            for part in parts:
                if not recorder.payload(Kind.counts, {**named, what: part, **_marked(mark)}):
                    return False
                mark = mark and with_placement(mark, CONTINUED)
            return True

        recorder.submit(what, None, write)

    def _number_call(self, name: str, body: Dict[str, Any], takes_step: bool) -> None:
        """Adds the fields that match the calls of different ranks, and the default step."""
        step, current = body["step"], self._recorder.state._step
        count = self._calls.get((name, step), 0)
        self._calls[name, step] = count + 1
        if step is not None:
            body.update(call=0, repeat=count)
            return
        body.update(call=count, repeat=0)
        if current < 0:
            self._saved_first.add(name)
        elif name in self._saved_first:
            if takes_step:  # The calls of wandb and Comet have no such argument.
                self._recorder.refusals.warn("artifact %s: %s" % (name, UNKNOWN_STEP))
        else:
            body["current"] = current

    def _snapshot(
        self, name: str, path: str, sharded: Optional[bool], copy: bool, *more: Any
    ) -> Dict[str, Any]:
        from .._media.snapshot import take_snapshot  # Lazy, for a fast start-up.

        recorder = self._recorder

        def warn(message: str) -> None:
            with recorder.lock:
                recorder.refusals.warn("artifact %s: %s" % (name, message))

        instance = recorder.journal.instance
        return take_snapshot(path, self._dir, instance, recorder.rank, sharded, copy, warn, *more)

    def note_unlogged(self, name: Any, why: str) -> None:
        """Lists a refused file in the run's status."""
        line = "%s: %s" % (os.fspath(name), why) if isinstance(name, (str, os.PathLike)) else why
        if line in self._unlogged or len(self._unlogged) >= UNLOGGED_MAX:
            return
        self._unlogged.add(line)
        self._submit("asset", Kind.facts, {"unlogged": as_utf8(line[:WHY_SHOWN_MAX])})

    def _submit(self, what: str, kind: int, body: Dict[str, Any]) -> None:
        self._recorder.submit(what, None, lambda: self._recorder.payload(kind, body))

    def _fail(self, what: str, error: Exception, *name: Any) -> str:
        """Warns about a failed call and returns the reason. An exception from a signal handler propagates."""
        if is_foreign(error):
            raise error
        why = str(error) or error.__class__.__name__
        with self._recorder.lock:
            self._recorder.refusals.fail(what, "'%s': %s" % (name[0], why) if name else why)
        return why
