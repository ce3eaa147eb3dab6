"""A weight that a device is still computing."""

import time

import rankzero
from rankzero._base.device import Arriving
from rankzero._base.format import Kind

from .support import ClientTest


class Later(Arriving):
    def __init__(self, number):
        self.number, self.is_ready, self.was_awaited = number, False, False

    def is_there(self):
        return self.is_ready

    def _query(self):
        return self.is_ready

    def _wait(self):
        self.was_awaited = True

    def _take(self):
        return self.number, ""


class DeviceWeights(ClientTest):
    def weights(self):
        records = [each for each in self.journal().records if each["kind"] == Kind.values]
        return [(each["step"], each.get("weight")) for each in records]

    def test_the_call_returns_before_the_weight_has_arrived(self):
        wide = {f"m{at}": 1.0 for at in range(1000)}
        run = rankzero.init()
        for step, values in enumerate([{"a": 1}, {"a": Later(2)}, {"a": 1, "b": "text"}, wide, wide]):
            weight = Later(step + 2)
            run.log(values, step=step, weight=weight)
            self.assertFalse(weight.was_awaited)
        weight.is_ready = True
        run.end()
        self.assertEqual(sorted(set(self.weights())), [(step, step + 2) for step in range(5)])

    def test_an_invalid_one_counts_as_1(self):
        run = rankzero.init()
        run.log({"a": 1}, step=0, weight=Later(-3))
        run.log({"a": 1}, step=1, weight=4)
        self.assertEqual(self.weights(), [(0, 1), (1, 4)])
        self.assertIn("a weight must be one finite number", self.stderr())

    def test_values_are_lost_with_a_weight_that_never_arrives(self):
        run = rankzero.init()
        run.log({"a": 1, "b": 2}, step=0, weight=Later(3))
        run._pending.deadline = time.monotonic()
        run.end()
        self.assertEqual(self.weights(), [])
        self.assertEqual([body["points"] for body in self.journal().bodies(Kind.lost)], [{"a": 1, "b": 1}])
