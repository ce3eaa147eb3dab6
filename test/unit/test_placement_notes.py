"""What a launch prints about the run that it got."""

import unittest

from rankzero._logger.placement_notes import placement_note
from rankzero._rank.detect import DEFAULT_ROLE


class NoteTest(unittest.TestCase):
    def test_sharing_a_run_is_reported_unless_the_script_passed_its_id(self):
        self.assertIn("overwrite each other", placement_note("follows", DEFAULT_ROLE, "script"))
        self.assertIsNone(placement_note("follows", DEFAULT_ROLE, "id"))

    def test_a_repeated_failure_says_how_to_continue_its_run(self):
        for kind, advice in [("script", 'a key with resume="allow"'), ("drop-in", "resume it by its ID")]:
            with self.subTest(kind):
                note = placement_note("failed", DEFAULT_ROLE, kind)
                self.assertIn("--key KEY --resume allow to rankzero run, or " + advice, note)

    def test_an_id_that_does_not_get_its_run_is_reported(self):
        self.assertIn("starts a new run", placement_note("running", DEFAULT_ROLE, "id"))
