"""A sweep's metric and goal, as declarations of its trials."""

import os
from unittest import mock

from rankzero import wandb
from rankzero._base.format import Kind
from rankzero._compat.wandb import sweep_program, sweeps, trial

from . import test_wandb_steps

MAXIMIZE = {"name": "score", "goal": "maximize"}


class SweepGoalTest(test_wandb_steps.WandbTest):
    def run_sweep(self, metric, function, **config):
        config.update(method="grid", metric=metric, parameters={"lr": {"values": [1]}})
        wandb.agent(wandb.sweep(config), function)
        bodies = self.take_journal().bodies(Kind.define)
        return {body["metric"]: body["best"] for body in bodies if "best" in body}

    def test_goals(self):
        nested = {"name": "val.score", "goal": "maximize"}
        for metric, definitions, name, goal in [
            (MAXIMIZE, {}, "score", "max"),
            ({"name": "score"}, {}, "score", "min"),
            ({"name": "score", "goal": "up"}, {}, "score", None),
            (None, {}, "score", None),
            (nested, {}, "val.score", "max"),
            (MAXIMIZE, {"score": {"step_metric": "epoch"}}, "score", "max"),
            (MAXIMIZE, {"score": {"summary": "min"}}, "score", "min"),
            (MAXIMIZE, {"s*": {"goal": "minimize"}}, "score", "min"),
            (nested, {"val.score": {"summary": "min"}}, "val.score", "min"),
            (nested, {"val*": {"summary": "min"}}, "val.score", "min"),
        ]:

            def train(definitions=definitions):
                wandb.init()
                for defined, options in definitions.items():
                    wandb.define_metric(defined, **options)
                wandb.log({"score": 1, "val": {"score": 1}})

            with self.subTest(metric=metric, definitions=definitions):
                self.assertEqual(self.run_sweep(metric, train).get(name), goal)

    def test_the_summary_keeps_the_last_value(self):
        seen = []

        def train():
            run = wandb.init()
            for score in (3, 1):
                run.log({"score": score})
            seen.append(run.summary["score"])

        self.assertEqual((self.run_sweep(MAXIMIZE, train), seen), ({"score": "max"}, [1]))

    def test_a_program_gets_the_goal_from_its_environment(self):
        def program(_config, _values, variables):
            with mock.patch.dict(os.environ, variables):
                inherited = trial.inherited()
                with mock.patch.object(sweeps, "trial", inherited):
                    wandb.init().finish()
            return 0

        with mock.patch.object(sweep_program, "run", program):
            self.assertEqual(self.run_sweep(MAXIMIZE, None, program="train.py"), {"score": "max"})
