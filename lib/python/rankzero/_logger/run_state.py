"""`state_dict()` and `load_state_dict()` of one process. The aggregator decides what a state rewinds.

A port of lib/record/run-state.ts and lib/logger/run-state.ts.
"""

import re
from typing import Any, Mapping, NamedTuple, Optional

from .._base.limits import STEP_MAX
from .._journal.writer import now_ms

KEY = "rankzero"
INSTANCE_CHARS = 16
JOB_CHARS = 8
PATTERN = (
    r"1:([0-9a-f]{16}):(\d{1,16}):(\d{1,16}):(\d{0,16}):(\d{0,16}):([0-9a-f]{8}):([\w.-]{0,128}):(.{1,128})"
)


class RunState(NamedTuple):
    instance: str
    ordinal: int
    time: int
    step: Optional[int]
    optimizer_steps: Optional[int]
    job: str
    run: Optional[str]
    role: str

    def __str__(self) -> str:
        return ":".join("" if field is None else str(field) for field in (1, *self))


def parse(state: Any) -> Optional[RunState]:
    """None if it is not what `state_dict()` returns."""
    text = state.get(KEY) if isinstance(state, Mapping) else None
    match = re.fullmatch(PATTERN, text, re.ASCII) if isinstance(text, str) else None
    if match is None:
        return None
    instance, ordinal, time, step, optimizer_steps, job, run, role = match.groups()
    steps = (min(int(digits), STEP_MAX) if digits else None for digits in (step, optimizer_steps))
    return RunState(instance, int(ordinal), int(time), next(steps), next(steps), job, run or None, role)


class States:
    def __init__(
        self, instance: str, meeting: str, role: str, jobs: Mapping[str, int], is_fork: bool
    ) -> None:
        """`jobs`: when each earlier job of the role started, by the beginning of its rendezvous ID."""
        self._instance, self._job, self._role = instance[:INSTANCE_CHARS], meeting[:JOB_CHARS], role
        self._jobs = {self._job: int(now_ms()), **jobs}
        self._is_fork = is_fork
        self._taken = 0

    def next(self, step: Optional[int], optimizer_steps: Optional[int], run: Optional[str]) -> RunState:
        self._taken += 1
        return RunState(
            self._instance, self._taken - 1, int(now_ms()), step, optimizer_steps, self._job, run, self._role
        )

    def is_own(self, state: RunState, run: Optional[str]) -> bool:
        """Whether calls without a step continue from it. A fork is taken to load a state of its parent."""
        is_of_a_job = state.job in self._jobs and state.time >= self._jobs[state.job]
        is_of_run = run is not None and state.run == run
        return state.role == self._role and (self._is_fork or is_of_a_job or is_of_run)
