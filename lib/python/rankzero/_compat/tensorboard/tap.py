"""Records what the real writers of `torch.utils.tensorboard` and `tensorboardX` write.

Events are decoded in `FileWriter.add_event`, the last place that knows whether the script gave a step. The
arguments of `CAPTURED` methods are taken before they are encoded. Encoding rounds scalars to float32, waits
for the GPU, bins histograms differently on each rank and spreads one call over several directories.

Classes are patched in place, since the script may have imported them already.
"""

import inspect
import threading
from collections.abc import Callable
from typing import Any

from ..._base.interrupts import is_foreign
from ..._base.messages import say_once
from ..._base.patches import replace
from ...errors import RankzeroError
from . import directories, events
from .log import Log

HPARAMS_MODULES = {
    "torch.utils.tensorboard.writer": "tensorboard.plugins.hparams.plugin_data_pb2",
    "tensorboardX.writer": "tensorboardX.proto.plugin_hparams_pb2",
}
"""By supported module, the module that defines `HParamsPluginData`."""


class _State(threading.local):
    is_muted = False
    """Set while a captured method runs, so that its events are not recorded a second time."""


_state = _State()


class NoEventFile:
    """Replaces `EventFileWriter`: it creates the log directory, but no file and no thread."""

    def __init__(self, logdir: Any, *_: Any, **__: Any) -> None:
        self._logdir = logdir
        directories.create(logdir)

    def get_logdir(self) -> Any:
        return self._logdir

    def add_event(self, event: Any) -> None:
        """The tap has recorded it."""

    def flush(self) -> None:
        """Recorded values are already safe."""

    close = reopen = flush


def install(module: Any, writes_files: bool) -> None:
    """Taps a `writer` module once. Raises AttributeError, before any change, if it lacks a private API."""
    summary_writer, file_writer = module.SummaryWriter, module.FileWriter
    if hasattr(file_writer, "_rankzero_log"):
        return
    needed = [(module, "EventFileWriter"), (file_writer, "add_event"), (summary_writer, "_get_file_writer")]
    for owner, name in needed:
        getattr(owner, name)
    file_writer._rankzero_log = None
    _tap_events(file_writer, HPARAMS_MODULES[module.__name__])
    for name in CAPTURED:
        if hasattr(summary_writer, name):
            _capture(summary_writer, name, file_writer, writes_files)
    _after(summary_writer, "add_embedding", _warn_of_embedding)
    if not writes_files:
        module.EventFileWriter = NoEventFile
        _after(file_writer, "__init__", lambda writer: _log_of(writer).announce())
        _after(summary_writer, "export_scalars_to_json", _warn_of_export)


def _tap_events(file_writer: Any, hparams_module: str) -> None:
    real = file_writer.add_event

    def record(writer: Any, event: Any, step: Any) -> None:
        has_step = event.step != 0 or _step(writer, step) is not None
        events.record(_log_of(writer), event, event.step if has_step else None, hparams_module)

    def add_event(self: Any, event: Any, step: Any = None, *args: Any, **kwargs: Any) -> None:
        real(self, event, step, *args, **kwargs)
        if not _state.is_muted:
            _guarded("add_event", record, self, event, step)

    replace(file_writer, "add_event", add_event)


def _capture(summary_writer: Any, name: str, file_writer: Any, writes_files: bool) -> None:
    real, record = getattr(summary_writer, name), CAPTURED[name]
    if name == "add_hparams":
        record = _by_name(real, record)
    feeds_export = name == "add_scalars" and hasattr(summary_writer, "export_scalars_to_json")

    def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        writer = None if _state.is_muted else self._get_file_writer()
        # With `write_to_disk=False`, tensorboardX has a dummy that keeps nothing.
        if not isinstance(writer, file_writer):
            return real(self, *args, **kwargs)
        if writes_files or (feeds_export and _can_export(self, *args, **kwargs)):
            _state.is_muted = True
            try:
                real(self, *args, **kwargs)
            finally:
                _state.is_muted = False
        return _guarded(name, record, writer, *args, **kwargs)

    replace(summary_writer, name, method)


def _scalar(writer: Any, tag: str, scalar_value: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
    _log_of(writer).scalar(tag, scalar_value, _step(writer, global_step))


def _scalars(
    writer: Any, main_tag: str, tag_scalar_dict: Any, global_step: Any = None, *_: Any, **__: Any
) -> None:
    _log_of(writer).scalars(main_tag, tag_scalar_dict, _step(writer, global_step))


def _histogram(writer: Any, tag: str, values: Any, global_step: Any = None, *_: Any, **__: Any) -> None:
    _log_of(writer).histogram(tag, values, _step(writer, global_step))


def _hparams(
    writer: Any, hparam_dict: Any, metric_dict: Any = None, global_step: Any = None, **_: Any
) -> None:
    _log_of(writer).hparams(hparam_dict, metric_dict, global_step)


CAPTURED: dict[str, Callable[..., None]] = {
    "add_scalar": _scalar,
    "add_scalars": _scalars,
    "add_histogram": _histogram,
    "add_hparams": _hparams,
}


def _by_name(real: Any, record: Callable[..., None]) -> Callable[..., None]:
    """For a method whose arguments are in a different order in each library."""
    signature = inspect.signature(real)
    return lambda writer, *args, **kwargs: record(
        writer, **signature.bind_partial(None, *args, **kwargs).arguments
    )


def _can_export(summary_writer: Any, main_tag: str, tag_scalar_dict: Any, *_: Any, **__: Any) -> bool:
    """tensorboardX copies these values for `export_scalars_to_json`, which must not wait for a GPU."""
    devices = (getattr(value, "device", None) for value in tag_scalar_dict.values())
    if all(getattr(device, "type", "cpu") == "cpu" for device in devices):
        return True
    summary_writer._rankzero_skipped = True
    return False


def _warn_of_export(summary_writer: Any) -> None:
    if getattr(summary_writer, "_rankzero_skipped", False):
        why = "the file lacks the calls that had GPU tensors. Pass tensor.item(), or use --take tensorboard+"
        say_once("tensorboard", "export_scalars_to_json", why)


def _warn_of_embedding(_: Any) -> None:
    say_once("tensorboard", "embedding", "rankzero does not store it. Its files are in the log directory")


def _log_of(writer: Any) -> Log:
    log: Log = writer._rankzero_log or Log(writer.get_logdir())
    writer._rankzero_log = log
    return log


def _step(writer: Any, step: Any) -> Any:
    """tensorboardX takes a missing step from `use_metadata()`."""
    return getattr(writer, "_default_metadata", {}).get("global_step") if step is None else step


def _after(owner: Any, name: str, callback: Callable[[Any], Any]) -> None:
    real = getattr(owner, name, None)
    if real is None:
        return

    def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        result = real(self, *args, **kwargs)
        if not _state.is_muted:
            _guarded(name, callback, self)
        return result

    replace(owner, name, method)


def _guarded(name: str, call: Callable[..., Any], /, *args: Any, **kwargs: Any) -> None:
    try:
        call(*args, **kwargs)
    except Exception as error:
        # As in `init()`, a run that cannot start as configured stops the script before it trains.
        if is_foreign(error) or (name == "__init__" and isinstance(error, RankzeroError)):
            raise
        say_once("tensorboard", name, "a call was not recorded (%s: %s)" % (type(error).__name__, error))
