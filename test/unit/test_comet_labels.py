"""What the Comet drop-in records for the Comet backend. test/comet/oracle.long.test.ts has the real SDK."""

import os
import sys
from types import SimpleNamespace
from unittest import mock, skipUnless

from rankzero import comet
from rankzero._base.device import Arriving
from rankzero._base.format import Kind
from rankzero._compat.comet import source_code
from rankzero._compat.comet.election import Election

from .drop_ins import CometTest

KEY = "q7RtY2mXw9LpZ4vBn8KcD3fHs"


class OnDevice(Arriving):
    """A value that arrives when it is waited for."""

    def __init__(self, number):
        self.number, self.was_awaited = number, False

    def is_there(self):
        return self.was_awaited

    def _query(self):
        self._wait()
        return True

    def _wait(self):
        self.was_awaited = True

    def _take(self):
        return self.number, ""


def facts(journal, field):
    return [body[field] for body in journal.bodies(Kind.facts) if field in body]


def params(journal):
    return {
        name: one for body in facts(journal, "cometParams") for name, one in body.get("params", {}).items()
    }


class LabelTest(CometTest):
    def test_a_growing_step_needs_one_label(self):
        experiment = self.start()
        with experiment.train():
            for step in range(50):
                experiment.log_metrics({"a": 1, "b": 2}, step=step)
        expected = [{"metrics": ["train_a", "train_b"], "context": "train"}]
        self.assertEqual(facts(self.journal(), "cometLabel"), expected)

    def test_a_label_waits_only_for_a_value_of_its_own_metric(self):
        experiment, first, other = self.start(), OnDevice(1.0), OnDevice(2.0)
        experiment.log_metric("a", first)
        experiment._sdk.count_backward()
        experiment.log_metric("b", other)
        experiment._sdk.add_points({"c": OnDevice(3.0)}, {"step": 0})
        self.assertFalse(first.was_awaited or other.was_awaited)
        experiment.log_metric("a", 4.0)
        journal = self.journal()
        order = [
            "values" if record["kind"] == Kind.values else "label"
            for record in journal.records
            if record["kind"] == Kind.values or "cometLabel" in str(record.get("body"))
        ]
        self.assertEqual(order, ["label", "label", "values", "values", "label", "values"])
        self.assertEqual(facts(journal, "cometPoints"), [{"values": {"c": 3}, "step": 0}])

    def test_the_counters_are_the_last_step_and_epoch(self):
        experiment = self.start()
        for step in range(100):
            experiment.log_metric("a", 1, step=step, epoch=step / 4)
        journal = self.journal()
        self.assertEqual(params(journal), {"curr_step": 99, "curr_epoch": 24.75})
        self.assertLess(len(facts(journal, "cometParams")), 5)

    def test_only_a_run_with_the_backend_writes_points_code_and_graph(self):
        self.use(mock.patch.object(source_code, "_paths", return_value=[__file__]))
        for env, is_written in [
            ({"RANK": "1", "WORLD_SIZE": "2", "LOCAL_RANK": "1"}, True),
            ({}, True),
            ({"RANKZERO_BACKEND": "wandb, comet"}, True),
            ({"RANKZERO_BACKEND": "local"}, False),
        ]:
            with self.subTest(env), mock.patch.dict(os.environ, env):
                with self.start() as experiment:
                    experiment.log_current_epoch(3)
                    experiment._sdk.set_graph("Net()")
                journal = self.take_journal()
                found = [bool(facts(journal, field)) for field in ("cometPoints", "cometCode", "cometGraph")]
                self.assertEqual(found, [is_written] * 3)
                self.assertEqual(journal.logged, [(0, {"epoch": 3})])
                self.assertEqual(facts(journal, "isCandidate"), [True] * 3 if "RANK" in env else [])

    @skipUnless(sys.platform == "linux", "other systems lack these locks")
    def test_a_rank_writes_none_of_them_once_a_lower_one_on_its_node_has_an_experiment(self):
        self.use(mock.patch.object(source_code, "_paths", return_value=[__file__]))
        self.use(mock.patch.dict(os.environ, {"RANK": "2", "WORLD_SIZE": "4", "LOCAL_RANK": "2"}))
        for rank, changes, is_written in [
            (0, {}, False),
            (1, {}, False),
            (3, {}, True),
            (0, {"meeting": "another"}, True),
            (0, {"jobRole": "eval"}, True),
        ]:
            with self.subTest(rank=rank, **changes):
                with self.start() as experiment:
                    place = experiment._run._journal._place
                    other = Election(os.path.dirname(place.path), {**place.options.origin, **changes}, rank)
                    experiment.log_current_epoch(3)
                    other.close()
                    experiment.log_metric("state", "warm", step=1)
                self.assertEqual(bool(facts(self.take_journal(), "isCandidate")), is_written)

    def test_curr_step_and_curr_epoch_are_comets(self):
        experiment = self.start()
        for _ in range(3):
            experiment._sdk.count_backward()
        experiment.log_current_epoch(9)
        self.assertEqual((experiment.curr_step, experiment.curr_epoch), (2, None))
        experiment.curr_step += 5
        experiment.curr_epoch = 4
        experiment.log_metric("a", "text")
        experiment.curr_step = experiment.curr_epoch = None
        experiment.log_metric("a", "text")
        journal = self.journal()
        labels = [(one["step"], one.get("epoch")) for one in facts(journal, "cometPoints")[1:]]
        self.assertEqual((labels, params(journal)), ([(7, 4), (None, None)], {"curr_step": 2}))

    def test_a_call_adds_to_a_section_of_the_parameters(self):
        experiment, first = self.start(), {"a": {"b": {"c": 1}, "d": 2}, "e": {"f": 3}}
        experiment.log_parameters(first)
        experiment.log_parameters({"a": {"b": {"g": 4}, "d": 5}})
        experiment.log_parameter("e", {"h": 6})
        self.assertEqual(experiment.params, {"a": {"b": {"c": 1, "g": 4}, "d": 5}, "e": {"h": 6}})
        self.assertEqual(first["a"], {"b": {"c": 1}, "d": 2})
        labels = [body["comet"] for body in self.journal().bodies(Kind.params)]
        self.assertEqual([one["whole"] for one in labels if one["isAdded"]], [[], [], ["e"]])

    def test_switches_keep_the_code_out(self):
        self.use(mock.patch.object(source_code, "_paths", return_value=[__file__]))
        for env, start in [
            ({}, lambda: self.start(log_code=False)),
            ({}, lambda: comet.Experiment(None, None, None, False)),
            ({}, lambda: comet.start(experiment_config=comet.ExperimentConfig(log_code=False))),
            ({"COMET_AUTO_LOG_CODE": "false"}, self.start),
            ({"RANKZERO_PROVENANCE": "no"}, self.start),
        ]:
            with self.subTest(env), mock.patch.dict(os.environ, env):
                start().end()
                self.assertEqual(facts(self.take_journal(), "cometCode"), [])

    def test_a_list_of_one_number_and_its_text_are_that_number(self):
        experiment = self.start()
        experiment.log_metrics({"lr": [0.5], "acc": "0.25", "top": {"k": (3,)}, "state": "warm"}, step=1)
        journal = self.journal()
        self.assertEqual(journal.logged, [(1, {"lr": 0.5, "acc": 0.25, "top/k": 3})])
        self.assertEqual(
            facts(journal, "cometPoints"), [{"values": {}, "text": {"state": "warm"}, "step": 1}]
        )
        self.assertEqual(journal.refused, {"comet text": 1})
        self.assertIn("log_other()", self.stderr())

    def test_a_second_evaluation_warns_of_its_results_but_not_of_its_timers(self):
        experiment = self.start()
        for value in (1, 2):
            names = ("eval/runtime", "eval/samples_per_second", "eval/loss", "runtime")
            experiment.log_metrics(dict.fromkeys(names, value), step=9)
        self.assertEqual(self.journal().repeated, ["eval/loss", "runtime"])

    def test_the_class_attributes_of_a_config_are_parameters(self):
        config = type("Config", (), {"lr": 0.5, "size": property(lambda _: 8)})()
        config.own = 1
        self.start().log_parameters(config, prefix="hp")
        journal = self.journal()
        self.assertEqual(params(journal), {"hp_lr": "0.5", "hp_size": "8"})
        self.assertEqual([body["params"] for body in journal.bodies(Kind.params)], [{"hp_own": 1}])

    def test_the_url_has_the_project_that_comet_gets(self):
        for given, stored, shown in [
            ("p", "default", "p"),
            ("p", "flag", "flag"),
            (None, "default", "general"),
        ]:
            with self.subTest(stored), self.start(project_name=given) as experiment:
                experiment._key, experiment._labels = "k", {"project": stored}
                self.assertEqual(experiment.url.split("/")[-2], shown)


