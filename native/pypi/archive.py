"""Writes a wheel: files and metadata in, the same bytes out for the same input."""
import base64
import hashlib
import os
import zipfile
from typing import NamedTuple

DATE = (2020, 1, 1, 0, 0, 0)
"""Of every file in it; zip knows none before 1980."""


class Distribution(NamedTuple):
    name: str
    version: str
    headers: list[tuple[str, str]]
    """Of METADATA, after name and version."""
    description: str
    licenses: dict[str, bytes]
    """Their texts, by paths of their own."""
    scripts: dict[str, str]
    """Commands, each with `module:function`."""
    plugins: str = ""
    """Further groups of entry points, as entry_points.txt has them."""


def write_wheel(folder: str, about: Distribution, tag: str, files: dict[str, bytes]) -> str:
    """Returns its file name. `tag`: `py3-none-` and a platform."""
    info = "%s-%s.dist-info" % (about.name, about.version)
    whole = {
        **files,
        **{"%s/licenses/%s" % (info, path): text for path, text in about.licenses.items()},
        "%s/METADATA" % info: _metadata(about).encode(),
        "%s/WHEEL" % info: _headers([
            ("Wheel-Version", "1.0"), ("Generator", "rankzero"), ("Root-Is-Purelib", "false"), ("Tag", tag),
        ]).encode(),
        "%s/entry_points.txt" % info: (_entry_points(about.scripts) + about.plugins).encode(),
    }
    # By the wheel's rules the metadata come last, for those who read a wheel from its end.
    paths = sorted(whole, key=lambda path: (path.startswith(info), path))
    record = "%s/RECORD" % info
    lines = ["%s,%s,%d" % (path, _digest(whole[path]), len(whole[path])) for path in paths]
    whole[record] = "\n".join([*lines, "%s,," % record, ""]).encode()
    name = "%s-%s-%s.whl" % (about.name, about.version, tag)
    with zipfile.ZipFile(os.path.join(folder, name), "w") as archive:
        for path in [*paths, record]:
            entry = zipfile.ZipInfo(path, DATE)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, whole[path], zipfile.ZIP_DEFLATED, 9)
    return name


def _metadata(about: Distribution) -> str:
    headers = [("Metadata-Version", "2.4"), ("Name", about.name), ("Version", about.version), *about.headers]
    files = [("License-File", path) for path in sorted(about.licenses)]
    text = [("Description-Content-Type", "text/markdown")]
    return _headers([*headers, *files, *text]) + "\n" + about.description


def _headers(pairs: list[tuple[str, str]]) -> str:
    return "".join("%s: %s\n" % pair for pair in pairs)


def _entry_points(scripts: dict[str, str]) -> str:
    return "".join(["[console_scripts]\n", *("%s = %s\n" % pair for pair in sorted(scripts.items()))])


def _digest(data: bytes) -> str:
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
