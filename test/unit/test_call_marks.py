"""The marks of calls without a step. test/logger/marks.test.ts has the Node client's."""

import json
import os
from unittest import mock

import rankzero
from rankzero import comet, tensorboard, wandb
from rankzero._base import ticks
from rankzero._base.device import Arriving
from rankzero._base.format import Kind
from rankzero._logger import attachments, autolog, worker_run
from rankzero._logger.marks import CountedStep

from .drop_ins import CometTest

PLACEMENTS = ["none", "counted", "pinned", "attached", "continued"]


def marks_in(journal):
    """The step and placement of each call, as `3 counted`. A tick above 0 follows, as in `3 counted@2`."""
    found = []
    for record in journal.records:
        body = json.loads(record["body"]) if "body" in record else {}
        if record["kind"] == Kind.values:
            found.append((record["step"], record.get("mark", 0)))
        elif record["kind"] in (Kind.counts, Kind.asset) or "alert" in body:
            found.append((body.get("alert", body)["step"], body.get("call", 0)))
        elif record["kind"] == Kind.artifact:
            found.append((body.get("current"), body.get("currentCall", 0)))
    return ", ".join(
        "%s %s%s" % ("-" if step is None else int(step), PLACEMENTS[int(mark % 8)], tick_text(mark))
        for step, mark in found
    )


