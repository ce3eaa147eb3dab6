"""Tells from two stacks whether a call comes before or after `optimizer.step()` in the training loop.

The steps alone cannot tell: logging before each update from step 0 gives the same sequence as an initial
evaluation at step 0, followed by logging after each update from step 1.
"""

import sys
from bisect import bisect_right
from functools import lru_cache
from types import CodeType
from typing import Any

Site = list[tuple[CodeType, int]]
"""The code and the bytecode offset of each frame, outermost first. It keeps no variable alive."""

OUTSIDE, BEFORE, AFTER = range(3)
NO_NEXT = ("RETURN_VALUE", "RETURN_CONST", "RAISE_VARARGS", "RERAISE", "JUMP_FORWARD", "JUMP_ABSOLUTE")


def current_site() -> Site:
    site: Site = []
    frame: Any = sys._getframe(1)
    while frame is not None:
        site.append((frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return site[::-1]


def position_of(call: Site, update: Site) -> int:
    """Where `call` is in the loop around `update`. OUTSIDE also stands for unknown, as in another thread."""
    shared = next((at for at, (one, other) in enumerate(zip(call, update)) if one != other), None)
    if shared is None or call[shared][0] is not update[shared][0]:
        return OUTSIDE
    # A loop further out repeats whole trainings, so only the innermost shared function with one counts.
    for at in range(shared, -1, -1):
        code, offset = update[at]
        later = _reachable(code, offset)
        if offset in later:
            is_in_loop = call[at][1] in later and offset in _reachable(code, call[at][1])
            if not is_in_loop or (at < shared and _has_loop(update[shared + 1 :])):
                return OUTSIDE
            return BEFORE if call[shared][1] < update[shared][1] else AFTER
    return OUTSIDE


def _has_loop(site: Site) -> bool:
    return any(offset in _reachable(code, offset) for code, offset in site)


@lru_cache(maxsize=64)
def _reachable(code: CodeType, start: int) -> frozenset[int]:
    """The offsets that can run after the instruction at `start`, without an exception."""
    import dis  # Lazy, for a fast start-up.

    instructions = list(dis.get_instructions(code))
    offsets = [each.offset for each in instructions] + [len(code.co_code)]
    jumps = {*dis.hasjrel, *dis.hasjabs}
    found: set[int] = set()
    # A frame's offset may point into the inline cache that follows its instruction.
    todo = [bisect_right(offsets, start)]
    while todo:
        at = todo.pop()
        if at < len(instructions) and offsets[at] not in found:
            each = instructions[at]
            found.update(range(offsets[at], offsets[at + 1], 2))
            if each.opcode in jumps and not each.opname.startswith("SETUP_"):
                todo.append(bisect_right(offsets, each.argval) - 1)
            if each.opname not in NO_NEXT and not each.opname.startswith("JUMP_BACKWARD"):
                todo.append(at + 1)
    return frozenset(found)
