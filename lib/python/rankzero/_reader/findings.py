"""The types of `RunReader.findings`, as in lib/record/diagnosis.ts."""

from typing import Any, Dict, List, Literal, Optional, TypedDict


class StackFrame(TypedDict):
    file: str
    line: int
    function: str


class _RequiredStack(TypedDict):
    ranks: List[int]
    frames: List[StackFrame]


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
    ranks: List[int]
    step: Optional[int]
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
    stacks: List[Stack]
    since: float
    aborted: bool
    abortedAt: float
    traceback: str
    failure: Dict[str, Any]
    title: str
