"""Trains with each of Lightning's tracker loggers on two ranks, in a run of its own.

Each metric is logged as `own/NAME`, and with `sync_dist=True` as `synced/NAME`.
Usage: lightning_take.py STRATEGY.
"""

import json
import sys

import comet_ml
import lightning as L
import torch
import wandb
from lightning.pytorch.callbacks import LearningRateMonitor
from lightning.pytorch.loggers import CometLogger, TensorBoardLogger, WandbLogger

SHARDS = [[[1.0, 2.0, 6.0], [4.0, 5.0, 9.0]], [[20.0], [-8.0]]]


class Model(L.LightningModule):
    def __init__(self):
        super().__init__()
        self.weight = torch.nn.Parameter(torch.zeros(1))

    def log_batch(self, stage, batch, **options):
        for how in ("mean", "sum", "max"):
            value = batch.mean() * (self.current_epoch + 1)
            self.log(f"own/{stage}_{how}", value, reduce_fx=how, **options)
            self.log(f"synced/{stage}_{how}", value, reduce_fx=how, sync_dist=True, **options)

    def training_step(self, batch):
        self.log_batch("train", batch, on_step=True, on_epoch=True)
        self.log(f"rank{self.global_rank}", self.global_rank + 1.0)
        self.log("first", self.global_rank + 1.0, rank_zero_only=True)
        self.logger.log_metrics({"direct": self.global_rank + 1.0}, self.global_step)
        return (self.weight * batch).sum()

    def validation_step(self, batch):
        self.log_batch("val", batch)

    def test_step(self, batch):
        self.log_batch("test", batch)

    def on_train_end(self):
        with open(f"seen-{self.global_rank}.json", "w") as file:
            json.dump([float(self.trainer.callback_metrics["own/val_mean"]), wandb.run is not None], file)

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.5)

    def train_dataloader(self):
        return torch.utils.data.DataLoader([torch.tensor(one) for one in SHARDS[self.global_rank]], None)

    val_dataloader = test_dataloader = train_dataloader


def train(logger):
    trainer = L.Trainer(
        accelerator="cpu",
        devices=2,
        strategy=sys.argv[1],
        max_epochs=2,
        log_every_n_steps=1,
        use_distributed_sampler=False,
        enable_progress_bar=False,
        enable_checkpointing=False,
        logger=logger,
        callbacks=[LearningRateMonitor("step")],
    )
    model = Model()
    trainer.fit(model)
    trainer.test(model, verbose=False)


if __name__ == "__main__":
    # Its run begins before Lightning has started the other rank.
    logger = CometLogger(project="take", name="comet")
    train(logger)
    comet_ml.end()
    wandb_logger = WandbLogger(project="take", name="wandb", prefix="job")
    train(wandb_logger)
    wandb.finish()
    train([TensorBoardLogger("logs"), WandbLogger(project="take", name="both", prefix="job")])
