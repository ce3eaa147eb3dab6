"""Searches and folds as users write them. The first argument names one; trial `n` logs values near 10 * n."""

import os
import sys
import time

import rankzero


def optuna_threads():
    import optuna

    def objective(trial):
        with rankzero.init(project="search", config={"n": trial.number + 1}) as run:
            for step in range(3):
                rankzero.log({"loss": 10 * run.config.n + step}, step=step)
                time.sleep(0.1)
            if trial.number == 1:
                raise optuna.TrialPruned()
        return 0

    optuna.create_study().optimize(objective, n_trials=3, n_jobs=2)


def hydra_joblib():
    import hydra

    @hydra.main(version_base=None)
    def train(config):
        with rankzero.init(config=config) as run:
            for step in range(3):
                run.log({"loss": 10 * config.n + step}, step=step)
                time.sleep(0.3)

    sys.argv[1:] = ["-m", "+n=1,2,3", "hydra/launcher=joblib", "hydra.launcher.n_jobs=2"]
    train()


def lightning_folds():
    import lightning
    import torch
    from rankzero.lightning import RankzeroLogger

    class Model(lightning.LightningModule):
        def __init__(self, n):
            super().__init__()
            self.save_hyperparameters()
            self.layer = torch.nn.Linear(1, 1)

        def training_step(self, batch, _):
            self.log("loss", 10.0 * self.hparams.n + self.global_step)
            return self.layer(batch).sum()

        def test_step(self, batch, _):
            self.log("test", float(self.hparams.n))

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    def trainer(epochs):
        quiet = {"enable_progress_bar": False, "enable_model_summary": False}
        return lightning.Trainer(logger=RankzeroLogger(), max_epochs=epochs, log_every_n_steps=1, **quiet)

    data = torch.utils.data.DataLoader(torch.ones(1, 1))
    own = rankzero.init(project="folds")
    for n in (1, 2, 3):
        first = trainer(2)
        first.logger.log_hyperparams({"fold": n})
        first.fit(Model(n), data)
        assert os.path.basename(first.logger.experiment.dir) in first.checkpoint_callback.best_model_path
        trainer(3).fit(Model(n), data, ckpt_path=first.checkpoint_callback.best_model_path)
        trainer(1).test(Model(n), data, verbose=False)
    own.summary["folds"] = 3
    own.end()


def trainer_search():
    import torch
    import transformers
    from rankzero.transformers import RankzeroCallback

    class Model(torch.nn.Module):
        def __init__(self, trial):
            super().__init__()
            self.n, self.calls = trial.number + 1 if trial else 0, 0
            self.weight = torch.nn.Parameter(torch.zeros(()))

        def forward(self, labels):
            self.calls += 1
            return {"loss": 0 * self.weight + 10 * self.n + self.calls - 1}

    data = [{"labels": 0}] * 8
    arguments = transformers.TrainingArguments(
        "out", max_steps=3, logging_steps=1, save_strategy="no", use_cpu=True, disable_tqdm=True
    )
    transformers.Trainer(
        model_init=lambda trial: Model(trial),
        args=arguments,
        train_dataset=data,
        eval_dataset=data,
        callbacks=[RankzeroCallback()],
    ).hyperparameter_search(
        lambda one: {"n": one.suggest_int("n", one.number + 1, one.number + 1)}, n_trials=3
    )


def keras_fits():
    os.environ["KERAS_BACKEND"] = "torch"
    import keras
    import numpy
    from rankzero.keras import RankzeroCallback

    x = numpy.ones((4, 1), "float32")
    for fits in ([{"epochs": 2}, {"epochs": 1}, {"epochs": 4, "initial_epoch": 3}], [{"epochs": 1}]):
        model = keras.Sequential([keras.Input((1,)), keras.layers.Dense(1)])
        for options in fits:
            model.compile("sgd", "mse")
            model.fit(x, x, batch_size=2, callbacks=[RankzeroCallback()], verbose=0, **options)


def boosters(train):
    import numpy

    x = numpy.arange(100.0).reshape(50, 2)
    train(x, 2, train(x, 3, None))
    train(x, 2, None)


def xgboost_rounds():
    import xgboost
    from rankzero.xgboost import RankzeroCallback

    def train(x, rounds, model):
        data = xgboost.DMatrix(x, x[:, 0])
        return xgboost.train(
            {}, data, rounds, evals=[(data, "a")], xgb_model=model, callbacks=[RankzeroCallback()]
        )

    boosters(train)


def lightgbm_rounds():
    import lightgbm
    from rankzero.lightgbm import log_evaluation

    def train(x, rounds, model):
        data = lightgbm.Dataset(x, x[:, 0].copy())
        return lightgbm.train({}, data, rounds, [data], ["a"], init_model=model, callbacks=[log_evaluation()])

    boosters(train)


def sklearn_searches():
    from rankzero.sklearn import RankzeroCallback
    from sklearn import datasets, linear_model, model_selection

    for choices in ([1, 2, 3], [4, 5]):
        search = model_selection.GridSearchCV(linear_model.Ridge(), {"alpha": choices}, cv=2)
        search.set_callbacks(RankzeroCallback())
        search.fit(*datasets.load_iris(return_X_y=True))


def accelerate_trackers():
    import accelerate
    from rankzero.accelerate import RankzeroTracker

    for steps in (3, 2):
        accelerator = accelerate.Accelerator(log_with=RankzeroTracker("search"), cpu=True)
        accelerator.init_trackers("search")
        for step in range(steps):
            accelerator.log({"loss": 1}, step=step)
        accelerator.end_training()


if __name__ == "__main__":
    globals()[sys.argv[1]]()
