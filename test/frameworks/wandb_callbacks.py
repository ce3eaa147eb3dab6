"""Trains with one of wandb's integrations, named by the argument. Prints the module that provides it."""

import sys

import numpy as np
import wandb

wandb.init(project="callbacks", sync_tensorboard=True)
features = np.random.default_rng(0).random((200, 3))
labels = features.sum(1)

if sys.argv[1] == "sb3":
    from stable_baselines3 import A2C
    from wandb.integration.sb3 import WandbCallback

    callback = WandbCallback(model_save_path="saved")
    model = A2C("MlpPolicy", "CartPole-v1", n_steps=8, seed=0, device="cpu")
    model.learn(64, callback=[callback])
    assert model.num_timesteps == 64, model.num_timesteps
elif sys.argv[1] == "xgboost":
    import xgboost
    from wandb.integration.xgboost import WandbCallback

    callback = WandbCallback(log_model=True)
    data = xgboost.DMatrix(features, labels)
    xgboost.train({}, data, 5, evals=[(data, "train")], callbacks=[callback], verbose_eval=False)
elif sys.argv[1] == "lightgbm":
    import lightgbm
    from wandb.integration.lightgbm import log_summary, wandb_callback

    callback = wandb_callback()
    data = lightgbm.Dataset(features, labels)
    booster = lightgbm.train({"verbose": -1}, data, 5, valid_sets=[data], callbacks=[callback])
    log_summary(booster, save_model_checkpoint=True)
else:
    from lightning.fabric import Fabric
    from wandb.integration.lightning.fabric import WandbLogger

    callback = WandbLogger()
    fabric = Fabric(loggers=callback, accelerator="cpu")
    for step in range(5):
        fabric.log("loss", 1 / (1 + step), step)

print(type(callback).__module__)
