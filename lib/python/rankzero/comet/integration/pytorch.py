"""A stand-in for `comet_ml.integration.pytorch`."""

import pickle
from collections.abc import Callable
from importlib import import_module
from itertools import count
from typing import Any

from ..._compat.comet import models
from ..._compat.comet.experiment import Experiment, get_running_experiment
from ..._compat.shims import say_once

__all__ = ["load_model", "log_model", "watch"]

PATH = "model-data/comet-torch-model.pth"


def log_model(
    experiment: Experiment,
    model: Any,
    model_name: str,
    metadata: dict[str, Any] | None = None,
    pickle_module: Any = None,
    **torch_save_args: Any,
) -> None:
    """Logs a model's state as an artifact version.

    Args:
        experiment: The experiment to log to.
        model: A module, or a dict such as a checkpoint.
        model_name: The name of the model.
        metadata: Stored with the version.
        pickle_module: Passed to `torch.save`.
        **torch_save_args: Passed to `torch.save`.
    """
    torch, pickler = import_module("torch"), pickle_module or pickle
    # Also for a disabled experiment: a sharded model gathers its state on all ranks.
    state = model if isinstance(model, dict) else model.state_dict()
    about = {"pytorch_version": torch.__version__, "pickle_module": pickler.__name__, "model_path": PATH}
    file = models.ModelFile(
        PATH, "pytorch", about, lambda to: torch.save(state, to, pickler, **torch_save_args)
    )
    models.log(experiment, model_name, file, metadata)


def load_model(
    model_uri: str, map_location: Any = None, pickle_module: Any = None, **torch_load_args: Any
) -> Any:
    """Returns the state that `log_model` has logged.

    Args:
        model_uri: `file://DIRECTORY`, `experiment://KEY/MODEL` or `registry://WORKSPACE/MODEL[:VERSION]`.
        map_location: Passed to `torch.load`.
        pickle_module: Passed to `torch.load`.
        **torch_load_args: Passed to `torch.load`.

    Raises:
        CometException: The model was not found.
    """
    # As in Comet, an explicit pickle module allows a checkpoint with any objects.
    default = None if torch_load_args.get("weights_only") else pickle
    with models.open_file(model_uri, PATH) as (_, file):
        return import_module("torch").load(file, map_location, pickle_module or default, **torch_load_args)


def watch(model: Any, log_step_interval: int = 1000) -> None:
    """Logs histograms of the weights and gradients to the running experiment.

    Args:
        model: A module.
        log_step_interval: The number of backward passes between two histograms.
    """
    experiment = get_running_experiment()
    if experiment is None or not experiment.alive:
        return say_once(
            "comet", "watch", "no experiment is running, so nothing is recorded: create one first"
        )
    first = experiment.curr_step or 0
    for name, parameter in model.named_parameters():
        if parameter.requires_grad:
            experiment._watched(name, parameter, first)
            parameter.register_hook(_hook(experiment, name, parameter, first, max(1, log_step_interval)))


def _hook(experiment: Experiment, name: str, parameter: Any, first: int, every: int) -> Callable[[Any], None]:
    steps = count(first + 1)

    def after_backward(gradient: Any) -> None:
        step = next(steps)
        if step % every == 0:
            experiment._watched("gradient/" + name, gradient, step)
            experiment._watched(name, parameter, step)

    return after_backward
