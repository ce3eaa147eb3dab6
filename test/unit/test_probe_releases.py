"""Under `rankzero run`, the probe belongs to the command, whose release may differ from the client's."""

import unittest

from rankzero._diagnosis import start


class Releases(unittest.TestCase):
    def test_refuses_the_call_of_another_release_before_it_changes_anything(self):
        before = start.current()
        with self.assertRaisesRegex(TypeError, "different releases"):
            start.join({}, {}, lambda: 0)
        self.assertIs(start.current(), before)
