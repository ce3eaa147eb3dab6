"""The steps and rows of `wandb.log()`, and `define_metric()`."""

from fractions import Fraction
from unittest import mock

import rankzero
from rankzero import wandb
from rankzero._base import messages
from rankzero._base.format import Kind
from rankzero._base.limits import STEP_MAX
from rankzero._base.values import DEPTH_MAX

from .drop_ins import DropInTest


def scalar(module, value, **attributes):
    """A scalar of NumPy or PyTorch, as far as the client looks at it."""
    methods = {"item": lambda _: value, "__float__": lambda _: float(value)}
    return type("Scalar", (), {"__module__": module, **methods, **attributes})()


class WandbTest(DropInTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.multiple(wandb, run=None, config={}, summary={}))
        self.addCleanup(wandb.teardown)

    def start(self, **options):
        return wandb.init(reinit="finish_previous", **options)

    def finish(self):
        wandb.finish()
        return self.take_journal()


class HistoryTest(WandbTest):
    def test_steps(self):
        # Each call is (step, commit). The results are the stored steps, run.step and the committed step.
        for calls, stored, following, committed in [
            ([(None, None)] * 2, [0, 1], 2, 1),
            ([(None, False)], [0], 0, None),
            ([(None, False), (None, None)], [0, 0], 1, 0),
            ([(0, None), (0, None)], [0, 0], 0, None),
            ([(5, None), (None, None), (None, None)], [5, 5, 6], 7, 6),
            ([(5, None), (6, None)], [5, 6], 6, 5),
            ([(5, True), (None, None)], [5, 6], 7, 6),
            ([(5, True), (4, True), (None, False)], [5, 4, 6], 6, 5),
        ]:
            with self.subTest(calls):
                run = self.start()
                for nth, (step, commit) in enumerate(calls):
                    wandb.log({f"m{nth}": nth}, step=step, commit=commit)
                state = run.step, run.summary.get("_step")
                expected = [(step, {f"m{nth}": nth}) for nth, step in enumerate(stored)]
                self.assertEqual(self.finish().logged, expected)
                self.assertEqual(state, (following, committed))

    def test_a_step_that_is_not_a_valid_integer(self):
        for step, stored, warning in [
            (STEP_MAX, STEP_MAX, None),
            (3.0, 3, None),
            (3.7, 3, "it is rounded down"),
            (0.5, 0, "it is rounded down"),
            (-1, 1, "the next step is used"),
            (-0.5, 1, "the next step is used"),
            (STEP_MAX + 1, 1, "the next step is used"),
            (float("nan"), 1, "the next step is used"),
            ("3", 1, "the next step is used"),
        ]:
            with self.subTest(step), mock.patch.object(messages, "_told", set()):
                self.start().log({"a": 1})
                start = len(self.stderr())
                wandb.log({"b": 2}, step=step)
                printed = self.stderr()[start:]
                self.assertEqual(self.finish().logged[1:], [(stored, {"b": 2})])
                self.assertRegex(printed, warning or "^$")

    def test_an_earlier_step_replaces_no_value(self):
        for mode, step, late, refused in [
            (None, 3, [(3, {"a": 3, "b": 4})], 0),
            (None, 2, [(2, {"b": 4})], 1),
            (None, 0, [(0, {"b": 4})], 1),
            ("shared", 3, [(3, {"a": 3, "b": 4})], 0),
            ("shared", 2, [(2, {"b": 4}), (5, {"a": 3})], 0),
        ]:
            with self.subTest(mode=mode, step=step):
                run = self.start(mode=mode)
                run.log({"a": 1}, step=2)
                run.log({"c": 2}, step=5)
                run.log({"a": 3, "b": 4}, step=step)
                following, journal = run.step, self.finish()
                self.assertEqual(journal.logged[2:], late)
                self.assertEqual(sum(journal.refused.values()), refused)
                self.assertEqual(following, 4 + len(late))

    def test_the_summary_has_only_committed_rows(self):
        run = self.start()
        run.log({"a": 1, "b": 1})
        run.log({"a": 2}, commit=False)
        self.assertEqual(dict(run.summary), {"a": 1, "b": 1, "_step": 0})
        run.log({"b": 3})
        self.assertEqual(dict(run.summary), {"a": 2, "b": 3, "_step": 1})
        run.log({"a": 4}, step=7)
        wandb.finish()
        self.assertEqual(dict(run.summary), {"a": 4, "b": 3, "_step": 7})

    def test_only_calls_without_a_step_count_rows(self):
        run = self.start()
        for step in (None, 5):
            run.log({"a": 1}, step=step)
            self.assertIs(run._ours._counts_rows, step is None)

    def test_values(self):
        for data, stored, summary, refused in [
            ({"val": {"a": 1, "b": {"c": 2}}}, {"val.a": 1, "val.b.c": 2}, None, {}),
            ({"a": True, "text": "hello", "nothing": None}, {"a": 1}, None, {}),
            ({"a.b": 1, "a": {"b": 2}}, {"a.b": 2}, {"a": {"b": 2}}, {"duplicate": 1}),
            ({"a": Fraction(1, 2)}, {"a": 0.5}, {"a": 0.5}, {}),
        ]:
            with self.subTest(data):
                run = self.start()
                run.log(data)
                shown, journal = dict(run.summary.items()), self.finish()
                self.assertEqual(journal.logged, [(0, stored)])
                self.assertEqual(shown, {**(summary or data), "_step": 0})
                self.assertEqual(journal.refused, refused)

    def test_text_and_media_are_not_metrics(self):
        self.start().log({"note": "hello", "weights": wandb.Histogram([1, 2])}, step=3)
        journal = self.finish()
        self.assertEqual((journal.logged, journal.refused), ([], {}))
        self.assertEqual([body["step"] for body in journal.bodies(Kind.counts)], [3])
        self.assertTrue(any("note: hello" in str(record.get("body")) for record in journal.records))

    def test_the_summary_reads_only_scalars_on_the_host(self):
        run = self.start()
        run.define_metric("tracked", summary="max")
        committed = {
            "numpy": scalar("numpy", 1, shape=()),
            "cpu": scalar("torch", 1, is_cpu=True),
            "device": scalar("torch", 1, is_cpu=False),
            "array": scalar("numpy", 1, shape=(1,)),
            "other": scalar("other", 1, shape=(), is_cpu=True),
            "tracked": Fraction(1),
        }
        run.log(committed)
        run.log(dict.fromkeys(committed, 2), commit=False)
        expected = {"numpy": 1, "cpu": 1, "device": 2, "array": 2, "other": 2, "tracked": {"max": 1}}
        self.assertEqual(dict(run.summary.items()), {**expected, "_step": 0})

    def test_a_resumed_run_with_the_former_name_of_a_nested_key_is_told_so(self):
        run = self.start()
        names = ("old/loss", "both/loss", "both.loss")
        run.summary._store.restore([{"metric": name, "value": 1} for name in names], {})
        run.log({"both": {"loss": 2}, "old": {"loss": 2}, "new": {"loss": 2}})
        self.assertEqual(self.finish().logged, [(0, {"both.loss": 2, "old.loss": 2, "new.loss": 2})])
        self.assertEqual(self.stderr().count("the resumed run has"), 1)
        self.assertIn("log the flat key 'old/loss'", self.stderr())

    def test_a_dict_that_contains_itself_is_cut_off(self):
        data = {"x": 1}
        data["a"] = data
        self.start().log(data)
        [(_, values)] = self.finish().logged
        self.assertLessEqual({"a." * depth + "x" for depth in range(DEPTH_MAX)}, set(values))

    def test_a_wrong_argument_is_reported_and_takes_no_step(self):
        self.start().log([1, 2])
        wandb.log({"a": 1})
        self.assertEqual(self.finish().logged, [(0, {"a": 1})])
        self.assertIn("log() was not given a dict of metrics", self.stderr())


