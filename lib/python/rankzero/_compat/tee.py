"""A tracker and rankzero at once: what a script says to its own tracker is said to the run, too."""
import threading
from functools import partial
from typing import Any

from .._base.patches import replace
from .shims import Missing, say_once

METHODS = (
    "add_scalar", "add_scalars", "add_text", "add_image", "add_images", "add_figure", "add_audio",
    "add_histogram", "add_histogram_raw", "add_hparams",
)

_within = threading.local()
"""A tracker calls its own methods, too: what a script has said once is not to be there twice."""


def join(tracker: str, theirs: Any, ours: Any) -> None:
    """`theirs`: the module of the tracker; `ours`: the one that stands in for it elsewhere."""
    (_join_wandb if tracker == "wandb" else _join_tensorboard)(theirs, ours)


def _join_wandb(theirs: Any, ours: Any) -> None:
    _after(theirs, "init", partial(ours.init, _is_mirror=True))
    _after(theirs.Run, "log", lambda _, data, *args, **kwargs: ours.log(
        {name: _as_ours(value, ours) for name, value in data.items()}, *args, **kwargs
    ))
    for name in ("finish", "define_metric", "save", "alert"):
        if hasattr(theirs.Run, name):
            _after(theirs.Run, name, _of_module(ours, name))
    for name in ("update", "__setitem__", "__setattr__"):
        _after(theirs.Config, name, _of_config(ours, name))


def _as_ours(value: Any, ours: Any) -> Any:
    """What only wandb can show is left out."""
    if isinstance(value, list) and value and type(value[0]).__module__.startswith("wandb."):
        converted = [_as_ours(each, ours) for each in value]
        return converted[0] if isinstance(converted[0], Missing) else converted
    if not type(value).__module__.startswith("wandb."):
        return value
    kind = type(value).__name__
    if kind == "Image":
        return ours.Image(value.image)
    if kind == "Histogram":
        import numpy  # It has made the histogram.

        return ours.Histogram(np_histogram=(numpy.asarray(value.histogram), numpy.asarray(value.bins)))
    if kind == "Table":
        return ours.Table(value.columns, [[_as_ours(cell, ours) for cell in row] for row in value.data])
    return Missing("wandb.%s" % kind)


def _of_module(ours: Any, name: str) -> Any:
    return lambda _, *args, **kwargs: getattr(ours, name)(*args, **kwargs)


def _of_config(ours: Any, name: str) -> Any:
    def tell(_: Any, *args: Any, **kwargs: Any) -> None:
        # Before init() it is an empty dict, and their config sets what is its own.
        if ours.run is not None and not (name != "update" and str(args[0]).startswith("_")):
            getattr(ours.config, name)(*args, **kwargs)

    return tell


def _join_tensorboard(theirs: Any, ours: Any) -> None:
    """Of the class itself: a script may have imported it before."""
    writer = theirs.SummaryWriter
    if hasattr(writer, "_rankzero"):
        return
    writer._rankzero = writer._rankzero_purge_step = None

    def keep_purge_step(
        self: Any, log_dir: Any = None, comment: Any = "", purge_step: Any = None, *_: Any, **__: Any
    ) -> None:
        """torch resets its own attribute before the constructor returns."""
        self._rankzero_purge_step = purge_step

    _after(writer, "__init__", keep_purge_step)

    def saying(name: str) -> Any:
        def say(self: Any, *args: Any, **kwargs: Any) -> None:
            if self._rankzero is None:
                directory = getattr(self, "log_dir", None) or self.logdir
                self._rankzero = ours.SummaryWriter(directory, purge_step=self._rankzero_purge_step)
            getattr(self._rankzero, name)(*args, **kwargs)

        return say

    for name in METHODS:
        if hasattr(writer, name):
            _after(writer, name, saying(name))


def _after(owner: Any, name: str, more: Any) -> None:
    """Patches their function to call `more` after it. What goes wrong in ours stops nothing."""
    call = getattr(owner, name)

    def both(*args: Any, **kwargs: Any) -> Any:
        if getattr(_within, "call", False):
            return call(*args, **kwargs)
        _within.call = True
        try:
            answer = call(*args, **kwargs)
        finally:
            _within.call = False
        try:
            more(*args, **kwargs)
        except Exception as error:
            say_once("mirroring to rankzero", getattr(call, "__name__", "a call"), str(error))
        return answer

    replace(owner, name, both)
