"""Real children of multiprocessing report how they fail, under every start method."""

import multiprocessing
import os
import traceback
from unittest import TestCase

from rankzero._base import child_exit

REPORTS = {
    "pass": [],
    "raise SystemExit": [],
    "print_caught()": [],
    "raise ValueError('bad')": ["ValueError('bad')"],
    "raise KeyboardInterrupt": ["KeyboardInterrupt()"],
    "raise SystemExit(3)": ["SystemExit(3)"],
    "raise SystemExit('why')": ["SystemExit(1)"],
}


def print_caught():
    try:
        raise OSError
    except OSError:
        traceback.print_exc()


def target(code, reports):
    os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    child_exit.on_failure(lambda error: 1 / 0)
    child_exit.on_failure(lambda error: reports.send(repr(error)))
    exec(code)


def reports_of(method, code):
    context = multiprocessing.get_context(method)
    reader, writer = context.Pipe(duplex=False)
    with reader, writer:
        child = context.Process(target=target, args=(code, writer))
        child.start()
        child.join()
        reports = []
        while reader.poll():
            reports.append(reader.recv())
        return reports


class ChildExitTest(TestCase):
    def test_reports_each_failure_once(self):
        for method in multiprocessing.get_all_start_methods():
            with self.subTest(method):
                self.assertEqual({code: reports_of(method, code) for code in REPORTS}, REPORTS)
