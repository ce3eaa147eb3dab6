"""All processes get SIGTERM in mid-training, as from a scheduler. Usage: lightning_sigterm.py STRATEGY"""

import os
import signal
import sys
import time

import lightning.pytorch as pl
import torch
from rankzero.lightning import RankzeroLogger


class Model(pl.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(2, 1)

    def training_step(self, inputs, index):
        loss = self.layer(inputs).square().mean()
        self.log("loss", loss)
        if index == 2:
            # Lightning's handler runs a collective, which deadlocks if another rank is in a different one.
            torch.distributed.barrier()
            if self.global_rank == 0:
                os.killpg(0, signal.SIGTERM)
            time.sleep(60)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.01)


if __name__ == "__main__":
    os.setpgid(0, 0)
    options = {"accelerator": "cpu", "devices": 2, "max_epochs": 1, "log_every_n_steps": 1}
    trainer = pl.Trainer(strategy=sys.argv[1], logger=RankzeroLogger(), enable_progress_bar=False, **options)
    trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(40, 2), batch_size=2))