def tick_text(mark):
    return "@%d" % (mark // 8) if mark >= 8 else ""


def tick():
    ticks.current[0] += 1


class Computing(Arriving):
    """A value that a device delivers only when somebody waits for it."""

    def __init__(self):
        self.was_read = False

    def is_there(self):
        return False

    def is_over(self):
        return True

    def read(self, until):
        self.was_read = True
        return 1.0, ""


class CallMarksTest(CometTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.dict(os.environ, RANK="1", WORLD_SIZE="2", LOCAL_RANK="1"))
        self.use(mock.patch.multiple(wandb, run=None, config={}, summary={}))
        self.addCleanup(wandb.teardown)
        self.addCleanup(ticks.current.__setitem__, 0, 0)

    def check(self, start, cases, finish=lambda run: None):
        for script, expected in cases:
            with self.subTest(script):
                ticks.current[0] = 0
                run = start()
                names = {"run": run, "log": getattr(run, "log", None), "a": {"a": 1}, "b": {"b": 1}}
                exec(script, dict(names, tick=tick, wandb=wandb, CountedStep=CountedStep, rankzero=rankzero))
                finish(run)
                self.assertEqual(marks_in(self.take_journal()), expected)

    def test_values(self):
        # The first call with a set of names takes the slow path, and later ones a fast path.
        self.check(
            rankzero.init,
            [
                ("log(a); log(a); tick(); log(a); log(b)", "0 counted, 1 counted, 2 counted@1, 2 counted@1"),
                ("log(a, weight=2); log(a, weight=2)", "0 counted, 1 counted"),
                ("log(a, 5); log(b); log(b)", "5 none, 5 pinned, 6 counted"),
                ("log(a); log(b); log(a, 5); log(b)", "0 counted, 0 counted, 5 none, 5 pinned"),
                ("log({}, 5); log(a)", "5 pinned"),
                ("log(a, CountedStep(3)); log(a, CountedStep(4)); log(b)", "3 counted, 4 counted, 4 counted"),
                ("log(a, 5); log(b, CountedStep(6)); log(b, CountedStep(5))", "5 none, 6 counted, 5 pinned"),
                ("run._move_to(5); log(a)", "5 pinned"),
                ("run._reserve(['b'], 5); log(a)", "5 pinned"),
                ("run._reserve(['b'], None); log(a)", "0 counted"),
                ("log(a, 5); run.resume(5); log(a)", "5 none, 5 counted"),
                (
                    "log(a, 4); state = run.state_dict(); log(a, 5); run.load_state_dict(state); log(a)",
                    "4 none, 5 none, 5 counted",
                ),
            ],
        )

    def test_other_records(self):
        self.check(
            rankzero.init,
            [
                ("run.histogram('h', [1]); tick(); run.histogram('h', [1])", "0 counted, 1 counted@1"),
                ("log(a); log(a); run.confusion('c', [0], [0])", "0 counted, 1 counted, 1 attached"),
                ("run.histogram('h', [1], 5); run.histogram('g', [1]); log(a)", "5 none, 5 pinned, 5 pinned"),
                (
                    "run.asset(b'x'); log(a); run.asset(b'x'); run.html('x')",
                    "- none, 0 counted" + 2 * ", 0 attached",
                ),
                (
                    "log(a); run.asset(b'x', step=0); log(a, 5); run.asset(b'x')",
                    "0 counted, 0 none, 5 none, 5 pinned",
                ),
                ("run.alert('1'); log(a); run.alert('2')", "- none, 0 counted, 0 attached"),
                ("log(a); log(a, 5); run.alert('1'); run.artifact('m', b'x')", "0 counted" + 3 * ", 5 none"),
                ("log(a); tick(); run.artifact('m', b'x')", "0 counted, 0 attached@1"),
            ],
        )

    def test_automatic_metrics_name_no_step(self):
        run, auto = rankzero.init(), autolog.Auto(None, None)
        run.log({"a": 1})
        auto._run, auto._waiting = run, {"torch/lr": 0.1}
        auto.flush(run._recorder)
        run.log({"b": 1})
        self.assertEqual(marks_in(self.take_journal()), "0 counted, 0 none, 0 counted")

    def test_the_parts_of_a_split_record(self):
        self.use(mock.patch.object(attachments, "PAYLOAD_BYTES_MAX", 0))
        self.use(mock.patch("rankzero._media.confusion.parts_of", lambda whole: [whole] * 2))
        script = "tick(); run.confusion('c', [0], [0]); run.confusion('c', [0], [0], step=3)"
        self.check(rankzero.init, [(script, "0 counted@1, 0 continued@1, 3 none, 3 none")])

    def test_a_job_with_one_rank_marks_only_metrics(self):
        os.environ.update(RANK="0", WORLD_SIZE="1", LOCAL_RANK="0")
        script = "log(a); log(a, CountedStep(0)); run.histogram('h', [1]); run.asset(b'x'); run.alert('1')"
        self.check(rankzero.init, [(script, "0 counted, 0 counted, 0 none, 0 none, 0 none")])

    def test_wandb(self):
        media = "{'h': wandb.Histogram([1]), 'page': wandb.Html('x')"
        self.check(
            lambda: wandb.init(reinit="finish_previous"),
            [
                (
                    "log(a); log(a); log(a, commit=False); log(b)",
                    "0 counted, 1 counted, 2 counted, 2 counted",
                ),
                ("log(a, step=5); log(b); log(b)", "5 none, 5 pinned, 6 counted"),
                ("log({}, CountedStep(5), False); log(a)", "5 counted"),
                ("log(a); log(%s, 'a': 1})" % media, "0 counted, 1 counted, 1 attached, 1 attached"),
                ("log(a); log(%s})" % media, "0 counted, 1 counted, 1 attached"),
                ("log(%s, 'a': 1}, step=5)" % media, "5 none, 5 none, 5 none"),
            ],
            lambda run: run.finish(),
        )

    def test_comet(self):
        self.check(
            lambda: comet.Experiment(auto_output_logging=None, log_code=False),
            [
                ("run.log_metrics(a); run.log_metrics(a)", "0 counted, 1 counted"),
                ("run.set_step(5); run.log_metrics(a); run.log_metrics(b)", "5 none, 5 pinned"),
                ("run.log_metrics(a); run.log_confusion_matrix([0], [0])", "0 counted, 0 attached"),
                ("run.log_metrics(a); run.log_asset_data('x')", "0 counted, 0 attached"),
            ],
            lambda run: run.end(),
        )

    def test_tensorboard(self):
        self.check(
            tensorboard.SummaryWriter,
            [
                ("run.add_scalar('a', 1); run.add_scalars('b', a)", "0 counted, 0 counted"),
                ("run.add_scalar('a', 1); run.add_histogram('h', [1])", "0 counted, 0 attached"),
                (
                    "run.add_scalar('a', 1, 5); run.add_scalar('a vs n', 1, 90); run.add_scalar('b', 1)",
                    "5 none, 90 none, 5 pinned",
                ),
            ],
            lambda run: run.close(),
        )

    def test_marked_calls_keep_their_order_behind_device_values(self):
        for script, expected, waits in [
            ("run.log({'b': 1})", "0 counted, 0 counted@1", False),
            ("run.log({'b': 1}, 0)", "0 none, 0 counted", False),
            ("run.alert('1')", "0 attached, 0 counted", False),
            ("run.histogram('h', [1])", "0 counted, 0 attached@1", True),
            ("run.asset(b'x')", "0 counted, 0 attached@1", True),
        ]:
            with self.subTest(script):
                ticks.current[0] = 0
                run, value = rankzero.init(), Computing()
                with mock.patch.object(worker_run, "begin_all", return_value=([value], {}, True)):
                    run.log({"a": 1})
                tick()
                exec(script, {"run": run})
                self.assertEqual(value.was_read, waits)
                self.assertEqual(marks_in(self.take_journal()), expected)
