"""The implementation of `Run` that writes to a journal.

log() is here, because the C writer is a method of the run and shares fields with it (`RunState`). Everything
else is delegated:

- `Recorder` serializes writes across threads, signal handlers and nested calls, and counts refused values.
- `PendingValues` holds values that a device is still computing.
- `Attachments` records parameters, text, files, histograms and metadata.
- `Lifecycle` runs the background thread and ends the run.

No method waits for another process or raises because of its arguments. In a forked child, every call goes to
the child's own view of the run (`_heir`).
"""
import functools
import os
from typing import (
    TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, SupportsFloat, TypeVar,
    Union, cast,
)

from .._base.device import Arriving
from .._base.format import Kind
from .._base.limits import STEP_MAX
from .._base.scalars import begin_all, cpu_floats
from .._base.ticks import current as tick
from .._base.values import columns_of, is_name, step_of
from .._journal import forks
from .._journal.forks import unforked
from .._journal.layouts import Layout
from .._journal.native import RunState, writer
from .._journal.writer import Journal
from .._rank.detect import Owner
from ..types import Run
from . import diagnosis, run_state
from .agent import AgentKeeper
from .arguments import forgiving
from .attachments import Attachments
from .definitions import definition_of
from .ended_runs import wait_until_readable
from .lifecycle import Lifecycle, RunFacts
from .log_arguments import bind, weight_of
from .marks import COUNTED, NO_STEP, PINNED, PLACEMENTS, CountedStep, mark_given
from .pending_values import Call, PendingValues
from .recorder import Recorder, sets_busy
from .shapes import WIDE_NAMES, Shape, Shapes
from .step_facts import StepFacts
from .steps import next_step, take
from .stopping import StopFlag
from .summary import Summary
from .versions import Artifact

AUTOMATIC = frozenset(
    "torch/" + name for name in ("step_ms", "data_ms", "lr", "grad_norm", "gpu_memory_gb", "loss")
)
"""The metrics of autolog.py. lib/state/rewinds/axes.ts has the same list."""

_STEPS = (int, CountedStep)

Method = TypeVar("Method", bound=Callable[..., Any])


def _fork_aware(method: Method) -> Method:
    """In a forked child, redirects the call to the child's view of the run."""
    @functools.wraps(method)
    def call(self: "WorkerRun", /, *args: Any, **kwargs: Any) -> Any:
        forks.check()
        if self._heir is None:
            return method(self, *args, **kwargs)
        return getattr(self._heir, method.__name__)(*args, **kwargs)

    return cast(Method, call)


def _public(method: Method) -> Method:
    """Makes a method fork-aware, and makes it warn about wrong arguments instead of raising."""
    return _fork_aware(forgiving(method))


