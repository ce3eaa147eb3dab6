"""A missing status differs from one on a hung disk, for which no caller waits for ever."""

import json
import os
from types import SimpleNamespace
from unittest import mock

from rankzero import RankzeroError
from rankzero._base import bounded_io
from rankzero._logger import ended_runs, opened_runs
from rankzero._logger.projects import project_of
from rankzero._logger.run_state import continuation_in
from rankzero._logger.start import _has_ended

from .support import ClientTest

MEMBERS = [{"instance": "a", "state": "ended"}]
STATUS = json.dumps({"run": "1", "project": "größe", "state": "ended", "members": MEMBERS})


class StatusFileTest(ClientTest):
    def setUp(self):
        super().setUp()
        self.dir = self.root / "1"
        self.dir.mkdir()
        (self.dir / "status.json").write_text(STATUS)
        self.opened = SimpleNamespace(dir=str(self.dir))

    def hang(self):
        """test/bounds/status.alone.long.test.ts has a real disk."""
        return self.use(mock.patch.object(bounded_io, "ask", return_value=None))

    def warnings_of_wait(self, run):
        said = []
        keeper = SimpleNamespace(can_deliver=True)
        ended_runs.add(
            ended_runs.EndedRun("gone", "a", str(self.root), run, True, keeper, 0, said.append), False
        )
        ended_runs.wait_until_readable()
        return said

    def test_a_valid_status(self):
        self.assertEqual((project_of(self.opened), _has_ended(str(self.dir))), ("größe", True))
        self.assertEqual(self.warnings_of_wait("1") + self.warnings_of_wait(None), [])

    def test_a_missing_or_damaged_status_names_no_project(self):
        for content in (b"", b'{"project":', b"[]", b"\xff", None):
            with self.subTest(content):
                if content is None:
                    os.unlink(self.dir / "status.json")
                else:
                    (self.dir / "status.json").write_bytes(content)
                self.assertIsNone(project_of(self.opened))

    def test_the_project_is_unknown_on_a_hung_disk(self):
        self.hang()
        with self.assertRaises(RankzeroError) as raised:
            project_of(self.opened)
        self.assertEqual(raised.exception.code, "TIMEOUT")

    def test_training_goes_on_with_a_hung_disk(self):
        self.hang()
        self.assertFalse(_has_ended(str(self.dir)))
        self.assertEqual(continuation_in(str(self.dir), "default"), (None, {}))

    def test_the_wait_for_an_ended_run_warns_of_a_hung_disk(self):
        self.hang()
        for run in ("1", None):
            with self.subTest(run):
                self.assertRegex("".join(self.warnings_of_wait(run)), "may miss values")

    def test_the_wait_for_a_new_run_asks_a_hung_disk_once(self):
        ask = self.hang()
        opened_runs.add_opened_run(str(self.root), "1")
        opened_runs.wait_until_created("1")
        self.assertEqual(ask.call_count, 1)
