"""For scripts written for TensorBoard: `from rankzero.tensorboard import SummaryWriter`, on every rank.

In: the calls of torch.utils.tensorboard.SummaryWriter and of tensorboardX. Out: one run of rankzero, whatever
number of writers a script has: all but the first have the name of their directory before their metrics. What
is missing says so once.
"""

import importlib
import os
import sys
from typing import Any, Callable, Dict, List, Mapping, Optional, Tuple

from ._base.dtensor import is_dtensor
from ._base.values import number_of
from ._compat.shims import missing, say_once
from ._compat.tee import join
from ._logger import start
from ._logger.worker_run import WorkerRun
from ._media import media
from ._media.histogram import Bins

_directories: List[str] = []
_opened: Dict[str, Tuple[Any, Any]] = {}
"""By directory, the run and the `purge_step` of its latest writer."""
MODULES = ("torch.utils.tensorboard", "tensorboardX")
OF_ANOTHER_AXIS = " vs "
"""Megatron-LM writes `lm loss` by iterations and `lm loss vs samples`: those are no steps of the run."""


class SummaryWriter:
    """`log_dir`: the directory has no files; `comment` and what says how to write them have no meaning.

    `purge_step` rewinds the run, like `Run.resume`; in a second directory, only that directory's metrics.
    """

    def __init__(
        self, log_dir: Optional[str] = None, comment: Any = "", purge_step: Any = None, *_: Any, **kwargs: Any
    ) -> None:
        self.log_dir = self.logdir = str(log_dir or kwargs.get("logdir") or "runs")
        if self.log_dir not in _directories:
            _directories.append(self.log_dir)
        is_first = _directories[0] == self.log_dir
        self._before = "" if is_first else "%s/" % os.path.basename(os.path.normpath(self.log_dir))
        self._run = start.init()
        self._purge(purge_step)

    def _purge(self, step: Any) -> None:
        run, earlier_step = _opened.get(self.log_dir, (None, None))
        _opened[self.log_dir] = self._run, step
        # Scripts pass `purge_step=start` on a fresh start too, and to several writers of one directory.
        has_abandoned = step != earlier_step if run is self._run else self._run.resumed
        if step is not None and has_abandoned:
            self._run.resume(step, self._before + "*" if self._before else None)

    def get_logdir(self) -> str:
        return self.log_dir

    def add_scalar(self, tag: str, scalar_value: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
        run = self._run
        before = run._step if isinstance(run, WorkerRun) and OF_ANOTHER_AXIS in tag else None
        run.log({self._before + tag: scalar_value}, step=_step(global_step))
        if isinstance(run, WorkerRun) and before is not None:
            run._step = before

    def add_scalars(
        self, main_tag: str, tag_scalar_dict: Mapping[str, Any], global_step: Any = None, *_: Any, **__: Any
    ) -> None:
        name = "%s%s/%%s" % (self._before, main_tag)
        values = {name % tag: value for tag, value in tag_scalar_dict.items()}
        self._run.log(values, step=_step(global_step))

    def add_text(self, tag: str, text_string: str, *_: Any, **__: Any) -> None:
        self._run.text("%s: %s" % (tag, text_string))

    def add_image(
        self, tag: str, img_tensor: Any, global_step: Any = None, walltime: Any = None,
        dataformats: Optional[str] = None, *_: Any, **__: Any,
    ) -> None:
        layout = dataformats or "first"
        self._keep(tag, ".png", "image", lambda: media.image_of(img_tensor, layout), global_step)

    def add_images(
        self, tag: str, img_tensor: Any, global_step: Any = None, walltime: Any = None,
        dataformats: Optional[str] = None, *_: Any, **__: Any,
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
        self._keep(tag, ".wav", "audio", lambda: media.audio_of(snd_tensor, sample_rate), global_step)

    def add_histogram(self, tag: str, values: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
        self._run.histogram(self._before + tag, values, step=_step(global_step))

    def add_histogram_raw(
        self, tag: str, min: Any, max: Any, num: Any, sum: Any, sum_squares: Any, bucket_limits: Any,
        bucket_counts: Any, global_step: Any = None, *_: Any, **__: Any,
    ) -> None:
        try:
            edges = _edges(float(min), float(max), bucket_limits)
        except (TypeError, ValueError) as error:
            return say_once("tensorboard", tag, "the histogram is not logged: %s" % error)
        self.add_histogram(tag, Bins(bucket_counts, edges, (sum, sum_squares)), global_step)

    def add_hparams(
        self,
        hparam_dict: Mapping[str, Any],
        metric_dict: Optional[Mapping[str, Any]] = None,
        *_: Any,
        **__: Any,
    ) -> None:
        self._run.params(dict(hparam_dict))
        for name, value in (metric_dict or {}).items():
            self._run.other(name, number_of(value)[0])

    def flush(self) -> None:
        """What was logged is safe already."""

    def close(self) -> None:
        """Scripts close their writers and go on with others: the run ends with its process."""

    def __enter__(self) -> "SummaryWriter":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("tensorboard", name)

    def _keep(self, tag: str, suffix: str, kind: str, make: Callable[[], Any], step: Any) -> None:
        self._run._show(self._before + tag, suffix, kind, make, _step(step))


def follow() -> None:
    """From now on the run has what writers of torch and tensorboardX are told; they write their files, too.

    Where TensorBoard is not installed, whoever imports a SummaryWriter has this one.
    """
    for name in MODULES:
        if name.partition(".")[0] == "torch" and "torch" not in sys.modules:
            continue  # It takes seconds, and the script does without it.
        try:
            theirs = importlib.import_module(name)
        except ImportError:
            theirs = sys.modules[name] = type(sys)(name)
            vars(theirs)["SummaryWriter"] = SummaryWriter
        if theirs.SummaryWriter is not SummaryWriter:
            join("tensorboard", theirs, sys.modules[__name__])


def _edges(low: float, high: float, limits: Any) -> List[float]:
    """TensorBoard has the upper limit of each bucket, and the outer ones may lie far beyond the values."""
    return [low, *(min(high, max(low, float(limit))) for limit in limits)]


def _step(step: Any) -> Optional[int]:
    """May be a tensor."""
    return None if step is None else int(step)
