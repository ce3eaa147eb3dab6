"""The trials of a search, how agents divide them, and the configuration of Comet's `Optimizer`."""

import os
from itertools import count, islice
from unittest import mock

from rankzero import comet
from rankzero._compat import searches
from rankzero._compat.search_space import SearchError
from rankzero.comet.exceptions import CometException

from .support import ClientTest

GRID = {"method": "grid", "parameters": {"x": {"values": [1, 2, 3]}}}
RANDOM = {"parameters": {"x": {"min": 0.0, "max": 1.0}}}


def values(key, limit=10):
    return [trial["x"] for trial in islice(searches.find(key).untaken(), limit)]


class SearchCase(ClientTest):
    def setUp(self):
        super().setUp()
        self.new_process()

    def new_process(self, **env):
        """Leaves only what another process would see: the files and the environment."""
        state = {"_searches": {}, "_taken": {}, "_seeds": {}, "_created": count(), "_agents": count()}
        self.use(mock.patch.multiple(searches, **state))
        os.environ.pop(searches.SEED_VARIABLE, None)
        os.environ.update(env)


class TrialTest(SearchCase):
    def test_trials(self):
        for options, expected in [
            ({}, [1, 2, 3]),
            ({"run_cap": 1}, [1]),
            ({"repeats": 2, "run_cap": 2}, [1, 1, 2, 2]),
            ({"method": "random", "parameters": {"x": {"value": 1}}, "run_cap": 3}, [1, 1, 1]),
        ]:
            with self.subTest(options):
                self.assertEqual(values(searches.create({**GRID, **options})), expected)

    def test_a_distinct_search_ends_when_only_repeats_are_left(self):
        self.use(mock.patch.object(searches, "REPEATED_DRAWS_MAX", 2))
        for draws, expected in [("aaab", "ab"), ("aaaab", "a"), ("aaabbbc", "abc")]:
            trials = [{"x": x} for x in draws]
            with self.subTest(draws), mock.patch.object(searches.search_space, "draw", side_effect=trials):
                key = searches.create({**RANDOM, "distinct": True, "run_cap": len(set(draws))})
                self.assertEqual(values(key), list(expected))

    def test_only_an_endless_search_has_a_default_limit(self):
        for config, limit in [
            (GRID, None),
            (RANDOM, 20),
            ({**RANDOM, "method": "bayes"}, 20),
            ({**RANDOM, "run_cap": 50}, None),
        ]:
            with self.subTest(config):
                self.assertEqual(searches.find(searches.create(config)).limit, limit)

    def test_a_seed_makes_draws_repeatable(self):
        first, again, other, *unseeded = [
            values(searches.create(RANDOM, seed)) for seed in (0, 0, 1, None, None)
        ]
        self.assertEqual(first, again)
        self.assertEqual(len(set(first + other + unseeded[0] + unseeded[1])), 40)

    def test_an_invalid_search_is_refused(self):
        for options, message in [
            ({"method": "hyperband"}, "method 'hyperband' is not supported"),
            ({"run_cap": 0}, "run_cap is 0"),
            ({"run_cap": "2"}, "run_cap is '2'"),
            ({"repeats": 1.5}, "repeats is 1.5"),
            (RANDOM, "a grid search takes only"),
        ]:
            with self.subTest(options):
                self.assertRaisesRegex(SearchError, message, searches.create, {**GRID, **options})


