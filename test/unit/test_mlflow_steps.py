"""Repeated steps in MLflow. The store needs the mlflow package, so these tests use its series directly."""

import unittest
from random import Random

from rankzero._base.limits import STEP_MAX
from rankzero._compat.mlflow.series import Repeats, Series
from rankzero._logger.marks import NumberedStep


class Metric:
    """Logs `(step, value)` pairs, and keeps what a run and its events would."""

    def __init__(self, points, numbered=-1):
        self.events, self.stored, self.repeats = [], {}, Repeats()
        series = Series(numbered, self.events.append)
        for step, value in points:
            at = series.place(step, value)
            if at is not None:
                self.stored[at] = value
        for event in self.events:
            self.repeats.apply(event)

    def history(self):
        return self.repeats.history(sorted(self.stored.items()))

    def last(self):
        return self.repeats.last(max(self.stored.items(), default=None))


class SeriesTest(unittest.TestCase):
    def test_stored_steps(self):
        # The values are 0, 1, 2 and so on.
        for steps, stored in [
            ([0, 0, 0], {0: 0, 1: 1, 2: 2}),
            ([0, 1, 5], {0: 0, 1: 1, 5: 2}),
            ([0, 0, 5, 0], {0: 3, 1: 1, 5: 2}),
            ([0, 0, 0, 1], {0: 0, 1: 3, 2: 2}),
            ([3, 3], {3: 1}),
            ([5, 2, 3, 2], {5: 0, 2: 3, 3: 2}),
            ([-1, 0], {0: 1}),
            ([STEP_MAX, STEP_MAX + 1], {STEP_MAX: 0}),
        ]:
            with self.subTest(steps):
                self.assertEqual(Metric(zip(steps, range(9))).stored, stored)

    def test_only_repeats_need_events(self):
        for points, events in [
            ([(0, 1), (1, 2), (5, 3), (3, 4)], []),
            ([(0, 1), (0, 2)], [{"how": "numbered", "step": 1}]),
            ([(2, 1), (2, 5)], [{"how": "kept", "step": 2, "value": 1}]),
            ([(2, 1), (2, 1)], [{"how": "kept", "step": 2, "value": 1, "same": True}]),
            (
                [(0, 1), (0, 2), (1, 3)],
                [{"how": "numbered", "step": 1}, {"how": "kept", "step": 1, "value": 2}],
            ),
        ]:
            with self.subTest(points):
                self.assertEqual(Metric(points).events, events)

    def test_a_later_attempt_continues_the_numbering(self):
        metric = Metric([(0, 7), (0, 8)], numbered=2)
        self.assertEqual(metric.stored, {3: 7, 4: 8})
        self.assertEqual(metric.history(), [(0, 7), (0, 8)])

    def test_every_step_that_it_chooses_is_counted(self):
        for numbered, steps, marked in [(-1, [0, 0, 0], [0, 1, 2]), (4, [0, 0], [5, 6]), (-1, [0, 1], [0])]:
            series = Series(numbered, lambda event: None)
            placed = [series.place(step, 1) for step in steps]
            self.assertEqual([step for step in placed if isinstance(step, NumberedStep)], marked)

    def test_a_metric_without_values_has_no_latest_value(self):
        self.assertIsNone(Metric([]).last())

    def test_every_value_is_read_back_at_its_original_step(self):
        for seed in range(500):
            random = Random(seed)
            steps = [0] * random.randrange(6) + random.choices(range(-2, 6), k=random.randint(1, 6))
            points = list(zip(steps, random.sample(range(100), len(steps))))
            expected = sorted(points, key=lambda point: point[0])
            metric = Metric(points)
            self.assertEqual(metric.history(), expected, points)
            self.assertEqual(metric.last(), expected[-1], points)
