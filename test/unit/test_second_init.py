"""A second `init()` without `end()`, and `run.key`."""

import os
from unittest import mock

import rankzero
from rankzero._base import process
from rankzero._rank.detect import Explicit, identify, parse_owner
from rankzero._rank.rendezvous import meeting_id

from .support import ClientTest


def log(run):
    run.log({"loss": 1})


def assign(run):
    run.summary["accuracy"] = 1


class SecondInit(ClientTest):
    def test_a_loop_starts_a_run_for_another_config_or_name(self):
        ranks = {"rank": 0, "world_size": 2}
        for first, second, use, is_new in [
            ({"config": {"lr": 1}}, {"config": {"lr": 2}}, log, True),
            ({"config": {"lr": 1}}, {"config": {"lr": 2}}, assign, True),
            ({"name": "a"}, {"name": "b"}, log, True),
            ({"config": {"lr": 1}}, {"config": {"lr": 2}}, id, False),
            ({"config": {"lr": 1}}, {"config": {"lr": 1}, "tags": ["a"]}, log, False),
            ({"config": {"lr": 1}, "name": "a"}, {}, log, False),
            ({"name": "a", **ranks}, {"name": "b", **ranks}, log, False),
        ]:
            with self.subTest(first=first, second=second, use=use):
                runs = []
                for options in (first, second):
                    runs.append(rankzero.init(**options))
                    use(runs[-1])
                rankzero.end()
                self.assertEqual(runs[0] is not runs[1], is_new)

    def test_each_run_has_its_own_config_and_values(self):
        config = {}
        for config["lr"] in (1, 2):
            rankzero.init(config=config).log({"loss": config["lr"]})
        rankzero.end()
        found = [(journal.config, journal.logged) for journal in self.journals()]
        self.assertEqual(found, [({"lr": lr}, [(0, {"loss": lr})]) for lr in (1, 2)])

    def test_the_handle_of_an_earlier_run_still_logs_to_it(self):
        runs = []
        for lr in (1, 2):
            runs.append(rankzero.init(config={"lr": lr}))
            log(runs[-1])
        runs[0].log({"test": 5}, step=9)
        runs[0].end()
        self.assertIs(rankzero.run, runs[1])
        rankzero.end()
        first, _, late = self.journals()
        self.assertEqual((late.origin["parent"], late.logged), (first.origin["instance"], [(9, {"test": 5})]))

    def test_another_line_gets_the_open_run(self):
        run = rankzero.init(config={"lr": 1})
        log(run)
        self.assertIs(rankzero.init(config={"lr": 2}), run)


class Key(ClientTest):
    def test_sources(self):
        for env, options, expected in [
            # The variable names only the first run of a process.
            ({"RANKZERO_KEY": "b"}, {}, "b"),
            ({}, {}, None),
            ({}, {"key": "a:@é"}, "a:@é"),
            ({"RANKZERO_KEY": "b"}, {"mode": "disabled"}, "b"),
        ]:
            with self.subTest(env=env, options=options), mock.patch.dict(os.environ, env):
                run = rankzero.init(**options)
                for_children = parse_owner(os.environ, process.read_facts()) or run
                rankzero.end()
                self.assertEqual((run.key, for_children.key), (expected, expected))

    def test_the_flag_of_the_wrapper_wins(self):
        os.environ.update(RANKZERO_MEETING="a" * 32, RANKZERO_RUN_KEY="flag")
        self.assertEqual(rankzero.init(key="script").key, "flag")


class Rendezvous(ClientTest):
    def meeting(self, options, master_port="1"):
        env = {"RANK": "0", "LOCAL_RANK": "0", "WORLD_SIZE": "2", "MASTER_PORT": master_port}
        env.update(TORCHELASTIC_RUN_ID="job", TORCHELASTIC_MAX_RESTARTS="3")
        command = "torchrun %s train.py " % options
        with (
            mock.patch.dict(os.environ, env),
            mock.patch.object(process, "proc_file", return_value=command.replace(" ", "\0")),
        ):
            facts = process.read_facts()
        return meeting_id(env, facts, identify(env, facts, Explicit())).meeting

    def test_jobs_with_one_id_and_restarts_differ_by_their_port(self):
        for one, other, is_same in [
            ("--rdzv-endpoint a:5", "--rdzv_endpoint=10.0.0.1:5", True),
            ("--rdzv-endpoint a:29400", "--rdzv-endpoint a", True),
            ("--rdzv-endpoint a:5", "--rdzv-endpoint a:6", False),
            ("--master-port 5", "--master_port=6", False),
        ]:
            with self.subTest(one=one, other=other):
                self.assertEqual(self.meeting(one) == self.meeting(other, master_port="2"), is_same)
