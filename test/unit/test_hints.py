"""Mistakes that get one line with their cause and remedy, and similar scripts that get none."""

import os
import sys
from pathlib import Path
from unittest import mock

import rankzero
from rankzero import tensorboard, wandb
from rankzero._base import messages
from rankzero._base.format import Kind
from rankzero._compat.tensorboard import restarts
from rankzero._compat.wandb import sweep_commands
from rankzero._logger import start

from .drop_ins import DropInTest


class HintTest(DropInTest):
    def take_stderr(self):
        text = self.stderr()
        os.truncate(self.root / "stderr", 0)
        messages._told.clear()
        return text


class TensorBoardTest(HintTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.object(restarts, "answers", return_value=True))

    def train(self, directory, steps, run_id=None, resumed=False):
        writer = tensorboard.SummaryWriter(directory)
        run = rankzero.run
        with mock.patch.object(run, "_known_id", lambda: run_id), mock.patch.object(run, "resumed", resumed):
            writer.add_scalar("parameters", 5, 0)
            for step in steps:
                writer.add_scalar("loss", 1, step)
                writer.add_scalars("each", {"loss": 1}, step)
        self.take_journal()
        return self.take_stderr()

    def test_only_continued_steps_are_reported(self):
        for case, (jobs, lines) in enumerate(
            [
                ([[0, 1, 2], [3, 4, 5]], [0, 1]),
                ([[0, 2, 4, 6, 8], [4, 6]], [0, 1]),
                ([[0, 1, 2], [2, 3], [2, 3], [0, 1]], [0, 1, 1, 0]),
                ([[0, 1, 2], [0, 1, 2]], [0, 0]),
                ([[0, 1, 2], [1, 2, 3]], [0, 0]),
                ([[500, 510], [500, 510]], [0, 0]),
                ([[10, 20], [100, 200]], [0, 0]),
            ]
        ):
            with self.subTest(jobs):
                printed = [self.train("logs-%d" % case, steps) for steps in jobs]
                self.assertEqual([text.count("--key KEY --resume allow") for text in printed], lines)
                self.assertEqual([text.count("\n") for text in printed], lines)

    def test_another_directory_a_retry_and_a_resume_are_silent(self):
        self.train("logs", [0, 1], "first")
        self.assertEqual(self.train("other", [5, 6], "second"), "")
        self.assertEqual(self.train("logs", [5, 6], "first"), "")
        self.assertEqual(self.train("logs", [5, 6], "third", resumed=True), "")
        self.assertIn(str(self.root / "logs"), self.train("logs", [5, 6], "fourth"))
        self.assertEqual(os.listdir("logs"), [])

    def test_a_uri_is_not_printed(self):
        printed = [self.train("s3://user:secret@bucket/logs", steps) for steps in ([0, 1], [5, 6])]
        self.assertIn("--resume", printed[1])
        self.assertNotIn("bucket", printed[1])


class ArgumentsTest(HintTest):
    def test_an_argument_of_wandb_names_the_drop_in(self):
        with self.assertRaisesRegex(TypeError, "'entity', 'job_type'.*--take wandb") as raised:
            rankzero.init(project="p", entity="team", job_type="train")
        self.assertNotIn("team", str(raised.exception))
        self.assertIsNone(rankzero.run)

    def test_other_arguments_do_not(self):
        with self.assertRaisesRegex(TypeError, "'projet'") as raised:
            rankzero.init(projet="p")
        self.assertNotIn("wandb", str(raised.exception))
        rankzero.init("p", name="n", tags=["t"], group="g", notes="text").end()
        self.assertEqual(self.stderr(), "")

    def test_a_concurrent_run_gets_the_defaults_of_init(self):
        rankzero.init(name="first")
        start.init_separate(name="second").end()
        self.assertEqual([one.bodies(Kind.open)[0]["name"] for one in self.journals()], ["first", "second"])


class SweepFileTest(HintTest):
    def sweep(self, content):
        """`content` is what PyYAML returns for the file."""
        Path("sweep.yaml").touch()
        yaml = mock.Mock(safe_load=lambda _: content, YAMLError=LookupError)
        with mock.patch.dict(sys.modules, yaml=yaml), mock.patch.object(sys, "stderr") as stderr:
            sweep_commands._sweep("sweep.yaml", project="p")
        return stderr.write.call_args[0][0]

    def test_an_empty_file_is_named(self):
        with self.assertRaisesRegex(wandb.Error, "^sweep.yaml is empty.*Add"):
            self.sweep(None)
        self.assertIn("Creating sweep", self.sweep({"parameters": {"x": {"values": [1]}}}))
        self.assertEqual(self.stderr(), "")
