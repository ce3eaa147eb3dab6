"""Enums in parameters."""

import json
import unittest
from enum import Enum

from rankzero._base.values import plain


class Strategy(str, Enum):  # noqa: UP042 (frameworks define their enums this way)
    STEPS = "steps"


class Enums(unittest.TestCase):
    def test_a_string_enum_is_stored_as_in_json(self):
        given = {"args": {"strategy": Strategy.STEPS, "all": [Strategy.STEPS]}}
        self.assertEqual(plain(given), json.loads(json.dumps(given)))
        self.assertIs(type(plain(Strategy.STEPS)), str)
