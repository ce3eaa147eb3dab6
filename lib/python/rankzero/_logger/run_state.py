"""`state_dict()` and `load_state_dict()` of one process. The aggregator decides what a state rewinds.

A port of lib/record/run-state.ts and lib/logger/run-state.ts.
"""

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from .._base.limits import STEP_MAX
from .._base.texts import as_native
from .._journal.writer import now_ms
from ..errors import RankzeroError
from .attach import ask
from .status_file import read_status

KEY = "rankzero"
INSTANCE_CHARS = 16
JOB_CHARS = 8
PATTERN = (
    r"(?:1|2:(\d{1,10})):"
    r"([0-9a-f]{16}):(\d{1,16}):(\d{1,16}):(\d{0,16}):(\d{0,16}):([0-9a-f]{8}):([\w.-]{0,128}):(.{1,128})"
)
LOOKUP_RANKS = 8
"""Each lookup takes a process, and only the lowest rank that logs decides the steps."""


class RunState(NamedTuple):
    instance: str
    ordinal: int
    time: int
    step: int | None
    optimizer_steps: int | None
    job: str
    run: str | None
    role: str
    rank: int | None = None
    """The rank, above 0, that has counted `step`. Its calls may be stored at other steps."""

    @property
    def may_precede_its_values(self) -> bool:
        """Whether an optimizer step had no values yet. Calls without a step must continue after those."""
        return self.step is not None and (self.optimizer_steps or 0) > self.step

    def __str__(self) -> str:
        fields = (*((1,) if self.rank is None else (2, self.rank)), *self[:-1])
        return ":".join("" if field is None else str(field) for field in fields)


def parse(state: Any) -> RunState | None:
    """None if it is not what `state_dict()` returns."""
    text = state.get(KEY) if isinstance(state, Mapping) else None
    match = re.fullmatch(PATTERN, text, re.ASCII) if isinstance(text, str) else None
    if match is None:
        return None
    rank, instance, ordinal, time, step, optimizer_steps, job, run, role = match.groups()
    steps = (min(int(digits), STEP_MAX) if digits else None for digits in (step, optimizer_steps))
    place = (job, run or None, role, None if rank is None else int(rank))
    return RunState(instance, int(ordinal), int(time), next(steps), next(steps), *place)


class Place(NamedTuple):
    """The process and its run."""

    instance: str
    meeting: str
    role: str
    rank: int
    world_size: int
    directory: str
    """Parent of the run directories."""
    jobs: Mapping[str, int] = {}
    """When each earlier job of the role started, by the beginning of its rendezvous ID."""
    parent: str | None = None
    """The directory of the parent of a new fork."""
    fork_state: str | None = None


class States:
    def __init__(self, place: Place) -> None:
        self._place = place
        self._instance, self._job = place.instance[:INSTANCE_CHARS], place.meeting[:JOB_CHARS]
        self._jobs = {self._job: int(now_ms()), **place.jobs}
        self._silent: RunState | None = None
        """Stands for its own states without a step."""
        self._taken = 0

    def next(
        self,
        step: int,
        has_logged: bool,
        has_counted: bool,
        loaded: RunState | None,
        optimizer_steps: int | None,
        run: str | None,
    ) -> RunState:
        """A rank that has logged nothing cannot say where the others continue.

        `step`: where its own calls without a step would continue, unless `loaded` has yet to say.
        `has_counted`: whether it has made such calls.
        """
        state = RunState(
            self._instance,
            self._taken,
            int(now_ms()),
            step,
            optimizer_steps,
            self._job,
            run,
            self._place.role,
        )
        self._taken += 1
        if has_logged or self._place.world_size == 1:
            return state._replace(rank=self._place.rank) if has_counted and self._place.rank > 0 else state
        self._silent = loaded or state
        return state._replace(step=None)

    def is_own(self, state: RunState, run: str | None) -> bool:
        """Whether it is a state of this role in this run or in an ancestor."""
        return state.role == self._place.role and (
            _is_of(state, run, self._jobs) or self._is_of_parent(state)
        )

    def resolve(self, state: RunState) -> RunState:
        """The state whose step applies."""
        return (self._silent or state) if state.step is None and state.instance == self._instance else state

    def needs_ledger(self, state: RunState) -> bool:
        """Whether this process has to ask the ledger where it continues."""
        return state.step is None or self._place.rank < min(state.rank or 0, LOOKUP_RANKS)

    def step_of(
        self, state: RunState, run: str | None, otherwise: int, warn: Callable[[str], None], must_ask: bool
    ) -> int:
        """Asks the ledger if it must, and warns of a guess. `otherwise`: if neither has a step."""
        if state.step is not None and not must_ask and not self.needs_ledger(state):
            return state.step
        place = self._place
        directory = os.path.join(place.directory, run or state.run or "")
        if place.parent is not None and not _is_of(state, run, self._jobs):
            directory = place.parent
        words = ["--run-dir=%s" % directory, "--state=%s" % as_native(str(state)), "--rank=%d" % place.rank]
        try:
            answer = ask(os.environ, ["state-step", *words])
        except RankzeroError as error:
            answer = {"why": error.message}
        if state.step is not None:
            return int(answer.get("step", state.step))
        step = int(answer.get("step", max(otherwise, 0)))
        if "why" in answer:
            warn(
                "the loaded state is of a rank that had logged nothing, and its step is not known: %s. Calls "
                "without a step continue at %d. Pass a step to log(), or save the state of a rank that logs"
                % (answer["why"], step)
            )
        return step

    def _is_of_parent(self, state: RunState) -> bool:
        """The parent's status also lists the jobs of its own ancestors."""
        if self._place.parent is None:
            return False
        if str(state) == self._place.fork_state:
            return True
        run, continuation = continuation_in(self._place.parent, self._place.role)
        return _is_of(state, run, continuation.get("jobs", {}))


def _is_of(state: RunState, run: str | None, jobs: Mapping[str, int]) -> bool:
    return (run is not None and state.run == run) or (state.job in jobs and state.time >= jobs[state.job])


def continuation_in(directory: str, role: str) -> tuple[str | None, Mapping[str, Any]]:
    """The ID of a stored run, and the `Continuation` of one of its roles, as far as they can be read."""
    with suppress(ValueError, LookupError, TypeError):
        status = read_status(directory)
        return status["run"], {one["role"]: one for one in status.get("continuations", [])}.get(role, {})
    return None, {}
