"""What Comet shows, as bytes: images, figures, tables.

In: what people pass to comet_ml's methods. Out: content. NumPy, PIL and matplotlib are used when the caller's
values are of them, and never imported.
"""
import hashlib
import io
import json
import os
import re
import sys
from typing import Any, List, Mapping, Optional, Sequence, Tuple

from .._base.values import plain
from .png import png_of
from .tabular import table_of as csv_of


def comet_key(key: str) -> str:
    """As lib/backend/comet names the experiment: keys are global to the server."""
    if re.fullmatch("[0-9A-Za-z]{32,50}", key):
        return key
    return hashlib.sha256(key.encode("utf-8", "replace")).hexdigest()[:40]


def content_of(data: Any) -> Any:
    """A path, or bytes: of a file object its content; of text that is no path, itself."""
    if hasattr(data, "read"):
        data = data.read()
        return data.encode("utf-8") if isinstance(data, str) else bytes(data)
    return data


def json_of(value: Any) -> bytes:
    return json.dumps(plain(value), ensure_ascii=False).encode("utf-8")


def files_below(folder: str, recursive: bool = True) -> List[str]:
    found = []
    for where, folders, names in os.walk(folder):
        folders.sort()
        if not recursive:
            del folders[:]
        found += [os.path.join(where, name) for name in sorted(names)]
    return found


# --- images


def image_of(data: Any, format: str, channels: str, minmax: Optional[Sequence[float]]) -> Any:
    """A path, or the bytes of a picture."""
    if isinstance(data, (str, os.PathLike, bytes, bytearray)) or hasattr(data, "read"):
        return content_of(data)
    if hasattr(data, "save") and hasattr(data, "mode"):  # PIL
        out = io.BytesIO()
        data.save(out, format=format)
        return out.getvalue()
    return png_of(data, channels, minmax)


def figure_of(figure: Any, format: str) -> Tuple[bytes, str]:
    """Bytes and extension of a matplotlib or plotly figure; None: the current one of matplotlib."""
    if figure is None:
        pyplot = sys.modules.get("matplotlib.pyplot")
        if pyplot is None:
            raise ValueError("no figure was passed, and matplotlib is not imported")
        figure = pyplot.gcf()
    if hasattr(figure, "gcf"):
        figure = figure.gcf()
    extension = "svg" if format == "auto" else format
    if hasattr(figure, "savefig"):
        return _drawn(figure, extension), extension
    if hasattr(figure, "to_image"):
        return bytes(figure.to_image(format=extension)), extension
    raise ValueError("expected a matplotlib or plotly figure")


def _drawn(figure: Any, format: str) -> bytes:
    """Without the date, the version and the random names that matplotlib writes: equal figures are one."""
    out = io.BytesIO()
    # Others draw figures, too, and may know nothing of metadata.
    if not type(figure).__module__.startswith("matplotlib."):
        figure.savefig(out, format=format)
        return out.getvalue()
    metadata = {"svg": {"Date": None}, "png": {"Software": None}, "pdf": {"CreationDate": None}}.get(format)
    with sys.modules["matplotlib"].rc_context({"svg.hashsalt": "rankzero"}):
        figure.savefig(out, format=format, metadata=metadata)
    return out.getvalue()


# --- values of any library


def classes_of(values: Any) -> List[Any]:
    """Of numbers or words, or of a vector of scores for each sample."""
    return [_category(value) for value in _list_of(values)]


def _category(value: Any) -> Any:
    if hasattr(value, "__len__") and not isinstance(value, str):
        scores = list(value)
        return scores.index(max(scores))
    return value


def _list_of(values: Any) -> List[Any]:
    for method in ("detach", "cpu"):
        if hasattr(values, method):
            values = getattr(values, method)()
    return list(values.tolist() if hasattr(values, "tolist") else values)


def flat(values: Any) -> List[float]:
    if isinstance(values, (int, float)):
        return [float(values)]
    out: List[float] = []
    for value in _list_of(values):
        out += flat(value) if hasattr(value, "__len__") or hasattr(value, "tolist") else [float(value)]
    return out


def table_of(data: Any, headers: Any, name: str, options: Mapping[str, Any]) -> bytes:
    """In the format that the extension of `name` says. `options`: for the writer of a pandas data frame."""
    extension = os.path.splitext(name)[1].lower()
    writer = {".json": "to_json", ".html": "to_html", ".md": "to_markdown"}.get(extension)
    if writer is not None and hasattr(data, "iloc"):
        return str(getattr(data, writer)(**options)).encode("utf-8")
    columns = None if isinstance(headers, (bool, str)) else headers
    return csv_of(data, columns, "\t" if extension == ".tsv" else ",", options.get("index", True))
