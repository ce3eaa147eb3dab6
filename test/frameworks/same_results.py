"""Trains with each framework and its tracker integration, and writes the results as JSON.

Arguments: the output file, and `real` to add the metrics in the `.wandb` and TensorBoard event files.
"""

import hashlib
import json
import random
import sys
from pathlib import Path

import accelerate
import lightning
import numpy as np
import optuna
import torch
import transformers
import wandb
from lightning.fabric.loggers import TensorBoardLogger
from lightning.pytorch.loggers import WandbLogger
from optuna_integration.wandb import WeightsAndBiasesCallback
from stable_baselines3 import A2C
from torch import nn
from torch.utils.data import DataLoader
from wandb.integration.sb3 import WandbCallback


class Regression(lightning.LightningModule):
    """Dropout and shuffling make the weights depend on the global random state."""

    def __init__(self, metric="loss"):
        super().__init__()
        self.save_hyperparameters()
        self.layers = nn.Sequential(nn.Linear(4, 8), nn.Dropout(0.2), nn.Linear(8, 1))

    def forward(self, x, labels):
        return {"loss": nn.functional.mse_loss(self.layers(x), labels)}

    def training_step(self, batch):
        loss = self(**batch)["loss"]
        self.log(self.hparams.metric, loss)
        return loss

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), lr=0.01)


def samples():
    return [{"x": x, "labels": x.sum(0, keepdim=True)} for x in torch.rand(32, 4)]


def batches():
    return DataLoader(samples(), batch_size=8, shuffle=True)


def digest(model):
    weights = b"".join(tensor.numpy().tobytes() for tensor in model.state_dict().values())
    return hashlib.sha256(weights).hexdigest()


def fit(model, **options):
    trainer = lightning.Trainer(
        max_epochs=2, accelerator="cpu", log_every_n_steps=1, enable_progress_bar=False, **options
    )
    trainer.fit(model, batches())
    return digest(model)


def with_wandb_logger():
    model, logger = Regression("wandb_logger/loss"), WandbLogger(project="same", log_model=True)
    logger.watch(model, log_freq=2)
    return fit(model, logger=logger)


def with_default_logger():
    # A run of its own: as the second log directory of a run, Fabric's metrics would get a prefix.
    wandb.init(project="same")
    return fit(Regression("default_logger/loss"))


def with_fabric():
    fabric = lightning.Fabric(accelerator="cpu", loggers=TensorBoardLogger("fabric"))
    net = Regression()
    model, optimizer = fabric.setup(net, net.configure_optimizers())
    for step, batch in enumerate(fabric.setup_dataloaders(batches())):
        optimizer.zero_grad()
        loss = model(**batch)["loss"]
        fabric.backward(loss)
        optimizer.step()
        fabric.log("fabric/loss", loss, step)
    fabric.logger.finalize("success")
    return digest(net)


def with_transformers():
    config = transformers.GPT2Config(vocab_size=16, n_positions=8, n_embd=8, n_layer=1, n_head=1)
    model = transformers.GPT2LMHeadModel(config)
    data = [{"input_ids": ids, "labels": ids} for ids in torch.randint(16, (32, 8))]
    arguments = transformers.TrainingArguments(
        "transformers", max_steps=6, logging_steps=2, report_to="wandb", use_cpu=True, disable_tqdm=True
    )
    transformers.Trainer(model, arguments, train_dataset=data).train()
    return digest(model)


def with_accelerate():
    accelerator = accelerate.Accelerator(cpu=True, log_with="wandb")
    accelerator.init_trackers("same", config={"lr": 0.01})
    net = Regression()
    model, optimizer, loader = accelerator.prepare(net, net.configure_optimizers(), batches())
    for step, batch in enumerate(loader):
        optimizer.zero_grad()
        loss = model(**batch)["loss"]
        accelerator.backward(loss)
        optimizer.step()
        accelerator.log({"accelerate/loss": loss}, step=10 * step)
    accelerator.end_training()
    return digest(net)


def with_stable_baselines():
    wandb.init(project="same")
    model = A2C("MlpPolicy", "CartPole-v1", n_steps=8, seed=0, device="cpu", tensorboard_log="sb3")
    model.learn(64, log_interval=1, callback=WandbCallback(model_save_path="saved", gradient_save_freq=2))
    model.logger.close()
    return digest(model.policy)


def with_optuna():
    study = optuna.create_study(sampler=optuna.samplers.TPESampler(seed=0, n_startup_trials=2))
    callback = WeightsAndBiasesCallback(metric_name="cost", wandb_kwargs={"project": "same"})
    study.optimize(lambda trial: abs(trial.suggest_float("x", -1, 1)), n_trials=5, callbacks=[callback])
    return [[trial.params["x"], trial.value] for trial in study.trials]


def real_metrics():
    import wandb_file
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    wandb.teardown()
    metrics = {}
    for path in Path("wandb").glob("offline-run-*/*.wandb"):
        for row in wandb_file.read(path)[0]:
            for name, value in row.items():
                metrics.setdefault(name, []).append([row["_step"], value])
    for path in Path().rglob("events.out.tfevents.*"):
        events = EventAccumulator(str(path)).Reload()
        for name in events.Tags()["scalars"]:
            metrics.setdefault(name, []).extend([event.step, event.value] for event in events.Scalars(name))
    # `watch()` logs histograms, which are not metrics.
    others = ("_", "gradients/", "parameters/")
    return {name: points for name, points in metrics.items() if not name.startswith(others)}


TRAININGS = {
    "Lightning with WandbLogger": with_wandb_logger,
    "transformers": with_transformers,
    "accelerate": with_accelerate,
    "Optuna": with_optuna,
    "Stable-Baselines3": with_stable_baselines,
    "Lightning with its default logger": with_default_logger,
    "Fabric": with_fabric,
}

results = {}
for title, train in TRAININGS.items():
    lightning.seed_everything(0)
    result = train()
    wandb.finish()
    results[title] = {
        "result": result,
        "nextRandom": [random.random(), np.random.rand(), torch.rand(1).item()],
    }
metrics = real_metrics() if sys.argv[2:] == ["real"] else {}
Path(sys.argv[1]).write_text(json.dumps({"results": results, "metrics": metrics}))
