"""One rank of a line of test/rank/scripts.ts. It logs the metric `<line>.<attempt>`."""

import json
import os
import time

import rankzero
import rankzero.wandb

line = json.loads(os.environ["LINE"])
rank = int(os.environ.get("RANK") or os.environ.get("OMPI_COMM_WORLD_RANK", "0"))
attempt = int(os.environ.get("TORCHELASTIC_RESTART_COUNT", "0"))
metric = "%d.%d" % (line["at"], attempt)


def fit_lightning(options):
    import lightning
    import torch
    from rankzero.lightning import RankzeroLogger

    class Model(lightning.LightningModule):
        def training_step(self, batch):
            self.log(metric, 1.0)

        def configure_optimizers(self):
            return torch.optim.SGD([torch.ones(1, requires_grad=True)])

    settings = {"max_epochs": 1, "log_every_n_steps": 1, "enable_checkpointing": False, "accelerator": "cpu"}
    lightning.Trainer(logger=RankzeroLogger(**options), **settings).fit(
        Model(), torch.utils.data.DataLoader([0])
    )


def fit_transformers(options):
    import torch
    import transformers
    from rankzero.transformers import RankzeroCallback

    class Model(torch.nn.Linear):
        def forward(self, x):
            trainer.log({metric: 1})
            return {"loss": self.weight.sum()}

    args = transformers.TrainingArguments("out", max_steps=1, save_strategy="no", report_to=[], use_cpu=True)
    trainer = transformers.Trainer(
        Model(1, 1), args, train_dataset=[{"x": 0}], callbacks=[RankzeroCallback(**options)]
    )
    trainer.train()


def wait_for(path):
    while not os.path.exists(path):
        time.sleep(0.02)


for options in line["options"][rank : rank + 1]:
    if line["client"] != "python":
        {"lightning": fit_lightning, "transformers": fit_transformers}[line["client"]](options)
    elif line.get("dropIn"):
        rankzero.wandb.init(**options).log({metric: 1})
    else:
        rankzero.init(role=line.get("role"), **options).log({metric: 1})
open("%s.%d" % (metric, rank), "w").close()
for other in range(line["world"]):
    wait_for("%s.%d" % (metric, other))
open("begun-%d" % line["at"], "w").close()
if line.get("background"):
    wait_for("over-%d.%d" % (line["at"] + 1, int(os.environ.get("NODE", "0"))))
if line.get("fails") or (line.get("restarts") and attempt == 0):
    raise RuntimeError("as planned")
