"""The step of a `log()` call that has none."""

import unittest
from random import Random

from rankzero._base.limits import STEP_MAX
from rankzero._logger.steps import Steps, next_step, take


class Writer:
    """Uses `Steps` as a run does. Each letter is a metric, and `ab@3` logs two of them at step 3."""

    def __init__(self, calls="", steps=None):
        self.steps, self.current, self.shapes = steps or Steps(), -1, {}
        self.chosen = [self.log(call) for call in calls.split()]

    def log(self, call):
        names, _, step = call.partition("@")
        if names not in self.shapes:
            self.shapes[names] = self.steps.spans_of(names)
        if step:
            self.current = int(step)
            take(self.shapes[names], self.current)
        else:
            self.current = next_step(self.shapes[names], self.current)
        return self.current


class StepsTest(unittest.TestCase):
    def test_a_call_stays_at_the_current_step_until_a_metric_repeats(self):
        for calls, expected in [
            ("a a a", [0, 1, 2]),
            ("a b a b", [0, 0, 1, 1]),
            ("ab a b ab", [0, 1, 1, 2]),
            ("ab a a b ab", [0, 1, 2, 2, 3]),
            ("a ab b", [0, 1, 2]),
            ("abc ab a bc abc", [0, 1, 2, 2, 3]),
            ("a@5 b a", [5, 5, 6]),
            ("a@5 b@4 a", [5, 4, 4]),
            ("a@5 b@5 a", [5, 5, 6]),
            ("a@5 b@6 a", [5, 6, 6]),
            ("a@2 a@5 b@2 a", [2, 5, 2, 6]),
            ("a@2 a@5 b@3 a", [2, 5, 3, 6]),
            ("a@0 a@1 b@0 a", [0, 1, 0, 2]),
            ("a@5 a@2 a", [5, 2, 6]),
            ("a@2 a@5 a@4 b@2 a", [2, 5, 4, 2, 6]),
            ("a@0 b@9 c@0 ab", [0, 9, 0, 1]),
            ("b@1 a@0 ba", [1, 0, 2]),
            ("b@1 b@4 a@0 ba", [1, 4, 0, 5]),
            (f"a@{STEP_MAX - 1} a a", [STEP_MAX - 1, STEP_MAX, STEP_MAX]),
        ]:
            with self.subTest(calls):
                self.assertEqual(Writer(calls).chosen, expected)

    def test_a_call_without_a_step_replaces_no_value(self):
        for seed in range(100):
            random, writer, used = Random(seed), Writer(), set()
            for _ in range(30):
                names = "".join(random.sample("abcde", random.randint(1, 4)))
                has_step = random.random() < 0.3
                step = writer.log(f"{names}@{random.randrange(20)}" if has_step else names)
                points = {(name, step) for name in names}
                self.assertTrue(has_step or used.isdisjoint(points), f"seed {seed}")
                used |= points

    def test_metrics_that_are_logged_together_share_one_span(self):
        steps = Steps()
        whole = steps.spans_of("abc")
        self.assertEqual(steps.spans_of("cba"), whole)
        self.assertEqual(len(whole), 1)
        self.assertEqual(len(steps.spans_of("ad")), 2)
        self.assertEqual(len(whole), 2)

    def test_an_uncached_call_shares_the_steps_of_other_calls(self):
        writer = Writer("a a")
        self.assertEqual(next_step(writer.steps.some_of("ab"), 0), 2)
        self.assertEqual(writer.log("b@2"), 2)
        self.assertEqual(writer.log("a"), 3)

    def test_a_rewind_frees_the_steps_of_matching_metrics(self):
        for step, globs, expected in [
            (3, ["*"], [3, 3]),
            (3, ["a"], [3, 6]),
            (3, ["b*"], [6, 3]),
            (3, ["c", "c*"], [6, 6]),
            (5, ["*"], [5, 5]),
            (1, ["*"], [1, 1]),
        ]:
            with self.subTest(step=step, globs=globs):
                writer = Writer("ab@2 ab@5")
                writer.steps.rewind(step, globs)
                self.assertEqual([next_step(writer.steps.spans_of(name), step) for name in "ab"], expected)

    def test_a_rewind_leaves_the_earlier_steps_taken(self):
        for step, expected in [(4, 4), (9, 6)]:
            with self.subTest(step):
                writer = Writer("a@2 a@5")
                writer.steps.rewind(step, ["*"])
                self.assertEqual(next_step(writer.steps.some_of("a"), 2), expected)

    def test_the_first_free_step(self):
        for calls, current, ignored, expected in [
            ("", 3, "", 3),
            ("a@3 b@3 b@7", 3, "", 8),
            ("a@3 b@3 b@7", 3, "b", 4),
            ("a@3 b@4", 3, "", 4),
            ("a@1", 3, "", 3),
            (f"a@{STEP_MAX}", STEP_MAX, "", STEP_MAX),
        ]:
            with self.subTest(calls=calls, ignored=ignored):
                self.assertEqual(Writer(calls).steps.first_free(current, set(ignored)), expected)

    def test_ignored_metrics_do_not_count_as_logged(self):
        for calls, expected in [("", False), ("a", False), ("b", True), ("ab", True)]:
            with self.subTest(calls):
                self.assertIs(Writer(calls).steps.has_any({"a"}), expected)

    def test_a_copy_continues_independently(self):
        parent = Writer("ab ab")
        self.assertEqual(Writer("a a", parent.steps.copy()).chosen, [2, 3])
        self.assertEqual(parent.log("a"), 2)
