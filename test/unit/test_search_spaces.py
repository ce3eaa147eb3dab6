"""The parameters of a sweep: their validation, their grid and their distributions."""

import math
import unittest
from random import Random
from statistics import median

from rankzero._compat import search_space
from rankzero._compat.search_space import AXIS_MAX, SearchError


def grid(parameters):
    return list(search_space.grid(search_space.parse(parameters, True)))


def sample(parameter):
    parameters, random = search_space.parse({"x": parameter}, False), Random(1)
    return [search_space.draw(parameters, random)["x"] for _ in range(400)]


def of(distribution, **fields):
    return {"distribution": distribution, **fields}


class NumberTest(unittest.TestCase):
    # repr() tells 1 from 1.0.

    def test_exponents_in_a_sweep_file_are_numbers(self):
        for given, expected in [
            ("1e-4", 0.0001),
            ("1e5", 100000),
            ("-2.5E3", -2500),
            (".5e1", 5),
            (["1e2", "adam", 3], [100, "adam", 3]),
            ({"value": "1e2"}, {"value": 100}),
            ({"min": "1e1", "max": "1e2"}, {"min": 10.0, "max": 100.0}),
            (of("int_uniform", min="1e1"), of("int_uniform", min=10)),
            *((same, same) for same in ("12", "1.5", "1e", "1e5x", "e5", "", 1.0, 7, True, None)),
        ]:
            with self.subTest(given):
                self.assertEqual(repr(search_space.with_numbers(given)), repr(expected))

    def test_whole_floats_are_integers(self):
        for given, expected in [
            ({"a": [1.0, {"b": -2.0}]}, {"a": [1, {"b": -2}]}),
            (2.0**53 - 1, 2**53 - 1),
            *((same, same) for same in (1.5, 2.0**53, -(2.0**53), math.inf, "1.0", True, None)),
        ]:
            with self.subTest(given):
                self.assertEqual(repr(search_space.with_integers(given)), repr(expected))


class GridTest(unittest.TestCase):
    def test_axes(self):
        for parameter, values in [
            ({"value": [1, 2]}, [[1, 2]]),
            ({"value": None}, [None]),
            ({"values": [3, "a", 3, {"b": 1}]}, [3, "a", {"b": 1}]),
            ({"min": -1, "max": 1}, [-1, 0, 1]),
            (of("q_uniform", min=0, max=3), [0, 1, 2]),
            (of("q_uniform", min=1, max=6, q=2), [1, 3, 5]),
            (of("q_uniform", min=0, max=1, q=0.25), [0.0, 0.25, 0.5, 0.75]),
        ]:
            with self.subTest(parameter):
                self.assertEqual(repr([trial["x"] for trial in grid({"x": parameter})]), repr(values))

    def test_names_are_sorted_and_the_last_changes_fastest(self):
        trials = grid({"b": {"parameters": {"c": {"values": [1, 2]}}}, "a": {"values": [3, 4]}})
        self.assertEqual(trials, [{"a": a, "b": {"c": c}} for a in (3, 4) for c in (1, 2)])

    def test_trials_share_no_values(self):
        first, second = grid({"a": {"value": []}, "b": {"values": [1, 2]}})
        first["a"].append(1)
        self.assertEqual(second["a"], [])

    def test_limits(self):
        for parameter, message in [
            ({"min": 0, "max": AXIS_MAX}, None),
            ({"min": 0, "max": AXIS_MAX + 1}, "more than 1000000 values"),
            (of("q_uniform", min=0, max=2 * AXIS_MAX, q=2), None),
            (of("q_uniform", min=0, max=AXIS_MAX, q=0.5), "more than 1000000 values"),
            ({"min": 0, "max": 1.0}, "a grid search takes only .* not uniform"),
            ({"min": 0, "max": 2.0 * AXIS_MAX}, "a grid search takes only"),
            ({"values": [1], "probabilities": [1]}, "a grid search takes only"),
        ]:
            with self.subTest(parameter):
                self.assertEqual(len(search_space.parse({"x": parameter}, False)), 1)
                if message is None:
                    self.assertEqual(len(search_space.parse({"x": parameter}, True)), 1)
                else:
                    self.assertRaisesRegex(SearchError, message, search_space.parse, {"x": parameter}, True)


