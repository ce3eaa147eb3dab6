"""Pictures, sounds and tables that people log by name, as bytes that any tool opens: PNG, WAV and CSV.

In: what libraries of Python have for them: arrays, tensors, figures, images. Out: the same bytes for the same
content, on every rank and in Node (lib/logger/assets/showing.ts), so that each is stored once. None of these
libraries is imported here.
"""
import io
import os
import re
from collections.abc import Sequence
from typing import Any

from . import convert as made
from .sound import audio_of as audio_of
from .tabular import table_of as table_of

SVG = rb"\s*<(\?xml|(?i:!doctype svg|svg))"
UUID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
KINDS = {
    "image": (
        (".png", rb"\x89PNG"), (".jpg", rb"\xff\xd8\xff"), (".gif", rb"GIF8"), (".webp", rb"RIFF.{4}WEBP"),
        (".bmp", rb"BM"), (".tiff", rb"II\*\0|MM\0\*"), (".avif", rb".{4}ftypavi"),
        (".svg", SVG),
    ),
    "audio": (
        (".wav", rb"RIFF.{4}WAVE"), (".mp3", rb"ID3|\xff[\xf2\xf3\xfa\xfb]"), (".ogg", rb"OggS"),
        (".flac", rb"fLaC"), (".m4a", rb".{4}ftyp"),
    ),
    "video": ((".gif", rb"GIF8"), (".webm", rb"\x1aE\xdf\xa3"), (".mp4", rb".{4}ftyp(?!M4A)")),
}
"""Extensions of files by how these begin; those of Node are in lib/record/file-kinds.ts."""
FIRST_BYTES = 64


def image_of(data: Any, layout: str = "auto") -> Any:
    """A path or bytes, of a path, a figure, an image of Pillow, an array or a tensor, or SVG as text.

    `layout`: of an array or tensor; see pixels_of().
    """
    if is_markup(data):
        return data.encode("utf-8")
    figure: Any = data if hasattr(data, "savefig") else getattr(data, "figure", None)
    if hasattr(figure, "savefig"):
        return made.figure_of(figure, "png")[0]
    return made.image_of(data, "png", layout, None)


def is_markup(data: Any) -> bool:
    return isinstance(data, str) and data.lstrip()[:1] == "<"


def is_page(figure: Any) -> bool:
    """Whether it is, or can be, markup that is no SVG."""
    is_svg = is_markup(figure) and re.match(SVG, figure.encode("utf-8")) is not None
    return hasattr(figure, "to_html") or (is_markup(figure) and not is_svg)


def page_of(figure: Any) -> bytes:
    """Without the random names that plotly gives to its parts: equal figures are one."""
    text = str(figure.to_html() if hasattr(figure, "to_html") else figure)
    drawn = re.search('id="(%s)"' % UUID, text)
    return (text if drawn is None else text.replace(drawn[1], "figure")).encode("utf-8")


def named(name: str, source: Any, kind: str, usual: str) -> str:
    """With the extension of what it is: a picture may be a JPEG. `usual`: of what has no sign of its own."""
    # wandb.Video names its format, which may be one that is not listed.
    is_given = kind not in KINDS or (kind == "video" and usual != "")
    extension = usual if is_given else _extension_of(source, KINDS[kind])
    return name if name.lower().endswith(extension) else name + extension


def _extension_of(source: Any, signs: Sequence[tuple[str, bytes]]) -> str:
    """Of a file that says nothing by its first bytes, its own."""
    is_path = isinstance(source, (str, os.PathLike))
    first = _begin_of(source) if is_path else bytes(source[:FIRST_BYTES])
    for extension, sign in signs:
        if re.match(sign, first, re.S):
            return extension
    if is_path:
        return os.path.splitext(os.fsdecode(source))[1]
    raise ValueError("the bytes are not in a supported format (%s)"
                     % ", ".join(extension[1:] for extension, _ in signs))


def _begin_of(path: Any) -> bytes:
    """Empty when it cannot be read: whoever copies it says why."""
    try:
        path = os.path.expanduser(path)
        if not os.path.isfile(path):
            return b""
        with open(path, "rb") as file:
            return file.read(FIRST_BYTES)
    except (OSError, ValueError):
        return b""


def video_of(file: Any) -> Any:
    """A path or bytes."""
    source = file.getvalue() if isinstance(file, io.BytesIO) else file
    if not isinstance(source, (bytes, bytearray, str, os.PathLike)):
        raise TypeError("expected the path or bytes of an MP4, WebM or GIF file; encode the frames first")
    return source
