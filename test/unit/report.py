"""Runs the unit tests and prints each result as JSON, for python.test.ts."""

import contextlib
import json
import sys
import unittest
from pathlib import Path


class Result(unittest.TestResult):
    def __init__(self):
        super().__init__()
        self.problems = {}

    def startTest(self, test):
        super().startTest(test)
        self.problems[test.id()] = []

    def by_name(self):
        """A skipped test counts as failed. A failed subtest is listed under its test."""
        for test, text in self.errors + self.failures + self.skipped:
            name = getattr(test, "test_case", test).id()
            self.problems.setdefault(name, []).append("%s\n%s" % (test, text))
        return self.problems


if __name__ == "__main__":
    here = Path(__file__).resolve().parent
    result = Result()
    with contextlib.redirect_stdout(sys.stderr):
        unittest.defaultTestLoader.discover(str(here), top_level_dir=str(here.parents[1])).run(result)
    json.dump(result.by_name(), sys.stdout)
