"""What the Transformers callback records of a trainer's arguments, model and logs."""

import importlib
import sys
from types import SimpleNamespace

from rankzero._base.format import Kind

from .fake_values import fake_module
from .support import ClientTest

ARGUMENTS = {"seed": 1, "data_seed": None, "label_names": ["y"], "accelerator_config": {"even": True}}


class CallbackTest(ClientTest):
    def begin(self, config):
        fake_module(self, "transformers", SimpleNamespace(TrainerCallback=object))
        self.addCleanup(sys.modules.pop, "rankzero.transformers", None)
        self.callback = importlib.import_module("rankzero.transformers").RankzeroCallback()
        text = {name: str(value) for name, value in ARGUMENTS.items()}
        self.args = SimpleNamespace(
            to_dict=lambda: ARGUMENTS, to_sanitized_dict=lambda: {**text, "train_batch_size": 8}
        )
        self.state = SimpleNamespace(
            global_step=0, max_steps=2, is_world_process_zero=True, stateful_callbacks={}
        )
        self.callback.on_train_begin(self.args, self.state, None, model=type("Model", (), {"config": config}))

    def params(self):
        return self.journal().bodies(Kind.params)[0]["params"]

    def test_arguments_keep_their_types_beside_the_model_config(self):
        self.begin(SimpleNamespace(to_dict=lambda: {"layers": 2}))
        self.assertEqual(self.params(), {**ARGUMENTS, "train_batch_size": 8, "model_config": {"layers": 2}})

    def test_an_unreadable_model_config_only_warns(self):
        self.begin(SimpleNamespace(to_dict=lambda: 1 / 0))
        self.assertEqual(self.params(), {**ARGUMENTS, "train_batch_size": 8})
        self.assertIn("ZeroDivisionError", self.stderr())

    def test_the_epoch_is_logged_once_per_step(self):
        self.begin(None)
        for step, name in [(1, "loss"), (1, "eval_loss"), (2, "eval_loss"), (2, "train_runtime")]:
            self.state.global_step = step
            self.callback.on_log(self.args, self.state, None, {name: 1.0, "epoch": step / 2})
        epochs = [(step, row["train/epoch"]) for step, row in self.journal().logged if "train/epoch" in row]
        self.assertEqual(epochs, [(1, 0.5), (2, 1.0)])
