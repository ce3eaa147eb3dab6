"""The position of a call in a training loop, which depends on the bytecode of each Python version."""

import unittest
from contextlib import nullcontext
from typing import Any

from rankzero._base.call_sites import AFTER, BEFORE, OUTSIDE, Site, current_site, position_of

SCRIPTS = [
    (BEFORE, "for _ in 'a':\n log()\n update()"),
    (AFTER, "for _ in 'a':\n update()\n log()"),
    (OUTSIDE, "log()\nfor _ in 'a':\n update()"),
    (OUTSIDE, "for _ in 'a':\n update()\nlog()"),
    (OUTSIDE, "for _ in 'a':\n log()\nfor _ in 'a':\n update()"),
    (OUTSIDE, "with context():\n log()\n for _ in 'a':\n  with context():\n   update()"),
    (BEFORE, "n = 0\nwhile n < 1:\n with context():\n  log()\n update()\n n += 1"),
    (BEFORE, "while True:\n log()\n update()\n if log:\n  break"),
    (BEFORE, "def step():\n log()\n update()\nfor _ in 'a':\n step()"),
    (AFTER, "def steps():\n for _ in 'a':\n  update()\n  yield\nfor _ in steps():\n log()"),
    (OUTSIDE, "def trial():\n log()\n for _ in 'a':\n  update()\nfor _ in 'a':\n trial()"),
    (
        OUTSIDE,
        "def fit():\n for _ in 'a':\n  update()\ndef trial():\n log()\n fit()\nfor _ in 'a':\n trial()",
    ),
]


def position_in(script: str) -> int:
    sites: dict[str, Site] = {}
    names: dict[str, Any] = {
        "log": lambda: sites.setdefault("log", current_site()),
        "update": lambda: sites.setdefault("update", current_site()),
        "context": nullcontext,
    }
    exec(script, names)
    return position_of(sites["log"], sites["update"])


class PositionTest(unittest.TestCase):
    def test_loops(self) -> None:
        for expected, script in SCRIPTS:
            with self.subTest(script):
                self.assertEqual(position_in(script), expected)
