"""The filters, order and sampling of `wandb.Api()`."""

from types import SimpleNamespace
from unittest import TestCase, mock

from rankzero._compat.wandb.api import filters, history
from rankzero._compat.wandb.names import Error

RUNS = [
    SimpleNamespace(
        id="a", name="Base", tags=["x"], config={"opt": {"lr": 0.1}, "on": True}, summary={"f": 2}
    ),
    SimpleNamespace(id="b", name="base", tags=["x", "y"], config={"opt.lr": 0.5, "on": 1}, summary={}),
    SimpleNamespace(id="c", name="wide", tags=[], config={"opt": "sgd", "k": [1, 2]}, summary={"f": 10}),
]


def ids(runs):
    return "".join(run.id for run in runs)


class Filters(TestCase):
    def test_queries_select_runs(self):
        for query, expected in [
            ({}, "abc"),
            ({"name": "base"}, ""),
            ({"display_name": "base"}, "b"),
            ({"displayName": {"$regex": "ase$"}}, "ab"),
            ({"tags": "y"}, "b"),
            ({"tags": {"$in": ["x", "z"]}}, "ab"),
            ({"tags": {"$nin": ["y"]}}, "ac"),
            ({"config.on": True}, "a"),
            ({"config.on": {"$ne": 1}}, "ac"),
            ({"config.k": [1, 2]}, "c"),
            ({"config.absent": None}, "abc"),
            ({"config.opt.lr": {"$gt": 0.1, "$lte": 0.5}}, "b"),
            ({"config.opt.value.lr": 0.1}, "a"),
            ({"config.opt": {"$gte": 0}}, ""),
            ({"summary_metrics.f": {"$lt": 5}}, "a"),
            ({"$or": [{"name": "c"}, {"$and": [{"tags": "x"}, {"tags": "y"}]}]}, "bc"),
        ]:
            with self.subTest(query):
                self.assertEqual(ids(filter(filters.compile_filter(query), RUNS)), expected)

    def test_an_unsupported_query_warns_and_matches_nothing(self):
        for query in ({"tags": {"$size": 1}}, {"$nor": [{"name": "a"}]}, {"username": "ada"}):
            with self.subTest(query), mock.patch.object(filters, "say_once") as warn:
                self.assertEqual(ids(filter(filters.compile_filter(query), RUNS)), "")
                warn.assert_called_once()

    def test_a_malformed_query_raises(self):
        for query in ("lr=1", {"$or": {"name": "a"}}, {"name": {"$in": "a"}}, {"name": {"$regex": "("}}):
            with self.subTest(query), self.assertRaises(Error):
                filters.compile_filter(query)

    def test_runs_without_a_value_come_last(self):
        orders = {None: "abc", "-created_at": "cba", "+summary_metrics.f": "acb", "-summary_metrics.f": "cab"}
        self.assertEqual({order: ids(filters.ordered(RUNS, order)) for order in orders}, orders)

    def test_samples_are_distinct_and_include_both_ends(self):
        for length in range(2, 40):
            for samples in range(2, 45):
                rows = history.sampled(list(range(length)), samples)
                self.assertEqual((len(set(rows)), rows[0], rows[-1]), (min(length, samples), 0, length - 1))
