"""Decodes TensorBoard's `Event` messages. torch and tensorboardX each have their own, with equal fields."""

import importlib
import struct
from typing import Any

from .log import Log, unsupported

SESSION_START = 1
"""`SessionLog.START`, the event that `purge_step` writes."""
PACKED = {1: "<f", 2: "<d", 3: "<i", 9: "<q"}
"""The layout of `tensor_content` by `DataType`: float, double, int32 and int64."""
TEXT_SUFFIX = "/text_summary"


def record(log: Log, event: Any, step: int | None, hparams_module: str) -> None:
    """`step` is None if the script gave none. `hparams_module` has the library's `HParamsPluginData`."""
    kind = event.WhichOneof("what")
    if kind == "summary":
        for value in event.summary.value:
            _record_value(log, value, step, hparams_module)
    elif kind == "session_log":
        if event.session_log.status == SESSION_START:
            log.purge(event.step)
    elif kind in ("graph_def", "meta_graph_def", "tagged_run_metadata"):
        unsupported("graph")
    elif kind not in (None, "file_version"):
        unsupported(kind)


def _record_value(log: Log, value: Any, step: int | None, hparams_module: str) -> None:
    kind, tag, plugin = value.WhichOneof("value"), value.tag, value.metadata.plugin_data.plugin_name
    if kind == "simple_value":
        log.scalar(tag, value.simple_value, step)
    elif kind == "histo":
        histo = value.histo
        bounds, sums = (histo.min, histo.max), (histo.sum, histo.sum_squares)
        log.buckets(tag, bounds, sums, histo.bucket_limit, list(histo.bucket), step)
    elif kind == "image":
        log.media("image", tag, lambda: value.image.encoded_image_string, step)
    elif kind == "audio":
        log.media("audio", tag, lambda: value.audio.encoded_audio_string, step)
    elif plugin == "scalars":
        log.scalar(tag, _number(value.tensor), step)
    elif plugin == "text":
        name = tag[: -len(TEXT_SUFFIX)] if tag.endswith(TEXT_SUFFIX) else tag
        for text in value.tensor.string_val:
            log.text(name, text.decode("utf-8", "replace"))
    elif plugin == "hparams":
        data = importlib.import_module(hparams_module).HParamsPluginData
        content = data.FromString(value.metadata.plugin_data.content)
        if content.HasField("session_start_info"):
            log.hparams(_params(content.session_start_info.hparams), None, None)
    else:
        unsupported(plugin or "'%s'" % tag)


def _number(tensor: Any) -> Any:
    if tensor.tensor_content:
        return struct.unpack(PACKED[tensor.dtype], tensor.tensor_content)[0]
    (number,) = tensor.float_val or tensor.double_val or tensor.int_val or tensor.int64_val
    return number


def _params(values: Any) -> dict[str, Any]:
    params = {}
    for name in sorted(values):
        kind = values[name].WhichOneof("kind")
        value = (
            getattr(values[name], kind) if kind in ("number_value", "string_value", "bool_value") else None
        )
        # The message has only doubles, but a batch size should read as 32.
        is_whole = isinstance(value, float) and value.is_integer() and abs(value) < 2**53
        params[name] = int(value or 0) if is_whole else value
    return params
