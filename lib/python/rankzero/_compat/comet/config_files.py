"""Reads `.env` and `.comet.config` as the backend does (lib/config/ini.ts and layers.ts)."""

import os
import re
import shutil
from collections.abc import Iterator
from functools import cache
from typing import Any, NamedTuple

from ..._base.texts import decode_file
from ..shims import say_once

FILE = ".comet.config"
SECTION = r"((?:\[\s*)+)([^\]]+?)[\s\]]*\]\s*([#;].*)?"
OPTION = r"""("[^"]*"|'[^']*'|[^#;"'=:\s][^=:]*?)\s*[=:]\s*(.*)"""
QUOTED = r"""(["'])(.*?)\1\s*(#.*)?"""
CREDENTIAL = r"API_KEY|TOKEN|SECRET|PASSWORD|HEADER|=.*//[^/]*@"
"""Matches `NAME=value`."""


class Entry(NamedTuple):
    value: str
    path: str


@cache
def entries() -> dict[str, Entry]:
    """By the name of the equivalent variable. The job's directory comes before that of this process."""
    folders = (os.environ.get("RANKZERO_WORKDIR", ""), "")
    named = os.path.expanduser(os.environ.get("COMET_CONFIG", "").strip())
    paths = [
        *(os.path.join(folder, ".env") for folder in folders),
        os.path.join(named, FILE) if os.path.isdir(named) else named,
        *(os.path.join(folder, FILE) for folder in (*folders, os.path.expanduser("~"))),
    ]
    found: dict[str, Entry] = {}
    for path in map(os.path.abspath, filter(os.path.isfile, reversed(paths))):
        found.update((name, Entry(value, path)) for name, value in _read(path).items() if value)
    return found


def write(path: str, values: dict[str, Any], force: bool) -> None:
    """Saves the `COMET_*` values. Raises FileExistsError unless `force`, which keeps a backup."""
    lines = ["[comet]"]
    for name, value in sorted(values.items()):
        text = ",".join(map(str, value)) if isinstance(value, (list, tuple)) else str(value)
        is_setting = name.startswith("COMET_") and name != "COMET_CONFIG" and value is not None
        if is_setting and not re.search(CREDENTIAL, "%s=%s" % (name, text)):
            lines.append("%s = %s" % (name[len("COMET_") :].lower(), '"%s"' % text if "#" in text else text))
    if force and os.path.isfile(path):
        shutil.copy(path, path + ".bak")
    with open(path, "w" if force else "x", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")


def _read(path: str) -> dict[str, str]:
    is_env, data = os.path.basename(path) == ".env", b""
    try:
        with open(path, "rb") as file:
            data = file.read()
        lines = [line.strip() for line in re.split(r"[\r\n]", decode_file(data))]
    except (OSError, ValueError) as error:
        if not is_env or b"COMET_" in data:
            # The text of the error may quote an API key.
            why = "it is ignored, because it is not a readable UTF-8 file (%s)" % type(error).__name__
            say_once("comet", path, why)
        return {}
    return dict(_variables(lines) if is_env else _options(lines))


def _variables(lines: list[str]) -> Iterator[tuple[str, str]]:
    for line in lines:
        match = re.fullmatch(r"(?:export\s+)?(COMET_\w+)\s*=\s*(.*)", line)
        if match:
            yield match[1], match[2].strip("'\"")


def _options(lines: list[str]) -> Iterator[tuple[str, str]]:
    sections: list[str] = []
    for line in lines:
        section, option = re.fullmatch(SECTION, line), re.fullmatch(OPTION, line)
        if section:
            sections = [*sections[: section[1].count("[") - 1], section[2]]
        elif option:
            name = "_".join(part.strip("'\"").strip() for part in (*sections, option[1]))
            quoted = re.fullmatch(QUOTED, option[2])
            yield name.upper().replace(".", "_"), quoted[2] if quoted else option[2].split("#")[0].rstrip()
