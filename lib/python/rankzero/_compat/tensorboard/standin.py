"""A `SummaryWriter` that needs no TensorBoard package, and the modules that frameworks import next to it."""

import os
import sys
from collections.abc import Callable, Mapping
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from ..._base.dtensor import is_dtensor
from ..._media import media
from ..shims import missing
from . import directories
from .log import Log

Summary = Callable[[Log, Any], None]
"""Stands in for a `Summary` message: records itself at a step."""


class FileWriter:
    """Accepts the results of this module's `scalar()` and `hparams()`."""

    def __init__(self, log_dir: Any, *_: Any, **__: Any) -> None:
        self._log_dir = str(log_dir)
        directories.create(log_dir)
        self._log = Log(log_dir)
        self._log.announce()

    def get_logdir(self) -> str:
        return self._log_dir

    def add_summary(self, summary: Summary, global_step: Any = None, *_: Any, **__: Any) -> None:
        if callable(summary):
            summary(self._log, global_step)
        else:
            missing("tensorboard", "add_summary")

    def flush(self) -> None:
        """Recorded values are already safe."""

    def close(self) -> None:
        """The run continues, since scripts close one writer and open another."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("tensorboard", name)


class SummaryWriter(FileWriter):
    """Records the calls of a TensorBoard `SummaryWriter` in the run, and writes no event files.

    Args:
        log_dir: The directory to create. Its name prefixes the metrics, unless it is the process's first.
        comment: Distinguishes writers without a `log_dir`.
        purge_step: Rewinds a resumed run or a reopened directory to this step, like `Run.resume`.
    """

    def __init__(
        self, log_dir: str | None = None, comment: Any = "", purge_step: Any = None, *_: Any, **kwargs: Any
    ) -> None:
        default = os.path.join("runs", str(comment).lstrip("-_/ ")) if comment else "runs"
        self.log_dir = self.logdir = str(log_dir or kwargs.get("logdir") or default)
        super().__init__(self.log_dir)
        self.file_writer = self
        if purge_step is not None:
            self._log.purge(int(purge_step))

    def _get_file_writer(self) -> FileWriter:
        return self

    def add_scalar(self, tag: str, scalar_value: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
        self._log.scalar(tag, scalar_value, global_step)

    def add_scalars(
        self, main_tag: str, tag_scalar_dict: Mapping[str, Any], global_step: Any = None, *_: Any, **__: Any
    ) -> None:
        self._log.scalars(main_tag, tag_scalar_dict, global_step)

    def add_text(self, tag: str, text_string: str, *_: Any, **__: Any) -> None:
        self._log.text(tag, text_string)

    def add_image(
        self,
        tag: str,
        img_tensor: Any,
        global_step: Any = None,
        walltime: Any = None,
        dataformats: str | None = None,
        *_: Any,
        **__: Any,
    ) -> None:
        layout = dataformats or "first"
        self._log.media("image", tag, lambda: media.image_of(img_tensor, layout), global_step)

    def add_images(
        self,
        tag: str,
        img_tensor: Any,
        global_step: Any = None,
        walltime: Any = None,
        dataformats: str | None = None,
        *_: Any,
        **__: Any,
    ) -> None:
        """An asset per image. What cannot be split along its first axis becomes one grid."""
        layout = (dataformats or "N").upper()
        is_list = isinstance(img_tensor, (list, tuple))
        # Iterating over a DTensor would wait for the other ranks.
        if is_dtensor(img_tensor) or not (is_list or layout.startswith("N")):
            return self.add_image(tag, img_tensor, global_step, dataformats=dataformats)
        for at, each in enumerate(img_tensor):
            self.add_image("%s/%d" % (tag, at), each, global_step, dataformats=layout.lstrip("N"))

    def add_figure(
        self, tag: str, figure: Any, global_step: Any = None, close: bool = True, *_: Any, **__: Any
    ) -> None:
        for at, each in enumerate(figure if isinstance(figure, (list, tuple)) else [figure]):
            self.add_image(tag if at == 0 else "%s/%d" % (tag, at), each, global_step)
            pyplot = sys.modules.get("matplotlib.pyplot")
            if close and pyplot is not None:
                pyplot.close(each)

    def add_audio(
        self,
        tag: str,
        snd_tensor: Any,
        global_step: Any = None,
        sample_rate: int = 44_100,
        *_: Any,
        **__: Any,
    ) -> None:
        self._log.media("audio", tag, lambda: media.audio_of(snd_tensor, sample_rate), global_step)

    def add_histogram(self, tag: str, values: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
        self._log.histogram(tag, values, global_step)

    def add_histogram_raw(
        self,
        tag: str,
        min: Any,
        max: Any,
        num: Any,
        sum: Any,
        sum_squares: Any,
        bucket_limits: Any,
        bucket_counts: Any,
        global_step: Any = None,
        *_: Any,
        **__: Any,
    ) -> None:
        self._log.buckets(tag, (min, max), (sum, sum_squares), bucket_limits, bucket_counts, global_step)

    def add_hparams(
        self,
        hparam_dict: Mapping[str, Any],
        metric_dict: Mapping[str, Any] | None = None,
        *_: Any,
        **kwargs: Any,
    ) -> None:
        self._log.hparams(hparam_dict, metric_dict, kwargs.get("global_step"))

    def __enter__(self) -> "SummaryWriter":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()


def scalar(name: str, tensor: Any, *_: Any, **__: Any) -> Summary:
    return lambda log, step: log.scalar(name, tensor, step)


def hparams(hparam_dict: Any = None, *_: Any, **__: Any) -> tuple[Summary, Summary, Summary]:
    """The experiment, the start and the end of a session. As in TensorBoard, only the start has values."""
    return lambda *_: None, lambda log, _: log.hparams(hparam_dict or {}, None, None), lambda *_: None


def install(name: str) -> ModuleType:
    """Registers the stand-in as the package `name`, with the submodules `writer` and `summary`."""
    writers = {"SummaryWriter": SummaryWriter, "FileWriter": FileWriter}
    submodules = {
        "writer": _module(name + ".writer", writers),
        "summary": _module(name + ".summary", {"scalar": scalar, "hparams": hparams}),
    }
    return _module(name, {**writers, **submodules, "__path__": []})


def _module(name: str, members: Mapping[str, Any]) -> ModuleType:
    module = sys.modules[name] = ModuleType(name)
    vars(module).update(members, __spec__=ModuleSpec(name, None))
    return module
