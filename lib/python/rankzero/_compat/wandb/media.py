"""Stores the media objects of the real wandb and of the stand-in as assets and histograms."""

import json
import os
import weakref
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any

from ..._base.interrupts import is_foreign
from ..._media import media
from ..shims import Missing, say_once
from .media_types import Histogram, Image, Keep, Media, Plotly, Table, csv_of, is_real, warn_overlays
from .plots import Chart, plot_of

KINDS = {"Image": "image", "Audio": "audio", "Video": "video", "Html": "html"}
"""The asset type of each real class. Other classes that hold a file are plain assets."""


def store(session: Any, name: str, value: Any, step: int | None) -> bool:
    """Stores `value` if it is media, or a list of media. Returns False, and does nothing, if it is not.

    Media that cannot be stored warns once per name.

    Args:
        session: Has the rankzero run as `run`.
        name: The key under which the value was logged.
        value: Any logged value.
        step: Its step.
    """
    if not is_media(value):
        return False
    if isinstance(value, (list, tuple)):
        for index, each in enumerate(value):
            if not store(session, "%s/%d" % (name, index), each, step):
                say_once("wandb", name, "the list mixes media with other values, which are not stored")
        return True
    try:
        if isinstance(value, Histogram):
            session.run.histogram(name, value.values, step=step)
        elif is_real(value, "Histogram"):
            session.run.histogram(name, value, step=step)
        elif not isinstance(value, Missing):
            full, kind, source = file_of(name, value, lambda path, cell: store(session, path, cell, step))
            caption = value.caption if isinstance(value, Media) else getattr(value, "_caption", None)
            metadata = {"caption": caption, "plot": plot_of(value)}
            given = {key: each for key, each in metadata.items() if each is not None}
            session.run.asset(source, full, kind, step, given or None)
    except Exception as error:
        if is_foreign(error):
            raise
        say_once("wandb", name, "the %s is not stored: %s" % (type(value).__name__, error))
    return True


def is_media(value: Any) -> bool:
    """Whether `store` takes the value."""
    if isinstance(value, (list, tuple)):
        return bool(value) and not isinstance(value[0], (list, tuple)) and is_media(value[0])
    return (
        isinstance(value, (Media, Histogram, Missing, Chart))
        or _is_figure(value)
        or _is_plotly(value)
        or is_real(value, "WBValue")
        or is_real(value, "CustomChart")
    )


def file_of(name: str, value: Any, keep: Keep) -> tuple[str, str, Any]:
    """The file name, asset type and content (a path, bytes or a reference) of a media object."""
    if _is_figure(value) or _is_plotly(value):
        value = Image(value) if _is_figure(value) else Plotly(value)
    if isinstance(value, Chart) or is_real(value, "CustomChart"):
        value = value.table
    if isinstance(value, Media):
        kind, suffix = value.kind, value.suffix
        source = value.source(name, keep) if isinstance(value, Table) else value.source()
    elif is_real(value, "Table"):
        kind, suffix, source = "table", ".csv", csv_of(value.columns, value.data, name, keep)
    else:
        kind, suffix, source = _real_file(value)
    if isinstance(source, dict):
        return name + suffix, kind, source
    if not suffix and isinstance(source, (str, os.PathLike)):
        suffix = os.path.splitext(source)[1].lower()
    return media.named(name, source, kind, suffix), kind, source


def _real_file(value: Any) -> tuple[str, str, Any]:
    """wandb encodes media in the constructor, so the object already has a file."""
    path = getattr(value, "_path", None)
    if path is None:
        raise TypeError("this type is not supported")
    if getattr(value, "_masks", None) or getattr(value, "_boxes", None):
        warn_overlays()
    kind = next((kind for name, kind in KINDS.items() if is_real(value, name)), "asset")
    suffix = getattr(value, "_extension", None) or os.path.splitext(path)[1].lower()
    if "://" in str(path):
        return kind, suffix, {"uri": path}
    if getattr(value, "_is_tmp", False):
        # wandb would move the file into its run. Otherwise a long job fills the temporary directory.
        weakref.finalize(value, _remover(path))
    page = _plotly_page(path) if is_real(value, "Plotly") else None
    return (kind, suffix, path) if page is None else ("html", ".html", page)


def _remover(path: str) -> Callable[[], None]:
    owner = os.getpid()

    def remove() -> None:
        if os.getpid() == owner:  # Not in a forked data loader worker.
            with suppress(OSError):
                os.unlink(path)

    return remove


def _plotly_page(path: str) -> bytes | None:
    """wandb keeps the figure as JSON, which the dashboard cannot draw."""
    try:
        plotly = import_module("plotly.graph_objects")
    except ImportError:
        return None
    with open(path, encoding="utf-8") as file:
        return media.page_of(plotly.Figure(json.load(file), skip_invalid=True))


def _is_figure(value: Any) -> bool:
    """A matplotlib figure, axes or artist, a seaborn grid, or the pyplot module."""
    return hasattr(value, "savefig") or (
        type(value).__module__.startswith("matplotlib.") and hasattr(value, "figure")
    )


def _is_plotly(value: Any) -> bool:
    return hasattr(type(value), "to_plotly_json") and hasattr(value, "to_html")
