"""usage: trainers.py NAME   A real trainer with its default settings, which trains for ever."""

import os
import sys

import simulated as sim
import torch


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = sim.model()

    def forward(self, values):
        return {"loss": self.layers(values).sum()}


def with_deepspeed():
    import deepspeed

    model = Model()
    weights, biases = ([getattr(layer, name) for layer in model.layers] for name in ("weight", "bias"))
    optimizer = torch.optim.AdamW([{"params": weights}, {"params": biases, "weight_decay": 0}])
    config = {
        "train_micro_batch_size_per_gpu": 4,
        "zero_optimization": {"stage": 2, "reduce_bucket_size": 1e4},
    }
    engine, *_ = deepspeed.initialize(model=model, optimizer=optimizer, config=config)
    for _, batch in sim.batches():
        engine.backward(engine(batch)["loss"])
        engine.step()


def with_lightning():
    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = Model()

        def training_step(self, batch):
            loss = self.model(batch)["loss"]
            self.log("loss", loss, prog_bar=True)
            return loss

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters())

    # Sending an object over NCCL takes kernels that compute, so Gloo sends those.
    strategy = lightning.pytorch.strategies.DDPStrategy(process_group_backend="cpu:gloo,cuda:nccl")
    trainer = lightning.Trainer(accelerator="cuda", devices=int(os.environ["RANKS"]), strategy=strategy)
    trainer.fit(Module(), torch.utils.data.DataLoader(sim.Batches()))


def with_transformers():
    arguments = transformers.TrainingArguments("output", report_to=[], per_device_train_batch_size=1)
    trainer = transformers.Trainer(
        Model(), arguments, lambda rows: {"values": torch.stack(rows)}, train_dataset=sim.Batches()
    )
    trainer.train()


# Before the ranks are forked, so that it happens once. DeepSpeed's import initializes CUDA.
if sys.argv[1] == "lightning":
    import lightning
if sys.argv[1] == "transformers":
    import transformers.trainer
sim.launch(globals()["with_" + sys.argv[1]])