class DefineMetricTest(WandbTest):
    def declared(self):
        """The best value and the axis of each metric, as last declared."""
        own = [body for body in self.finish().bodies(Kind.define) if "summary" not in body]
        return {body["metric"]: (body.get("best"), body.get("stepMetric")) for body in own}

    def test_declarations(self):
        cases = [
            ([{}], None),
            ([{"summary": "mean"}], None),
            ([{"summary": "mean, MAX"}], ("max", None)),
            ([{"summary": ["min", "max"]}], ("min", None)),
            ([{"summary": "min", "goal": "maximize"}], ("max", None)),
            ([{"step_metric": "epoch"}], (None, "epoch")),
            ([{"step_metric": "train.epoch"}], (None, "train.epoch")),
            ([{"step_metric": "epoch", "goal": "minimize"}, {"summary": "max"}], ("min", "epoch")),
            ([{"step_metric": "x", "goal": "min"}, {"step_metric": "y", "goal": "max"}], ("max", "y")),
            ([{"summary": "min"}, {"summary": "max"}], ("min", None)),
            ([{"summary": "min"}, {"summary": "max", "overwrite": True}], ("max", None)),
        ]
        run = self.start()
        for nth, (definitions, _) in enumerate(cases):
            for options in definitions:
                run.define_metric(f"m{nth}", **options)
        declared = self.declared()
        for nth, (definitions, expected) in enumerate(cases):
            with self.subTest(definitions):
                self.assertEqual(declared.get(f"m{nth}"), expected)

    def test_an_axis_changes_no_step(self):
        run = self.start()
        run.define_metric("loss", step_metric=run.define_metric("epoch"))
        run.log({"loss": 1, "epoch": 7})
        journal = self.finish()
        self.assertEqual(journal.logged, [(0, {"loss": 1, "epoch": 7})])
        self.assertEqual(
            [body.get("stepMetric") for body in journal.bodies(Kind.define)], [None, "epoch", None]
        )

    def test_summaries(self):
        run = self.start()
        for name, definitions, expected in [
            ("a", {"a": {"summary": "min,max,mean"}}, {"min": 1, "max": 6, "mean": 3}),
            ("b", {"b": {"summary": "first,last"}}, {"first": 6, "last": 2}),
            ("c", {"c": {"summary": "none"}}, None),
            ("d", {"d": {"summary": "best"}}, {"min": 1}),
            ("e", {"e": {"summary": "best", "goal": "maximize"}}, {"max": 6}),
            ("f", {"f": {"summary": "copy,"}}, 2),
            ("g/x", {"g/*": {"summary": "max"}, "g*": {"summary": "min"}}, {"max": 6}),
            ("h/x", {"h/x": {"summary": "max"}, "h/x*": {"summary": "min"}}, {"max": 6}),
            ("ix", {"iy": {"summary": "max"}, "j*": {"summary": "min"}}, 2),
        ]:
            with self.subTest(name):
                for value in (6, 1, 2):
                    run.log({name: value})
                self.assertEqual(run.summary[name], 2)
                for pattern, options in definitions.items():
                    run.define_metric(pattern, **options)
                self.assertEqual(dict(run.summary.items()).get(name), expected)
        self.assertNotIn("define_metric", self.stderr())

    def test_a_summary_is_declared_and_no_statistic_is_assigned(self):
        run = self.start()
        run.define_metric("a", summary="max")
        run.define_metric("a", summary="mean")
        run.define_metric("b*", summary="min,none")
        run.log({"a": 1, "b": 2})
        journal = self.finish()
        declared = {one["metric"]: one["summary"] for one in journal.bodies(Kind.define) if "summary" in one}
        self.assertEqual(declared, {"a": ["max", "mean"], "b*": []})
        self.assertEqual([one for one in journal.bodies(Kind.facts) if "summary" in one], [])

    def test_logging_a_key_withdraws_its_assignment(self):
        run = self.start()
        run.summary["a"] = 0
        run.log({"a": 1})
        run.log({"a": 2})
        self.assertEqual((run.summary["a"], rankzero.run.summary["a"]), (2, 2))
        facts = [one for one in self.finish().bodies(Kind.facts) if {"summary", "unassigned"} & set(one)]
        self.assertEqual(facts, [{"summary": {"a": 0}}, {"unassigned": "a"}])

    def test_an_unknown_summary_is_reported(self):
        run = self.start()
        run.define_metric("a", summary="median,max")
        run.log({"a": 1})
        self.assertEqual(dict(run.summary["a"]), {"max": 1})
        self.assertIn("define_metric(summary='median'): it is ignored", self.stderr())

    def test_definitions_apply_to_nested_metrics(self):
        data = {"val": {"loss": 1}, "train": {"x": 2, "y": 3}, "top": {"k": 4}}
        for is_logged_first in (False, True):
            with self.subTest(is_logged_first=is_logged_first):
                run = self.start()
                if is_logged_first:
                    run.log(data)
                run.define_metric("val.*", summary="min")
                run.define_metric("top*", summary="max")
                run.define_metric("acc", step_metric="train.y")
                run.log(data)
                summary, declared = dict(run.summary.items()), self.declared()
                self.assertEqual(summary["val"], {"loss": {"min": 1}})
                expected = {"val.*": ("min", None), "top*": ("max", None)}
                self.assertEqual(declared, {**expected, "acc": (None, "train.y")})
