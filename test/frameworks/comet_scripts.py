"""Scripts for comet_ml. `report` prints what an offline archive holds, whoever has written it."""

import hashlib
import json
import os
import sys
import zipfile
from glob import glob
from pathlib import Path

import comet_ml


def new(**options):
    quiet = {
        "auto_output_logging": False,
        "log_code": False,
        "log_env_details": False,
        "log_git_patch": False,
    }
    return comet_ml.OfflineExperiment(offline_directory="archives", **quiet, **options)


def by_hand():
    experiment = new()
    experiment.log_parameters({"lr": 0.5, "kind": "adam"}, prefix="opt")
    with experiment.train():
        experiment.log_parameter("batch", 8)
        for step in range(3):
            experiment.log_metrics({"loss": 1 / (step + 1), "acc": step}, step=step)
    experiment.set_step(5)
    experiment.log_metric("set", 1)
    Path("a.txt").write_text("a")
    experiment.log_asset("a.txt", step=7)
    experiment.log_metric("after asset", 2)
    experiment.log_asset_data("b", "b.txt", step=9)
    comet_ml.get_running_experiment().log_metric("after data", 3)
    experiment.log_model("net", "a.txt", file_name="weights.txt")
    experiment.end()
    experiment.log_metric("too late", 4)


def switched_off():
    from sklearn.linear_model import Ridge

    experiment = new(parse_args=False, auto_param_logging=False)
    Ridge().fit([[0], [1]], [0, 1])
    experiment.log_metric("loss", 1, step=0)
    experiment.end()


def estimator():
    from sklearn.linear_model import Ridge

    Ridge(alpha=9).fit([[0], [1]], [0, 1])
    experiment = new()
    Ridge(alpha=2.5, max_iter=3, random_state=1).fit([[0], [1]], [0, 1])
    experiment.end()


def report():
    (path,) = glob(os.environ["ARCHIVE"], recursive=True)
    found = {"metrics": [], "params": {}, "assets": []}
    with zipfile.ZipFile(path) as archive:
        for line in archive.read("messages.json").splitlines():
            message = json.loads(line)["payload"]
            metric, param = message.get("metric"), message.get("param")
            prefix = message["context"] + "_" if message.get("context") else ""
            if metric and not metric["metricName"].startswith(("sys", "process duration")):
                found["metrics"].append(
                    [prefix + metric["metricName"], metric["step"], metric["metricValue"]]
                )
            elif param and param["paramName"] not in ("curr_step", "rankzero/archive"):
                found["params"][prefix + param["paramName"]] = str(param["paramValue"]).lower()
            elif message.get("upload_type") in ("asset", "model-element"):
                about, content = (
                    message["additional_params"],
                    archive.read(os.path.basename(message["file_path"])),
                )
                found["assets"].append(
                    [about["fileName"], about.get("step"), hashlib.sha256(content).hexdigest()]
                )
    print(json.dumps({**found, "metrics": sorted(found["metrics"]), "assets": sorted(found["assets"])}))


def fit_xgboost(x):
    import xgboost

    data = xgboost.DMatrix(x, x[:, 0])
    xgboost.train({"nthread": 1}, data, 3, evals=[(data, "valid")])


def fit_lightgbm(x):
    import lightgbm

    lightgbm.LGBMRegressor(n_estimators=3, n_jobs=1).fit(x, x[:, 0], eval_set=[(x[:9], x[:9, 0])])


def fit_keras(x):
    import keras

    model = keras.Sequential([keras.layers.Dense(1)])
    model.compile("adam", "mse")
    model.fit(x, x[:, 0], batch_size=20, verbose=0)


def fits():
    """Two of its four fits are in the experiment."""
    import numpy

    fit, x = globals()["fit_" + sys.argv[1]], numpy.arange(60.0).reshape(60, 1)
    fit(x)
    experiment = comet_ml.start()
    fit(x)
    fit(x)
    experiment.end()
    fit(x)


def models():
    import torch
    from comet_ml.integration import pytorch, sklearn
    from sklearn.linear_model import Ridge

    comet_ml.login(project_name="models")
    experiment, net = comet_ml.start(), torch.nn.Linear(2, 1)
    pytorch.watch(net, log_step_interval=1)
    net(torch.ones(2)).backward()
    pytorch.log_model(experiment, net, "net")
    sklearn.log_model(experiment, "ridge", Ridge(alpha=3))
    experiment.end()
    assert torch.equal(pytorch.load_model("experiment://%s/net" % experiment.get_key())["weight"], net.weight)
    assert sklearn.load_model("registry://workspace/ridge").alpha == 3


def search():
    space = {"a": {"type": "discrete", "values": [1, 2]}, "b": {"type": "integer", "min": 3, "max": 4}}
    spec = {"metric": "sum", "maxCombo": 0 if sys.argv[1] == "grid" else 2}
    optimizer = comet_ml.Optimizer({"algorithm": sys.argv[1], "parameters": space, "spec": spec})
    for experiment in optimizer.get_experiments(project_name="search"):
        experiment.log_metric("sum", 10 * experiment.get_parameter("a") + experiment.get_parameter("b"))
        experiment.end()


globals()[sys.argv.pop(1)]()