class WorkerRun(Run, RunState):
    _heir: Optional[Run] = None
    """Set in a forked child, and once `init()` has ended the run. log() looks at it on its slow path."""
    _separate: Optional[Owner] = None
    """For a run of `init_separate()`, what a forked child needs to log to it."""
    _mark_above: Optional[str] = None
    """The mark of the logger above this process, which the mark of this run hides."""
    _mark: Optional[Owner] = None
    _successor: Optional[Run] = None
    """The run that an integration has made the active one in its place. It ends with this one."""
    _dimensions: Optional[Sequence[str]] = None
    """The names in `init(mesh=)`. None in a child process, which does not know its parent's."""
    _states: run_state.States
    _optimizer_steps: Optional[int] = None
    """Where the automatic metrics continue, if that is not the script's step."""
    _is_continued = False
    """The steps before a metric's first one in this process have values too."""
    _unplaced: Optional[run_state.RunState] = None
    """The loaded state, until a call has needed its step or has named its own."""
    _loaded: Optional[run_state.RunState] = None
    """The loaded state, until an optimizer steps."""
    _may_have_advanced = False
    """Whether the saver of `_unplaced` may have used its step for values of the same weights."""
    _omits_steps = False
    _has_own_id = False
    """This process has chosen the ID, before the run exists."""
    _has_axis_pattern = False
    """A pattern such as `*` has given the automatic metrics an x axis."""

    def __init__(self, facts: RunFacts, journal: Journal, keeper: AgentKeeper) -> None:
        self.rank = facts.rank
        self.world_size = facts.world_size
        self.local_rank = facts.local_rank
        self.node = facts.node
        self._dir = facts.dir
        self._named = tuple((what, facts.open[what]) for what in ("project", "name") if what in facts.open)
        self._display_name = facts.open.get("name") or ""
        self._step = -1
        self._layouts: List[Layout] = []
        self._shapes = shapes = Shapes(self._add_layout)
        self._known = shapes.single
        self._recorder = recorder = Recorder(self, journal, facts.rank)
        self._is_marking, self._is_alone = True, facts.world_size == 1 and facts.open.get("source") != "child"
        self._pending = PendingValues(recorder, shapes)
        self._stop = StopFlag(recorder)
        self._step_facts = StepFacts(recorder)
        self._attachments = Attachments(recorder, self._pending, facts.dir)
        self._lifecycle = Lifecycle(facts, keeper, recorder, shapes, self._pending, self._attachments)

    @property
    def id(self) -> Optional[str]:
        self._lifecycle.wait_for_id(self._known_id)
        return self._known_id()

    @property
    def dir(self) -> Optional[str]:
        if self._has_own_id:
            self._lifecycle.wait_for_id(self._lifecycle.created_id)
        run = self.id
        return None if run is None else os.path.join(self._dir, run)

    @property
    def summary(self) -> Summary:
        forks.check()
        if self._heir is not None:
            return self._heir.summary
        assigned = self._attachments.assigned
        return Summary(self._layouts, self._shapes.bests, self._pending.flush, assigned, self._assign)

    # --- metrics

    @sets_busy
    def log(
        self, values: Optional[Mapping[str, Any]] = None, /, *more: Any, step: Optional[int] = None,
        weight: Optional[SupportsFloat] = None, **odd: Any
    ) -> None:
        # The signature accepts any arguments, so that no call raises a TypeError.
        if not unforked[0]:
            forks.check()
        recorder = self._recorder
        with recorder.lock:
            if self._busy:
                call = functools.partial(self._log_any, values, more, step, weight, odd)
                return recorder.nest(call, values)
            self._busy = True
            try:
                if len(more) == 1 and step is None:
                    step, more = more[0], ()
                # The fast path: a dict with known names and scalars on the CPU, and a plain step or none.
                if type(values) is dict and weight is None and not more and not odd:
                    shape = self._known.get(tuple(values)) if len(values) < WIDE_NAMES else None
                    if shape is not None and (step is None or type(step) in _STEPS and 0 <= step <= STEP_MAX):
                        numbers = cpu_floats(list(values.values()))
                        if numbers is not None:
                            mark, is_named = 0, type(step) is int
                            if step is None:
                                step = next_step(shape.spans, self._step)
                            else:
                                take(shape.spans, step)
                            if is_named:
                                self._named_step = step
                            elif self._is_marking:
                                self._marked_step = step
                                mark = PINNED if step == self._named_step else COUNTED
                                mark += PLACEMENTS * tick[0]
                            self._step = step
                            if shape.best is not None:
                                self._shapes.take_bests(shape, numbers, step)
                            if not self._journal.put(shape.layout, step, numbers, mark):
                                self._journal.drop(shape.layout)
                            return None
                self._log_any(values, more, step, weight, odd)
            except BaseException as error:
                recorder.recover(error, values)
            finally:
                try:
                    if self._nested:
                        recorder.run_nested()
                finally:
                    self._busy = False

    _log = log
    """The C writer handles the usual call itself, and passes all others to this."""
    if not TYPE_CHECKING and writer is not None:
        log = writer.RunState.log

    def _log_any(self, values: Any, more: Sequence[Any], step: Any, weight: Any, odd: Dict[str, Any]) -> None:
        """Converts the values, checks the names if they are new, and writes as many records as needed."""
        recorder = self._recorder
        if recorder.detached or self._heir is not None:
            heir: Any = self._heir
            if heir is not None:
                heir.log(values, *more, step=step, weight=weight, **odd)
            return None
        if more or odd:
            values, step, weight = bind(recorder, values, more, step, weight, odd)
        if recorder.ended:
            return recorder.refuse_late(values)
        known = self._shapes.find_wide(values)
        columns = columns_of(values) if known is None else (known[0], known[2])
        if columns is None:
            return recorder.refuse("values", "", values)
        if step is not None:
            number = step_of(step)
            if number is None:
                return recorder.refuse_each("step", list(zip(*columns)), step)
            self._step = number
            if not isinstance(step, CountedStep):
                step = self._named_step = number
        unread = columns[1] if known is None else ()
        begun, causes, waits = begin_all(unread if weight is None else [*unread, weight])
        if weight is not None:
            taken, cause = begun.pop(), causes.pop(len(unread), "")
            weight = taken if isinstance(taken, Arriving) else weight_of(recorder, weight, taken, cause)
        if known is not None:
            return self._put(*known, step, weight, waits)
        shape = None if causes else self._shapes.find(columns[0])
        if shape is not None:
            return self._put(columns[0], shape, begun, step, weight, waits)
        names: List[str] = []
        numbers: List[Any] = []
        waits = isinstance(weight, Arriving)
        for at, (name, value, taken) in enumerate(zip(*columns, begun)):
            if taken is None:
                recorder.refuse(causes[at], name, value)
            elif not is_name(name):
                recorder.refuse("name", name, value)
            elif not self._shapes.admit(name):
                recorder.refuse("names", name, value)
            else:
                names.append(name)
                numbers.append(taken)
                waits = waits or isinstance(taken, Arriving)
        if names:
            self._put(names, self._shapes.of(tuple(names)), numbers, step, weight, waits)

    def _put(
        self, names: Sequence[str], shape: Shape, numbers: Sequence[Any], step: Optional[int],
        weight: Any, waits: bool,
    ) -> None:
        if not self._exclusive:
            self._settle(step is not None)
        given = step
        if step is None:
            fresh = [span for span in shape.spans if span.last < span.first] if self._is_continued else []
            self._step = step = next_step(shape.spans, self._step)
            for span in fresh:
                span.first = 0
        else:
            step = int(step)
            take(shape.spans, step)
        mark = mark_given(self, given, step)
        if self._known is not self._shapes.single:
            if not self._exclusive:
                self._pending.make_way(names, step)
                waits = waits or bool(mark and self._pending.first_mark())
            elif not self._pending.may_overtake(names):
                waits = True
        if waits:
            self._pending.hold(Call(list(names), list(numbers), step, weight, mark))
        else:
            self._pending.write(shape, numbers, step, weight, mark)

    def _add_layout(self, layout: Layout) -> None:
        self._layouts.append(layout)
        self._journal.define(layout)

    @_public
    def define(
        self, metric: str, reduce: Optional[str] = None, best: Optional[str] = None,
        over: Union[str, Sequence[str], None] = None, merge: Optional[str] = None,
        step_metric: Optional[str] = None, rate: bool = False,
    ) -> None:
        def write() -> bool:
            body = definition_of(
                metric, reduce=reduce, best=best, over=over, merge=merge, step_metric=step_metric, rate=rate
            )
            if body is None:
                return False
            self._has_axis_pattern |= step_metric is not None and metric == "*"
            if over is not None:
                from .._rank.mesh import unknown_dimension

                unknown = unknown_dimension(metric, body["over"], self._dimensions)
                if unknown is not None:
                    self._recorder.refusals.warn(unknown)
                    return True
            self._pending.settle()
            if best is not None:
                self._shapes.define_best(metric, best)
            return self._recorder.payload(Kind.define, body)

        self._recorder.submit("define", metric, write)

    @_fork_aware
    def _declare(self, metric: str, **fields: Any) -> None:
        # Unlike define(), it does not wait for pending values: it applies to all rows of the launch.
        if is_name(metric) and not self._recorder.ended:
            body = {"metric": metric, **fields}
            self._recorder.submit("define", metric, lambda: self._recorder.payload(Kind.define, body))

    @_public
    def resume(self, step: int, metrics: Union[str, Sequence[str], None] = None) -> None:
        def write() -> bool:
            number = step_of(step)
            globs = [metrics] if isinstance(metrics, str) else metrics
            is_list = isinstance(globs, (list, tuple)) and all(isinstance(glob, str) for glob in globs)
            if number is None or not (globs is None or is_list):
                return False
            self._pending.settle()
            self._unplaced = self._loaded = None
            self._go_back(number, ["*"] if globs is None else globs)
            self._shapes.bests.rewind_after(number, ["*"] if globs is None else globs)
            body = {"step": number, "metrics": globs} if is_list else {"step": number}
            return self._recorder.payload(Kind.resume, {**body, "rule": 2})

        if self._lifecycle.autolog is not None:
            self._lifecycle.autolog.rewind(self._recorder)
        self._recorder.submit("resume", step, write)

    def _go_back(self, step: int, globs: Sequence[str]) -> None:
        self._step, self._named_step, self._marked_step = step, NO_STEP, NO_STEP
        self._shapes.steps.rewind(step, globs)
        counted = [what + glob for what in ("histogram", "confusion") for glob in globs]
        self._attachments.steps.rewind(step, counted)
        if step > 0:
            diagnosis.mark_resumed()

    def _settle(self, has_step: bool) -> None:
        """Before a call that has no step, or one that has."""
        if has_step:
            self._unplaced = None
        else:
            self._omits_steps = True
            self._place()

    def _place(self) -> None:
        state, self._unplaced = self._unplaced, None
        if state is not None:
            warn = self._recorder.refusals.warn
            must_ask, self._may_have_advanced = self._may_have_advanced, False
            self._continue_at(self._states.step_of(state, self._known_id(), self._step, warn, must_ask))

    def _note_update(self) -> None:
        """The first optimizer step after `state_dict()` or `load_state_dict()`."""
        with self._recorder.lock:
            state, self._loaded = self._loaded, None
            has_logged = self._named_step != NO_STEP or self._marked_step != NO_STEP
            if state is not None and state.may_precede_its_values and self.rank == 0 and not has_logged:
                self._unplaced, self._may_have_advanced, self._known = state, True, {}
        self._step_facts.note_training()

    def _continue_at(self, step: int) -> None:
        self._go_back(step, ["*"])
        self._is_continued = True

    @_fork_aware
    def state_dict(self) -> Dict[str, str]:
        autolog = self._lifecycle.autolog
        with self._recorder.lock:
            if self.world_size == 1 or (self._unplaced is not None and self._unplaced.step is not None):
                self._place()
            metrics, counts = self._shapes.steps, self._attachments.steps
            step = max(0, metrics.first_free(self._step, AUTOMATIC), counts.first_free(self._step))
            count = self._optimizer_steps if autolog is None else autolog.count(self)
            has_logged = metrics.has_any(AUTOMATIC) or counts.has_any()
            has_counted = self._omits_steps or (self.world_size > 1 and self._marked_step != NO_STEP)
            taken = self._states.next(step, has_logged, has_counted, self._unplaced, count, self._known_id())
            self._shapes.bests.last_state = taken
        state = {run_state.KEY: str(taken)}
        self._extend_state(state)
        return state

    @_fork_aware
    def _extend_state(self, state: Mapping[str, str]) -> None:
        def write() -> bool:
            autolog = self._lifecycle.autolog
            pending = [[call.step, call.names] for call in self._pending.calls]
            pending[:0] = [] if autolog is None else autolog.unwritten(self)
            body: Dict[str, Any] = {"state": state[run_state.KEY], "pending": pending}
            updates = 0 if autolog is None else autolog.updates_of(self)
            if updates:
                body["updates"] = updates
            return self._step_facts.write_save(body, bool(autolog and autolog.has_optimizer(self)))

        # After the end, the state has only its time, which is later than every value of this process.
        if not self._recorder.ended:
            self._recorder.submit("state_dict", None, write)

    @_public
    def load_state_dict(self, state_dict: Mapping[str, str]) -> None:
        state = run_state.parse(state_dict)
        is_own = state is not None and self._states.is_own(state, self._known_id())
        autolog = self._lifecycle.autolog

        def write() -> bool:
            if state is None:
                return False
            # Values that the rewind discards must precede its record. Only a rollback has any on a device.
            if is_own and any(call.time >= state.time for call in self._pending.calls):
                self._pending.settle()
            if is_own:
                self._shapes.bests.rewind_to(state)
                self._unplaced = start = self._states.resolve(state)
                self._named_step = self._marked_step = NO_STEP
                self._is_alone = False  # The media of an evaluation must not replace later ones.
                self._loaded, self._may_have_advanced = start, False
                # Looking up a step in the ledger takes a process, so it waits until a call needs it.
                if self._omits_steps or not self._states.needs_ledger(start):
                    self._place()
                else:
                    if start.step is not None:
                        self._continue_at(start.step)
                    self._known = {}  # The fast paths would skip `_settle`. The next call restores them.
            return self._step_facts.write_load(str(state), bool(autolog and autolog.has_optimizer(self)))

        if state is not None and is_own:
            self._optimizer_steps = state.optimizer_steps
            if autolog is not None:
                autolog.continue_at(self._recorder, state.optimizer_steps)
        self._recorder.submit("load_state_dict", state_dict, write)

    # --- everything else

    @_public
    def params(self, values: Mapping[str, Any]) -> None:
        self._attachments.params(values)

    @_public
    def text(self, line: str) -> None:
        self._attachments.text(line)

    @_public
    def alert(self, title: str, text: str = "", level: str = "info", wait: float = 60) -> None:
        self._attachments.alert(title, text, level, wait)

    @_public
    def asset(
        self, source: Any, name: Optional[str] = None, type: str = "asset", step: Optional[int] = None,
        metadata: Optional[Mapping[str, Any]] = None,
    ) -> None:
        self._attachments.asset(source, name, type, step, metadata)

    @_public
    def artifact(
        self, name: str = "", path: Any = None, type: str = "model", step: Optional[int] = None,
        aliases: Iterable[str] = (), metadata: Optional[Mapping[str, Any]] = None,
        sharded: Optional[bool] = None, policy: str = "mutable",
    ) -> Artifact:
        return self._attachments.artifact(
            name, path, type, step, aliases, metadata, sharded, policy, self._keep_agent
        )

    @_public
    def use(self, reference: str = "") -> Optional[str]:
        return self._attachments.use(reference, self._look_up)

    @_public
    def histogram(self, name: str, values: Any, step: Optional[int] = None) -> None:
        from .._media.histogram import histogram_of

        self._attachments.counts("histogram", name, step, lambda: histogram_of(values))

    @_public
    def confusion(
        self, name: str, actual: Any, predicted: Any = None, labels: Optional[Sequence[Any]] = None,
        step: Optional[int] = None,
    ) -> None:
        from .._media.confusion import confusion_of

        self._attachments.counts("confusion", name, step, lambda: confusion_of(actual, predicted, labels))

    @_public
    def html(self, text: str) -> None:
        self.asset(text.encode("utf-8", "replace") if isinstance(text, str) else None, "html", "html")

    @_public
    def other(self, key: str, value: Any) -> None:
        self._attachments.facts("other", key, lambda: {"others": {key: value}})

    @_public
    def tags(self, tags: Iterable[str]) -> None:
        self._attachments.facts(
            "tags", tags, lambda: {"tags": [tags] if isinstance(tags, str) else list(tags)}
        )

    @_public
    def _name(self, text: str) -> None:
        self._attachments.facts("name", text, lambda: {"name": text})

    @_fork_aware
    def end(self) -> None:
        self._lifecycle.end()

    @_fork_aware
    def _move_to(self, step: int) -> None:
        with self._recorder.lock:
            # The steps that earlier launches have used are not free, although no span covers them.
            self._step = self._named_step = max(step, self._first_step) if self._is_continued else step

    @_fork_aware
    def _reserve(self, names: Sequence[str], step: Optional[int]) -> None:
        def count() -> bool:
            admitted = [name for name in names if self._shapes.admit(name)]
            if admitted:
                self._settle(step is not None)
            self._step = self._shapes.steps.reserve(admitted, step, self._step, self._is_continued)
            if step is not None:
                self._named_step = step
            return True

        # submit() keeps the C writer, which takes no lock, away from spans that are being split.
        if self._recorder.is_open:
            self._recorder.submit("step", step, count)

    @_fork_aware
    def _assign(self, key: str, value: Any) -> None:
        self._attachments.assign(key, value)

    @_fork_aware
    def _refuse(self, cause: str, values: Mapping[str, Any]) -> None:
        with self._recorder.lock:
            for name, value in values.items():
                self._recorder.refuse(cause, name, value)

    @_fork_aware
    def _note_unlogged(self, name: str, why: str) -> None:
        self._attachments.note_unlogged(name, why)

    @_fork_aware
    def _note_repeated(self, name: str) -> None:
        self._step_facts.note_repeated(name)

    @_fork_aware
    def _set_interrupted(self, is_interrupted: Callable[[], bool]) -> None:
        self._lifecycle.is_interrupted = is_interrupted

    @_fork_aware
    def _stop_flag(self) -> Optional[StopFlag]:
        return self._stop

    def _leave(self, error: Optional[BaseException]) -> None:
        self._lifecycle.leave(error)

    def _known_id(self) -> Optional[str]:
        return self._journal.run_id() or self._lifecycle.facts.run or self._lifecycle.created_id()

    def _look_up(self, reference: str) -> Any:
        from .look_up import look_up  # Lazy, for a fast start-up.

        return look_up(self, self._dir, "use", reference)

    def _caller_flags(self) -> List[str]:
        """See `Caller` in lib/artifact/use.ts."""
        path, run = self._recorder.journal.path, self._known_id()
        if not (path and self._recorder.is_open and self._keep_agent()):
            return []
        ledger = os.path.join(self._dir, run or "", "ledger.sqlite")
        has_store = self.rank == self.local_rank if run is None else os.path.exists(ledger)
        return ["--journal=" + path, *(() if has_store else ("--other-node",))]

    def _keep_agent(self) -> bool:
        keeper = self._lifecycle.keeper
        # A thread does it while the run is open.
        if not self._recorder.is_open and self._heir is None:
            keeper.ensure_closed()
        return keeper.can_deliver

    def _await_stored(self) -> None:
        wait_until_readable()

    def _state(self) -> str:
        return "ended" if self._recorder.ended else "live" if self._heir is None else self._heir._state()
