"""When a probe reports that a parameter has stayed NaN. Real jobs are in diagnosis/nan-abort.long.test.ts."""

import unittest
from math import inf, nan
from unittest import mock

from rankzero._diagnosis import nonfinite

HEALTHY = [(1.0, 1.0)] * 20
LOST = [(nan, nan)]


def records_of(steps, readings_per_step=1):
    """`steps` has the local gradient and the parameter at the end of each step."""
    probe, torch = mock.MagicMock(), mock.Mock(**{"distributed.is_available.return_value": False})
    check, verdict, damage = nonfinite.NonfiniteCheck(probe, torch), nonfinite._Verdict(), nonfinite._Damage()
    for step, numbers in enumerate(steps):
        for _ in range(readings_per_step):
            check._judge(verdict, damage, step, numbers)
    return [(args[0], fields["step"]) for args, fields in probe.emit.call_args_list]


def divergences_of(history):
    """`a` is a step that leaves model A intact, `A` one that leaves it NaN, and `-` frees it."""
    probe, torch = mock.MagicMock(), mock.Mock(**{"distributed.is_available.return_value": False})
    check = nonfinite.NonfiniteCheck(probe, torch)
    models = {name: (nonfinite._Verdict(), nonfinite._Damage()) for name in "ab"}
    for step, name in enumerate(history):
        if name == "-":
            check._on_freed(models["a"][1])
        else:
            check._judge(*models[name.lower()], step, (nan, nan) if name.isupper() else (1.0, 1.0))
    return [fields["step"] for args, fields in probe.emit.call_args_list if args[0] == "diverged"]


class Divergence(unittest.TestCase):
    def test_only_a_nan_that_stays_is_a_divergence(self):
        first = ("nonfinite", 20)
        for name, steps, expected in [
            ("skipped overflows", HEALTHY + [(inf, 1.0)] * 150, []),
            ("a mask", [(1.0, -inf)] * 150, []),
            ("an infinite bias", HEALTHY + [(1.0, -inf)] * 150, [first]),
            ("restored in time, twice", (HEALTHY + LOST * 100) * 2, [first]),
            ("freed afterwards", HEALTHY + LOST + [(nan, None)] * 150, [first]),
            ("restored too late", HEALTHY + LOST * 101 + HEALTHY, [first, ("diverged", 20)]),
            ("infinite first", HEALTHY + [(inf, inf)] + LOST * 150, [first, ("diverged", 20)]),
            ("lost after a restore", HEALTHY + LOST + HEALTHY + LOST * 250, [first, ("diverged", 41)]),
        ]:
            with self.subTest(name):
                self.assertEqual(records_of(steps), expected)

    def test_a_divergence_is_withdrawn_only_if_the_model_is_discarded(self):
        trial = "A" * 101
        for name, history, expected in [
            ("freed", trial + "-", [0, None]),
            ("freed before its readings arrive", "A-" + trial, []),
            ("replaced", trial + "b", [0, None]),
            ("a trial within the training", "b" * 9 + trial + "b", [9, None]),
            ("the next one diverges too", trial + "b" + "B" * 101, [0, None, 102]),
            ("the next one is NaN from the start", trial + "B" * 101 + "-", [0, 101]),
            ("taken up again", trial + "bbbA", [0, None, 0]),
            ("taking turns", "Abbbbb" * 150, [0]),
        ]:
            with self.subTest(name):
                self.assertEqual(divergences_of(history), expected)

    def test_several_readings_in_a_step_count_once(self):
        self.assertEqual(records_of(HEALTHY + LOST * 100, readings_per_step=2), [("nonfinite", 20)])
