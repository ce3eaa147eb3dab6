"""Every public method of comet_ml.Experiment 3.58.8, and what becomes of it here: same, different, missing.

docs/reference/comet-ml.md is made of this table, and a test holds it against the vendor's class.
"""
from typing import Dict, List, Tuple

SDK = "3.58.8"

SAME, DIFFERENT, MISSING = "same", "different", "missing"

_NO_SERVER = "ranks do not connect to Comet: open the run in the Comet UI"
_NO_MODELS = "ranks do not connect to Comet: register the model in the Comet UI"
_PACKAGES = "rankzero records the installed Python packages automatically"
_LOCAL_ID = "the returned asset ID is not Comet's"

METHODS: Dict[str, Tuple[str, str]] = {
    "add_tag": (SAME, ""),
    "add_tags": (SAME, ""),
    "clean": (MISSING, "rankzero ends the run automatically"),
    "context_manager": (DIFFERENT, "local names get it as a prefix, as in `train_loss`"),
    "create_confusion_matrix": (DIFFERENT, "examples and images are ignored"),
    "create_embedding_image": (MISSING, "embeddings are not supported"),
    "create_symlink": (MISSING, _NO_SERVER),
    "disable_mp": (SAME, ""),
    "display": (MISSING, _NO_SERVER),
    "display_project": (MISSING, _NO_SERVER),
    "end": (DIFFERENT, "ends this rank; the run ends when all ranks have ended"),
    "flush": (DIFFERENT, "does nothing: data is in the journal once a logging call returns"),
    "get_artifact": (DIFFERENT, "reads the local artifact store; warns and returns None if not found"),
    "get_callback": (DIFFERENT, "returns rankzero's callback for `keras` or `transformers`"),
    "get_hf_dataset": (MISSING, "not supported: load the dataset with the `datasets` library"),
    "get_keras_callback": (DIFFERENT, 'same as `get_callback("keras")`'),
    "get_key": (DIFFERENT, "the same on all ranks; a placeholder, with a warning, if unknown after 5 s"),
    "get_metric": (DIFFERENT, "returns the last value logged by this rank"),
    "get_name": (DIFFERENT, "the name set by this rank, else the run's, else the start of the key"),
    "get_other": (DIFFERENT, "returns the value logged by this rank"),
    "get_parameter": (DIFFERENT, "returns the value logged by this rank"),
    "get_tags": (DIFFERENT, "returns the tags added by this rank"),
    "log_artifact": (DIFFERENT, "creates a rankzero artifact version; unchanged files create no new one"),
    "log_asset": (DIFFERENT, "blocks while it copies; identical files are stored once; ignores `overwrite`"),
    "log_asset_data": (DIFFERENT, _LOCAL_ID),
    "log_asset_folder": (DIFFERENT, "asset names start with the folder name"),
    "log_audio": (DIFFERENT, "samples are stored as 16-bit WAV"),
    "log_code": (DIFFERENT, "logs only the file, folder or code that you pass"),
    "log_confusion_matrix": (DIFFERENT, "merged across ranks; titled by `file_name`; no examples"),
    "log_current_epoch": (DIFFERENT, "locally, the same as `set_epoch`"),
    "log_curve": (DIFFERENT, _LOCAL_ID),
    "log_dataframe_profile": (MISSING, "profiles are not supported: log the data with `log_table`"),
    "log_dataset_hash": (SAME, ""),
    "log_dataset_info": (SAME, ""),
    "log_dependency": (MISSING, _PACKAGES),
    "log_embedding": (MISSING, "embeddings are not supported"),
    "log_epoch_end": (DIFFERENT, "sets the current step and calls `set_epoch`"),
    "log_figure": (DIFFERENT, "accepts matplotlib and plotly figures; the name gets an extension"),
    "log_histogram_3d": (DIFFERENT, "merged across ranks, in at most 128 equal-width bins"),
    "log_html": (DIFFERENT, "one HTML page per run, from the rank that logged last"),
    "log_html_url": (DIFFERENT, "see `log_html`"),
    "log_image": (DIFFERENT, "accepts arrays, tensors, PIL images and files; no annotations or scaling"),
    "log_metric": (DIFFERENT, "merged across ranks; text is kept only by Comet"),
    "log_metrics": (DIFFERENT, "see `log_metric`"),
    "log_model": (DIFFERENT, "each call also creates an artifact version of type `model`"),
    "log_notebook": (DIFFERENT, "stores the file unchanged"),
    "log_optimization": (DIFFERENT, "also logs a score of 0 as a metric"),
    "log_other": (DIFFERENT, "values that differ between ranks are shown per rank"),
    "log_others": (DIFFERENT, "see `log_other`"),
    "log_parameter": (DIFFERENT, "values that differ between ranks are shown per rank; no step is stored"),
    "log_parameters": (DIFFERENT, "see `log_parameter`"),
    "log_points_3d": (MISSING, "not supported: save the points to a file and use `log_asset`"),
    "log_remote_asset": (DIFFERENT, _LOCAL_ID),
    "log_remote_model": (DIFFERENT, "records the URI only, without listing the objects under it"),
    "log_system_info": (DIFFERENT, "calls `log_other` with the key prefix `system/`"),
    "log_table": (DIFFERENT, "writes CSV or TSV, depending on the file extension"),
    "log_tensorboard_folder": (DIFFERENT, "see `log_asset_folder`"),
    "log_tensorflow_folder": (DIFFERENT, "see `log_asset_folder`"),
    "log_text": (DIFFERENT, _LOCAL_ID),
    "log_video": (DIFFERENT, "accepts files only"),
    "register_callback": (MISSING, "callbacks are not supported"),
    "register_model": (MISSING, _NO_MODELS),
    "send_notification": (MISSING, "notifications are not supported"),
    "set_cmd_args": (MISSING, "rankzero records the command line automatically"),
    "set_code": (DIFFERENT, "same as `log_code`"),
    "set_epoch": (DIFFERENT, "also logs the local metric `epoch` when the value changes"),
    "set_filename": (MISSING, "not supported: use `log_other`"),
    "set_model_graph": (DIFFERENT, "also stores the graph as text in the asset `model-graph.txt`"),
    "set_name": (DIFFERENT, "if ranks set different names, the lowest rank wins"),
    "set_offline_zip_uploader": (MISSING, "not supported: upload the archive with `rankzero sync`"),
    "set_os_packages": (MISSING, "operating system packages are not recorded: use `log_other`"),
    "set_pip_packages": (MISSING, _PACKAGES),
    "set_step": (DIFFERENT, "local steps count up from it; Comet gets whole numbers"),
    "stop_early": (MISSING, "not supported: ranks receive no stop requests from Comet"),
    "test": (DIFFERENT, "see `context_manager`"),
    "train": (DIFFERENT, "see `context_manager`"),
    "unregister_callback": (MISSING, "callbacks are not supported"),
    "url": (DIFFERENT, "valid with the backend; names the default workspace only once Comet has responded"),
    "validate": (DIFFERENT, "see `context_manager`"),
}

