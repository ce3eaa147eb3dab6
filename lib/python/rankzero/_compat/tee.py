"""A tracker and rankzero at once: what a script says to its own tracker is said to the run, too."""
import threading
from typing import Any

from .._base.patches import replace
from .shims import say_once

METHODS = (
    "add_scalar", "add_scalars", "add_text", "add_image", "add_images", "add_figure", "add_audio",
    "add_histogram", "add_histogram_raw", "add_hparams",
)

_within = threading.local()
"""A tracker calls its own methods, too: what a script has said once is not to be there twice."""


def join(tracker: str, theirs: Any, ours: Any) -> None:
    """`theirs`: the module of the tracker; `ours`: the one that stands in for it elsewhere."""
    _join_tensorboard(theirs, ours)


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
