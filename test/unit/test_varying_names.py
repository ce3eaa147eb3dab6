"""Calls that have other names each time."""

import random

import rankzero
from rankzero._base.format import Kind

from .support import ClientTest
from .test_device_weights import Later

NAMES = [f"acc/{at}" for at in range(12)]
VARIETIES = {
    "classes": lambda pick: [*sorted(pick.sample(NAMES, 4)), "loss"],
    "shuffled": lambda pick: pick.sample(["loss", *NAMES[:5]], 6),
    "tasks": lambda pick: ["loss", "lr", f"task/{pick.randrange(100)}"],
}


class VaryingNames(ClientTest):
    def test_calls_with_a_step_keep_their_values_and_reuse_their_layouts(self):
        run, pick, calls = rankzero.init(), random.Random(1), {}
        run.define("*/acc/3", best="max")
        for variety, names_of in VARIETIES.items():
            for names in dict.fromkeys(tuple(names_of(pick)) for _ in range(150)):
                values = calls[len(calls)] = {f"{variety}/{name}": pick.random() for name in names}
                run.log(values, step=len(calls) - 1)
        stored = {}
        for step, values in self.journal().logged:
            stored.setdefault(step, []).extend(values.items())
        self.assertEqual(stored, {step: list(values.items()) for step, values in calls.items()})
        layouts = [layout["names"] for layout in self.journal().bodies(Kind.layout)]
        for variety in VARIETIES:
            self.assertLessEqual(sum(f"{variety}/loss" in names for names in layouts), 33, variety)
        last = {name: value for values in calls.values() for name, value in values.items()}
        self.assertEqual(dict(run.summary), last)
        best = max(values.get("classes/acc/3", 0) for values in calls.values())
        self.assertEqual(run.summary.best["classes/acc/3"], best)

    def test_a_set_that_recurs_is_written_whole(self):
        run = rankzero.init()
        for step, task in enumerate([*range(30), 29]):
            run.log({"loss": Later(1), f"task/{task}": 2}, step=step)
        run.summary.get("loss")
        parts = [(29, {"loss": 1}), (29, {"task/29": 2})]
        self.assertEqual(self.journal().logged[-3:], [*parts, (30, {"loss": 1, "task/29": 2})])

    def test_a_call_without_a_step_stays_whole_and_follows_the_parts(self):
        run = rankzero.init()
        for step in range(50):
            run.log({"loss": 1, f"task/{step}": 2}, step=step)
        run.log({"task/49": 3, "other": 4})
        self.assertEqual(self.journal().logged[-1], (50, {"task/49": 3, "other": 4}))