class DistributionTest(unittest.TestCase):
    def test_discrete_values(self):
        for parameter, values in [
            ({"value": "a"}, {"a"}),
            ({"values": [1, "a"]}, {1, "a"}),
            ({"values": [1, 2, 3], "probabilities": [0.5, 0, 0.5]}, {1, 3}),
            ({"min": 1, "max": 3}, {1, 2, 3}),
            (of("q_uniform", min=0, max=2), {0, 1, 2}),
            (of("q_uniform", min=0, max=1, q=0.5), {0, 0.5, 1}),
            (of("q_log_uniform_values", min=8, max=32, q=8), {8, 16, 24, 32}),
        ]:
            with self.subTest(parameter):
                self.assertEqual(set(sample(parameter)), values)

    def test_continuous_values(self):
        for parameter, low, middle, high in [
            ({"min": 1, "max": 3.0}, 1, 2, 3),
            (of("uniform", min=-3, max=-1), -3, -2, -1),
            (of("log_uniform", min=0, max=2), 1, math.e, math.e**2),
            (of("log_uniform_values", min=0.1, max=10), 0.1, 1, 10),
            (of("inv_log_uniform", min=0, max=2), math.e**-2, 1 / math.e, 1),
            (of("inv_log_uniform_values", min=0.1, max=10), 0.1, 1, 10),
            (of("normal", mu=10, sigma=0.1), 9, 10, 11),
            (of("log_normal"), 0, 1, math.inf),
            (of("beta", a=9, b=1), 0, 0.93, 1),
        ]:
            with self.subTest(parameter):
                values = sample(parameter)
                self.assertEqual(len(set(values)), len(values))
                self.assertTrue(low <= min(values) and max(values) <= high)
                self.assertAlmostEqual(median(values) / middle, 1, delta=0.25)


class ValidationTest(unittest.TestCase):
    def test_an_invalid_parameter_is_named(self):
        for parameter, message in [
            (1, "it must be a dict"),
            (of("gauss"), "'gauss' is not one of"),
            ({}, "uniform takes min, max"),
            ({"min": 1}, "uniform takes min, max"),
            ({"value": 1, "q": 2}, "constant takes value"),
            ({"parameters": {"a": {"value": 1}}, "value": 1}, "constant takes value"),
            ({"parameters": {}}, "`parameters` must be a dict"),
            ({"min": "0", "max": 1}, "must be finite numbers"),
            ({"min": False, "max": 1}, "must be finite numbers"),
            ({"min": 0, "max": math.inf}, "must be finite numbers"),
            (of("int_uniform", min=0, max=1.5), "must be integers"),
            ({"min": 1, "max": 1}, "min must be less than max"),
            ({"min": 2.0, "max": 1}, "min must be less than max"),
            (of("log_uniform_values", min=0, max=1), "min must be positive"),
            (of("q_uniform", min=0, max=1, q=0), "q must be positive"),
            (of("normal", sigma=-1), "sigma must be positive"),
            (of("beta", b=0), "b must be positive"),
            ({"values": []}, "at least one entry"),
            ({"values": "ab"}, "must be a list"),
            *(
                ({"values": [1, 2], "probabilities": chances}, "one probability per value")
                for chances in (1, [1], [0.5, 0.4], [0.5, 0.6], [1.5, -0.5], ["1", 0])
            ),
        ]:
            for is_grid in (False, True):
                pattern = f"Invalid parameter 'model.x': .*{message}"
                with self.subTest(parameter, is_grid=is_grid), self.assertRaisesRegex(SearchError, pattern):
                    search_space.parse({"model": {"parameters": {"x": parameter}}}, is_grid)

    def test_a_sweep_needs_parameters(self):
        for given in (None, {}, ["x"]):
            with self.subTest(given):
                self.assertRaisesRegex(SearchError, "Invalid sweep", search_space.parse, given, False)