class AgentTest(SearchCase):
    def test_agents_divide_the_trials(self):
        key = searches.create(GRID)
        self.assertEqual(values(key, 1), [1])
        self.assertEqual(values(key, 1), [2])
        self.new_process()
        self.assertEqual(list(searches.find(key).numbered()), [(2, {"x": 3})])

    def test_another_process_creates_another_search(self):
        first = values(searches.create(RANDOM))
        self.new_process()
        self.assertEqual(len(set(first + values(searches.create(RANDOM)))), 20)

    def test_the_ranks_of_a_launch_are_one_agent(self):
        launches = []
        for _ in range(2):
            ranks = []
            for rank in "01":
                self.new_process(RANK=rank, WORLD_SIZE="2", MASTER_ADDR="127.0.0.1", MASTER_PORT="29500")
                key = searches.create(RANDOM)
                ranks.append((key, values(key, 3)))
            self.assertEqual(ranks[0], ranks[1])
            self.assertEqual(len(ranks[0][1]), 3)
            launches.append(key)
        self.assertNotEqual(*launches)

    def test_a_restart_by_torchrun_repeats_the_same_trials(self):
        env = {"RANK": "0", "WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "2", "TORCHELASTIC_RUN_ID": "job"}
        env.update(LOCAL_RANK="0", MASTER_ADDR="127.0.0.1")
        attempts = []
        for restarts in "01":
            self.new_process(**env, TORCHELASTIC_RESTART_COUNT=restarts, MASTER_PORT="2950" + restarts)
            key = searches.create(GRID)
            attempts.append((key, values(key)))
        self.assertEqual(attempts, [(key, [1, 2, 3])] * 2)

    def test_an_unknown_id_is_not_found(self):
        key = searches.create(GRID)
        for unknown in ("0" * 8, "../.sweeps/" + key):
            with self.subTest(unknown):
                self.assertIsNone(searches.find(unknown))

    def test_a_disabled_client_runs_the_trials_and_stores_nothing(self):
        os.environ["RANKZERO_MODE"] = "disabled"
        key = searches.create(GRID)
        self.assertEqual((values(key, 1), values(key)), ([1], [2, 3]))
        self.assertFalse((self.root / "runs").exists())
        self.assertEqual(self.stderr(), "")

    def test_trials_run_when_progress_cannot_be_stored(self):
        (self.root / "runs").touch()
        self.assertEqual(values(searches.create(GRID)), [1, 2, 3])
        self.assertEqual(self.stderr().count("progress cannot be stored"), 1)


class OptimizerTest(SearchCase):
    def test_a_mistake_is_reported_with_its_field(self):
        def lr(**fields):
            return {"parameters": {"lr": {"type": "float", "min": 0.1, "max": 1, **fields}}}

        for mistake, message in [
            (lr(min="1e-4"), "'min' of parameter 'lr' is '1e-4'; write a number"),
            ({"algorithm": "random", **lr(max="1")}, "'max' of parameter 'lr' is '1'"),
            (lr(gridSize="3"), "'gridSize' of parameter 'lr' is '3'"),
            ({"spec": {"gridSize": "3"}}, "'gridSize' of spec is '3'"),
            ({"spec": {"maxCombo": "3"}}, "'maxCombo' of spec is '3'"),
            ({"spec": {"gridSize": 2.5}}, "'gridSize' of spec is 2.5; write a positive integer"),
            ({"spec": {"maxCombo": -1}}, "'maxCombo' of spec is -1"),
            ({"trials": "2"}, "'trials' of the config is '2'"),
            (lr(scalingType="normal"), "parameter 'lr' needs 'mu'"),
            (lr(scalingType="log"), "'scalingType' of parameter 'lr' is 'log'"),
            (lr(type="int"), "'type' of parameter 'lr' is 'int'; use one of integer"),
        ]:
            with self.subTest(mistake):
                with self.assertRaises(CometException) as raised:
                    comet.Optimizer({"algorithm": "grid", **lr(), **mistake})
                self.assertIn(message, str(raised.exception))
        self.assertRaisesRegex(CometException, "the config needs 'algorithm'", comet.Optimizer, lr())

    def test_whole_floats_are_accepted_as_integers(self):
        parameters = {"n": {"type": "integer", "min": 1e3, "max": 1001.0}}
        config = {"parameters": parameters, "spec": {"gridSize": 2.0, "maxCombo": 2.0}, "trials": 2.0}
        for algorithm in ("grid", "random"):
            with self.subTest(algorithm):
                trials = comet.Optimizer({"algorithm": algorithm, **config}).get_parameters()
                found = sorted(trial["parameters"]["n"] for trial in trials)
                self.assertEqual(repr(found), "[1000, 1000, 1001, 1001]")
