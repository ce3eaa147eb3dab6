"""The types of `RunReader.findings`, as in lib/record/diagnosis.ts."""

from typing import Any, Literal, TypedDict


class StackFrame(TypedDict):
    file: str
    line: int
    function: str


class _RequiredStack(TypedDict):
    ranks: list[int]
    frames: list[StackFrame]


class Stack(_RequiredStack, total=False):
    """The Python stack that `ranks` share, outermost frame first."""

    role: str
    collective: str
    error: str


class _RequiredFinding(TypedDict):
    id: str
    kind: Literal[
        "straggler", "hang", "nonfinite", "crash", "drift", "duplicate_data", "memory_leak", "alert"
    ]
    level: Literal["info", "warning", "error"]
    ranks: list[int]
    step: int | None
    message: str
    at: float


class Finding(_RequiredFinding, total=False):
    """A diagnosed problem or an alert. Its fields are described in docs/reference/diagnosis.md."""

    role: str
    stepCounter: Literal["logged", "trainer", "optimizer"]
    resolvedAt: float
    phase: Literal["data", "compute", "gc"]
    costMs: float
    lostMs: float
    share: float
    ratio: float
    stacks: list[Stack]
    since: float
    aborted: bool
    abortedAt: float
    traceback: str
    failure: dict[str, Any]
    title: str