class SourceTest(CometTest):
    def sent(self, content, key=KEY):
        path = self.root / "train.py"
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        with mock.patch.dict(sys.modules, __main__=SimpleNamespace(__file__=str(path))):
            comet.Experiment(key, auto_output_logging=None).end()
        found = [one for one in facts(self.take_journal(), "cometCode") if one["name"] == str(path)]
        return found[0]["source"] if found else None

    def test_keys_are_masked_and_nothing_else(self):
        for template, key, given in [
            ('e = Experiment("%s")  # was: %s', KEY, KEY),
            ("k = '%s'\nx = max(k)\ne = Experiment(k)", "x", "x"),
            ('later = "%s"\napi = comet_ml.API(later)', "another-key", KEY),
            ('comet_ml.start("%s", "team")', "another-key", None),
            ('CometLogger(api_key="%s")', "another-key", None),
        ]:
            with self.subTest(template):
                self.assertEqual(self.sent(template.replace("%s", key), given), template.replace("%s", "***"))
        self.assertEqual(self.stderr(), "")

    def test_a_key_in_parts_omits_the_file(self):
        for source in [
            'Experiment("%s" + "%s")' % (KEY[:9], KEY[9:]),
            'key = ("%s"\n"%s")' % (KEY[:9], KEY[9:]),
            'key = "".join(["%s", "%s"])' % (KEY[:9], KEY[9:]),
            'key = "\\x71%s"' % KEY[1:],
        ]:
            with self.subTest(source):
                self.assertIsNone(self.sent(source))
        self.assertIn("the Code tab lacks it", self.stderr())

    def test_files_as_people_save_them(self):
        text = "# café\nkey = '%s'\n"
        for content, header in [
            ((text % KEY).encode("utf-8-sig"), ""),
            ((text % KEY).replace("\n", "\r\n").encode(), ""),
            (("# coding: latin-1\n" + text % KEY).encode("latin-1"), "# coding: latin-1\n"),
        ]:
            with self.subTest(content):
                self.assertEqual(self.sent(content), header + text % "***")
        self.assertIsNone(self.sent((text % KEY).encode("utf-16")))
