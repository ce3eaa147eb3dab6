"""Trains for 4 epochs of 5 steps, saves after each, and logs the number of its attempt.

Usage: preempted.py FRAMEWORK ATTEMPT KILL_AT. It is killed in step KILL_AT, after it has logged `doomed`.
With WITHOUT_STATE=1, checkpoints lack the run's state, like those of earlier versions.
"""

import glob
import json
import os
import signal
import sys
from pathlib import Path

import rankzero
import torch
from rankzero._logger.run_state import KEY
from torch.utils.data import DataLoader

ATTEMPT, KILL_AT = map(int, sys.argv[2:])
EPOCHS, STEPS = 4, 5
WITHOUT_STATE = "WITHOUT_STATE" in os.environ
WORLD = int(os.environ.get("WORLD_SIZE", "1"))


def begin_step(step):
    if step == KILL_AT:
        rankzero.init().log({"doomed": 1}, step=0)
        torch.distributed.is_initialized() and torch.distributed.barrier()
        os.kill(os.getpid(), signal.SIGKILL)


def ddp():
    import torch.distributed.checkpoint as dcp

    run = rankzero.init()
    torch.distributed.init_process_group("gloo")
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(1, 1))
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    state = {"model": model, "run": run, "epoch": 0}
    if os.path.isdir("saved"):
        dcp.load(state, checkpoint_id="saved")
    for epoch in range(state["epoch"], EPOCHS):
        for step in range(epoch * STEPS, (epoch + 1) * STEPS):
            begin_step(step)
            model(torch.ones(1)).backward()
            optimizer.step()
            run.log({"attempt": torch.tensor(ATTEMPT)})
        if run.rank == 0:
            run.log({"by_epoch": ATTEMPT}, step=epoch)
        dcp.save({**state, "epoch": epoch + 1}, checkpoint_id="saved")
    torch.distributed.destroy_process_group()


def accelerate():
    from accelerate import Accelerator

    accelerator = Accelerator(cpu=True)
    run = rankzero.init()
    model = torch.nn.Linear(1, 1)
    model, optimizer = accelerator.prepare(model, torch.optim.SGD(model.parameters(), 0.1))
    accelerator.register_for_checkpointing(run)
    done = len(glob.glob("saved/*"))
    if done:
        accelerator.load_state("saved/%d" % done)
    for epoch in range(done, EPOCHS):
        for step in range(epoch * STEPS, (epoch + 1) * STEPS):
            begin_step(step)
            accelerator.backward(model(torch.ones(1)))
            optimizer.step()
            run.log({"attempt": ATTEMPT}, step=step)
        run.log({"by_epoch": ATTEMPT}, step=epoch)
        accelerator.save_state("saved/%d" % (epoch + 1))
    accelerator.end_training()


def lightning():
    import lightning
    from rankzero.lightning import RankzeroLogger

    class Model(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.layer = torch.nn.Linear(1, 1)

        def training_step(self, batch, _):
            begin_step(self.global_step)
            self.log("attempt", float(ATTEMPT))
            # Lightning logs it after it has saved the epoch's checkpoint.
            self.log("by_epoch", float(ATTEMPT), on_step=False, on_epoch=True)
            return self.layer(batch).sum()

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    trainer = lightning.Trainer(
        logger=RankzeroLogger(),
        callbacks=lightning.pytorch.callbacks.ModelCheckpoint("saved", "last"),
        max_epochs=EPOCHS,
        log_every_n_steps=1,
        devices=WORLD,
        accelerator="cpu",
        enable_progress_bar=False,
    )
    last = max(glob.glob("saved/*.ckpt"), key=os.path.getmtime, default=None)
    if WITHOUT_STATE and last:
        checkpoint = torch.load(last, weights_only=True)
        del checkpoint[KEY]
        torch.save(checkpoint, last)
    trainer.fit(Model(), DataLoader(torch.ones(STEPS * WORLD, 1)), ckpt_path=last)


def transformers():
    from rankzero.transformers import RankzeroCallback
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Model(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": super().forward(x).sum()}

    class Attempt(TrainerCallback):
        def on_step_begin(self, args, state, control, **_):
            begin_step(state.global_step)
            rankzero.log({"attempt": ATTEMPT}, step=state.global_step)

        def on_epoch_end(self, args, state, control, **_):
            if state.global_step % STEPS == 0 and state.global_step > resumed_at:
                rankzero.log({"by_epoch": ATTEMPT}, step=state.global_step // STEPS)

    resumed_at = max((int(path.split("-")[-1]) for path in glob.glob("saved/checkpoint-*")), default=0)
    if WITHOUT_STATE and resumed_at:
        path = Path("saved/checkpoint-%d/trainer_state.json" % resumed_at)
        saved = json.loads(path.read_text())
        del saved["stateful_callbacks"][KEY]
        path.write_text(json.dumps(saved))
    arguments = TrainingArguments(
        "saved",
        num_train_epochs=EPOCHS,
        per_device_train_batch_size=1,
        logging_steps=1,
        save_steps=STEPS,
        eval_steps=STEPS,
        eval_strategy="steps",
        # Training lowers the loss, so the best checkpoint is not the last one.
        load_best_model_at_end=True,
        metric_for_best_model="loss",
        greater_is_better=True,
        report_to=[],
        use_cpu=True,
        disable_tqdm=True,
    )
    data = [{"x": torch.ones(1), "labels": 0}] * (STEPS * WORLD)
    callbacks = [RankzeroCallback(), Attempt()]
    trainer = Trainer(Model(1, 1), arguments, train_dataset=data, eval_dataset=data, callbacks=callbacks)
    trainer.train(resume_from_checkpoint=resumed_at > 0)
    assert not trainer.state.best_model_checkpoint.endswith("-20")


globals()[sys.argv[1]]()
