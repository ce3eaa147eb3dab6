"""Stops and resumes a real Trainer under each combination of the settings that decide its checkpoints."""

import gc
import itertools
import os
import tempfile
from pathlib import Path
from unittest import mock

import rankzero
import torch
import transformers
from rankzero.transformers import RankzeroCallback
from transformers.trainer_utils import get_last_checkpoint

STEPS = 7
STOPS = (4, 5)
"""An epoch has two steps, and steps 2, 4 and 6 are evaluated and saved."""
BEST = {
    "none": {},
    "first": {"metric_for_best_model": "loss", "greater_is_better": False},
    "first, loaded": {"load_best_model_at_end": True},
    "last, loaded": {
        "metric_for_best_model": "loss",
        "greater_is_better": True,
        "load_best_model_at_end": True,
    },
}
"""The evaluation loss grows with each step."""
FIELDS = transformers.TrainingArguments.__dataclass_fields__
EVAL_STRATEGY = "eval_strategy" if "eval_strategy" in FIELDS else "evaluation_strategy"
SAVES = ["no", "steps", "epoch"] + (["best"] if hasattr(transformers.trainer_utils, "SaveStrategy") else [])


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.weight = torch.nn.Parameter(torch.zeros(1))

    def forward(self, labels):
        return {"loss": (self.weight - labels).square().mean()}


class Weights(transformers.TrainerCallback):
    def __init__(self):
        self.by_step = {}

    def on_step_end(self, args, state, control, model, **_):
        self.by_step[state.global_step] = model.weight.item()


def train(folder, settings, stop=None, checkpoint=None):
    args = transformers.TrainingArguments(
        folder,
        max_steps=STEPS,
        per_device_train_batch_size=1,
        learning_rate=0.01,
        eval_steps=2,
        save_steps=2,
        report_to=[],
        use_cpu=True,
        disable_tqdm=True,
        **settings,
    )
    weights = Weights()
    trainer = transformers.Trainer(
        Net(),
        args,
        train_dataset=[{"labels": torch.tensor(1.0)}] * 2,
        eval_dataset=[{"labels": torch.tensor(-1.0)}],
        callbacks=[weights, RankzeroCallback(save_and_stop=True, mode="disabled")],
    )
    trainer.remove_callback(transformers.PrinterCallback)
    before = args.to_dict()
    with mock.patch.object(rankzero.Run, "should_stop", lambda _: trainer.state.global_step == stop):
        trainer.train(resume_from_checkpoint=checkpoint)
    assert args.to_dict() == before, "the arguments have changed"
    return trainer.state, weights.by_step


def check(folder, settings, stop, uninterrupted):
    state, _ = train(folder, settings, stop)
    last, best = os.path.join(folder, "checkpoint-%d" % stop), state.best_model_checkpoint
    assert get_last_checkpoint(folder) == last, "the checkpoint of the stop is missing"
    if settings.get("load_best_model_at_end") and settings["save_strategy"] != "no":
        assert best.endswith("-2") != settings.get("greater_is_better", False), "the wrong one is the best"
    assert best is None or Path(best, "optimizer.pt").exists(), "the best checkpoint is missing"
    limit = settings["save_total_limit"]
    kept = list(Path(folder).glob("checkpoint-*"))
    assert limit is None or len(kept) <= max(limit, len({last, best or last})), "too many are kept"

    state, weights = train(folder, settings, checkpoint=True)
    assert weights == {step: uninterrupted[step] for step in range(stop + 1, STEPS + 1)}, "the resume differs"
    if limit == 1 and state.best_model_checkpoint is not None:
        assert len(list(Path(folder).glob("checkpoint-*"))) == 1, "a complete training exceeds the limit"


def table():
    for save, evaluate, best, limit in itertools.product(SAVES, ("no", "steps", "epoch"), BEST, (None, 1, 2)):
        # Transformers rejects these.
        if best == "none" if save == "best" else "loaded" in best and save != evaluate:
            continue
        if evaluate != "no" or best == "none":
            yield {"save_strategy": save, EVAL_STRATEGY: evaluate, "save_total_limit": limit, **BEST[best]}


def main():
    transformers.logging.set_verbosity_error()
    _, uninterrupted = train(tempfile.mkdtemp(dir="."), {})
    gc.freeze()  # Each train() collects garbage, which would take most of the time.
    cases, failures = list(itertools.product(table(), STOPS)), []
    for settings, stop in cases:
        with tempfile.TemporaryDirectory(dir=os.getcwd()) as folder:
            try:
                check(folder, settings, stop, uninterrupted)
            except AssertionError as error:
                failures.append("%s: step %d, %s" % (error, stop, settings))
    assert not failures, "\n".join(failures)
    print(len(cases), "stops resumed")


main()
