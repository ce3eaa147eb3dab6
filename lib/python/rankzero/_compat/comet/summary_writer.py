"""Sends what a script writes to PyTorch's `SummaryWriter` to Comet, as comet_ml does.

Under `--take comet,tensorboard`, the scalars are rows, so they only get labels.
"""

import inspect
import os
import threading
from collections.abc import Callable, Mapping
from typing import Any

from ..._base.patches import replace
from ..._media import convert
from ..tensorboard import log as tensorboard_log
from .conversions import parameter_prefix
from .experiment import Experiment, autologged_experiment

Function = Callable[..., Any]


class _Call(threading.local):
    experiment: Experiment | None = None
    """Set while a patched method runs."""
    has_rows = False


_call = _Call()


def patch(writer: Any, guarded: Callable[[Function], Function]) -> None:
    """`guarded` wraps a function so that its errors do not reach the script."""
    tensorboard_log.scalar_observers.append(guarded(_label_rows))
    for name, send in SENDERS.items():
        if hasattr(writer, name):
            _after(writer, name, guarded(_by_name(getattr(writer, name), send)))


def _by_name(real: Function, send: Function) -> Function:
    signature = inspect.signature(real)
    return lambda experiment, args, kwargs: send(experiment, **signature.bind(*args, **kwargs).arguments)


def _after(writer: Any, name: str, send: Function) -> None:
    real = getattr(writer, name)

    def method(*args: Any, **kwargs: Any) -> Any:
        experiment = autologged_experiment()
        if experiment is None or not experiment.auto_metric_logging:
            return real(*args, **kwargs)
        outer, _call.experiment, _call.has_rows = _call.experiment, experiment, False
        try:
            result = real(*args, **kwargs)
        finally:
            _call.experiment = outer
        send(experiment, args, kwargs)
        return result

    replace(writer, name, method)


def _label_rows(run: Any, name: str, tags: Any, step: int | None) -> None:
    experiment = _call.experiment
    if experiment is not None and run is experiment._run:
        _call.has_rows, labels = True, experiment._sdk
        labels.move(step)
        labels.declare([name], {**labels.label(experiment.context, step), "name": "_".join(tags)})


def _send(experiment: Experiment, prefix: str | None, values: Mapping[Any, Any], step: Any) -> None:
    labels = experiment._sdk
    if not _call.has_rows:
        labels.move(step)
        named = {str(tag) if prefix is None else "%s_%s" % (prefix, tag): one for tag, one in values.items()}
        labels.add_points(
            experiment._automatic("pytorch-tensorboard", named), labels.label(experiment.context)
        )


def _scalar(experiment: Experiment, tag: str, scalar_value: Any, global_step: Any = None, **_: Any) -> None:
    _send(experiment, None, {tag: scalar_value}, global_step)


def _scalars(
    experiment: Experiment, main_tag: str, tag_scalar_dict: Any, global_step: Any = None, **_: Any
) -> None:
    _send(experiment, main_tag, tag_scalar_dict, global_step)


def _hparams(
    experiment: Experiment, hparam_dict: Any, metric_dict: Any, run_name: Any = None, **_: Any
) -> None:
    prefix = parameter_prefix(run_name)
    named = {prefix + str(name): value for name, value in hparam_dict.items()}
    experiment._sdk.add_params(named, experiment.context)
    _send(experiment, run_name, metric_dict, None)


def _images(
    experiment: Experiment,
    tag: str,
    img_tensor: Any,
    global_step: Any = None,
    dataformats: str = "NCHW",
    **_: Any,
) -> None:
    labels = experiment._sdk
    labels.move(global_step)
    records = labels.own_records()
    # Where TensorBoard is taken too, the image is an asset already.
    # Assets have no writer that the aggregator chooses, so they are rank 0's.
    if records is None or records.run.rank or "tensorboard" in os.environ.get("RANKZERO_TAKE", ""):
        return
    channels = "first" if "C" in dataformats[:2] else "last"
    step = None if labels.step is None or labels.step < 0 else labels.step
    for image in img_tensor if dataformats[0] == "N" else [img_tensor]:
        content = convert.image_of(image, "png", channels, None)
        records.run._attachments.asset(content, tag, "image", step, None, labels.label(experiment.context))


def _image(experiment: Experiment, dataformats: str = "CHW", **arguments: Any) -> None:
    _images(experiment, dataformats=dataformats, **arguments)


SENDERS: dict[str, Function] = {
    "add_scalar": _scalar,
    "add_scalars": _scalars,
    "add_hparams": _hparams,
    "add_image": _image,
    "add_images": _images,
}