PAGE = """# comet_ml compatibility

<!-- Generated from lib/python/rankzero/_compat/comet/methods.py. -->

How the [drop-in](../guide/from-comet.md) differs from `comet_ml.Experiment` %(sdk)s, for every public
method.

Set `COMET_API_KEY` in the environment of `rankzero run`. The argument `api_key` applies only without it.
`workspace` and the `log_git_*` and `log_env_*` switches [apply in both cases](tracker-destinations.md).
Under `--take comet`, the script sees a placeholder for the API key.

An unsupported call, or one on an ended experiment, prints one warning on stderr and does nothing.

All methods ignore `overwrite=True`: a file is kept each time that its content has changed.

## Local names and Comet's names

The Comet backend gets the names, contexts, steps and epochs that `comet_ml` would send, so existing panels
work. The run directory has its own, because a row must pair the same call of all ranks:

| Call | In Comet | In the run directory |
|---|---|---|
| `log_metric("acc", v)` in `train()` | `acc` in the context `train` | `train_acc` |
| A metric without `step=` | The current step, which `backward()` advances | The metric's next free step |
| Several values at one step | All | The last one, with a [warning](rows.md#warnings) |
| `log_parameters({"opt": {"lr": v}})` | `opt\\|lr` | `lr` inside `opt` |
| `set_epoch()` | The epoch of each value, and `curr_epoch` | The metric `epoch` |

A run that has logged values without these *labels* continues without them, so that its curves do not split.
That applies to a run of rankzero's own API, and to a fork. See also
[what Comet receives](tracker-support.md#labels-in-comet).

## Creating an experiment

- **`Experiment`** ends the previous experiment of the same process. It captures console output unless
  `auto_output_logging` is None or False.
- **`OfflineExperiment`**, or `COMET_START_ONLINE=0`, writes an archive to the run directory. Upload it with
  `rankzero sync` or `comet upload`. Under `rankzero run`, `--offline` and the environment take precedence.
  An archive has the parameter `rankzero/archive`.
- **`start()`** treats every mode as `get_or_create`, except that `create` starts a new run.
- **Keys.** An unknown key creates a run. One that several projects have needs `project_name`; without it, a
  new run starts with a warning. Of two concurrent jobs with one key, the second is refused. A new run with an
  old key adds to its experiment, which lists the others under `rankzero earlier runs`.
- **Code.** With the Comet backend, the Code tab gets the main script and the file that has created the
  experiment, up to 1 MB each. API keys and other credentials become `***`. A file in which one cannot be
  masked is omitted with a warning. Only Comet gets this copy. `log_code=False`, `COMET_AUTO_LOG_CODE=0` and
  `--no-provenance` turn it off. Files that you pass to `log_code()` are sent unchanged.

## Automatic logging

It needs `--take comet`. `parse_args`, `auto_param_logging`, `auto_metric_logging`, `log_graph`, their
`COMET_AUTO_LOG_*` variables and `COMET_DISABLE_AUTO_LOGGING` work as in Comet. A local name that would
replace a value of the script or of an earlier fit gets a prefix, from `fit-2/` to `fit-101/`.

| Source | In Comet | In the run directory |
|---|---|---|
| Command line | As `comet_ml`, and the local names too | Options keep their names beside other arguments |
| PyTorch | `loss`\\*, and the outermost module as the graph | `torch/loss` |
| PyTorch's `SummaryWriter` | Scalars\\*, images and hyperparameters | Images; all with `--take tensorboard` |
| Keras 3 | `batch_loss`\\*, `loss`\\*, the optimizer, the graph | `loss` of every batch, and `epoch/loss` |
| XGBoost, LightGBM | As `comet_ml`, and the booster's defaults | `valid/rmse` for `valid_rmse`, from step 0 |
| scikit-learn | The parameters of every `fit()` | Those of the outermost one. A search logs `cv/*` |
| Git, packages, system metrics | rankzero's own. Comet's switches also turn them off | rankzero's own |

\\* Only Comet has these series. They come from the lowest rank that has an experiment, as do the source code
and the graph. If that is not rank 0, they start a minute late, and a lower rank that creates its experiment
even later takes over from there. They are recorded only if the run has the Comet backend,
online or with `--offline`. If you add the backend later with `sync`, it gets the local series instead.
As with `comet_ml`, a `loss` that the script logs is in the same series. Those points are merged across ranks.

Like `comet_ml`, the drop-in follows only the frameworks that are imported after it. Of the others, Comet gets
the local series, and `backward()` does not advance its step. Automatic histograms, TensorFlow, its
TensorBoard, fastai, MLflow, Prophet, SHAP and TFMA are not supported.

`torch/loss` is the loss of every tenth `backward()`, before `GradScaler` or Accelerate scales it. It is
recorded with the other `torch/*` metrics of the next optimizer step, at most once per step, and is off where
they are. A non-scalar loss, a tensor subclass and a device without streams are skipped with a warning.
`COMET_LOGGING_METRICS_IGNORE=pytorch:loss` turns off this metric and Comet's `loss`.

## Other modules

- **`load_model()`** reads this runs directory. `registry://` finds any logged model, without registration.
- **`watch()`** logs the gradient of one backward pass, not the sum since the last histogram.
- **`Optimizer`** runs a grid in order, with `gridSize` evenly spaced values. `bayes` falls back to random
  search with a warning. Without `maxCombo`, that stops after 20 trials. Failed trials are not retried.
- **`comet optimize`** runs such a search. The `comet` executable comes from comet_ml.
- **`APIExperiment`** has `log_metric(s)`, `log_parameter(s)`, `log_other` and `add_tag(s)`, and ignores
  timestamps. Unless the experiment is running in this process, it joins the local run in the
  [role](../guide/roles.md) `api`, from one process at a time. A metric that the training has too becomes
  `NAME/role/api`, and the training's parameters take precedence. `rankzero run` still creates its own run.
- **`API`** has `get`, `get_experiment(s)`, `get_experiment_by_key`, `get_experiment_by_id` and
  `download_experiment_asset` for local runs, and ignores the workspace. An unknown experiment only warns,
  and calls on it do nothing. Lists omit archived runs, and the job's own run
  [until it is opened](drop-ins.md#the-reading-api).
- **Reading** works with `get_parameters_summary`, `get_metrics`, `get_metrics_summary`, `get_asset_list` and
  `get_asset`, which raise `CometException` if the run cannot be read. Metrics have their local names and
  steps, are merged across ranks, and include `epoch`. A parameter has only its last value, and nested names
  are joined with `|`. Models are [artifact versions](../guide/artifacts.md), not assets.
- **`get_config().save()`** writes `.comet.config` without the API key and other credentials.
- **`get_experiment_key()`** of a dict is Comet's.
- Other methods of the API, other commands and other integrations are not supported.

## Attributes

`project_name`, `workspace`, `name`, `params`, `metrics`, `others`, `tags`, `context` and `ended`
describe what this rank has set. `curr_step` and `curr_epoch` are this rank's step and epoch in Comet, and can
be assigned. Comet's other public attributes exist, but have no effect.

## Methods

Asset and image IDs returned by the `log_*` methods do not match Comet's IDs.

These are the same: %(same)s.

| Method | Difference |
|---|---|
%(different)s

| Missing method | Notes |
|---|---|
%(missing)s
"""


def _rows(kind: str) -> str:
    groups: Dict[str, List[str]] = {}
    for name, (support, note) in sorted(METHODS.items()):
        if support == kind:
            # The heading of the table says that a method is not supported.
            groups.setdefault(note.split("not supported: ")[-1], []).append("`%s`" % name)
    return "\n".join("| %s | %s |" % (", ".join(names), note) for note, names in groups.items())


def page() -> str:
    same = ", ".join("`%s`" % name for name in sorted(METHODS) if METHODS[name][0] == SAME)
    return PAGE % {"sdk": SDK, "same": same, "different": _rows(DIFFERENT), "missing": _rows(MISSING)}
