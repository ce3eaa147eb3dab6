"""The copy of the script for Comet's Code tab.

Only the script knows which of its strings it passes as an API key, so those are masked here. The agent masks
other credentials before it stores the record (`sourceWithoutSecrets` in lib/record/secrets.ts).
"""

import ast
import os
import sys
import tokenize
import warnings
from collections.abc import Iterable, Iterator
from typing import Any

from ..._logger.provenance import source_of
from ..._logger.recorder import PAYLOAD_BYTES_MAX
from ..shims import say_once
from .records import Records

HIDDEN = "***"
DISTINCT_KEY_CHARS = 8
"""A shorter key, such as `x`, is masked only where it is a whole string."""
FRAGMENT_CHARS_MIN = 4
TAKE_A_KEY_FIRST = ("API", "APIExperiment", "CometLogger", "ExistingExperiment", "Experiment")


def send(records: Records, keys: Iterable[Any]) -> None:
    """Writes the main script, and the file that has created the experiment."""
    known = {key for key in keys if isinstance(key, str) and key}
    for path in _paths():
        try:
            if os.path.getsize(path) > PAYLOAD_BYTES_MAX:
                raise ValueError("it has over 1 MB")
            with tokenize.open(path) as file:
                source = without_keys(file.read(), known)
            if source is None:
                raise ValueError("its API key is built from parts, which cannot be masked")
            if not records.write_own("cometCode", {"name": path, "source": source}):
                raise ValueError("it has over 1 MB")
        except (OSError, SyntaxError, ValueError, RecursionError) as error:
            say_once(
                "comet", path, "the Code tab lacks it (%s). Pass log_code=False to turn this off" % error
            )


def _paths() -> list[str]:
    frame: Any = sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith("rankzero."):
        frame = frame.f_back
    names = ("__main__", frame.f_globals.get("__name__"))
    paths = (source_of(name, sys.modules.get(name or "")) for name in names)
    return list(dict.fromkeys(path for path in paths if path and not path.endswith(".pyc")))


def without_keys(source: str, known: set[str]) -> str | None:
    """None if the strings that remain still spell much of a key."""
    keys = sorted(known | set(_literal_keys(_parse(source))), key=len, reverse=True)
    for key in keys:
        for quote in "\"'" if len(key) < DISTINCT_KEY_CHARS else [""]:
            source = source.replace(quote + key + quote, quote + HIDDEN + quote)
    strings = {text for text in _strings(_parse(source)) if len(text) >= FRAGMENT_CHARS_MIN}
    is_exposed = any(_is_spelled(key, strings) for key in keys if len(key) >= DISTINCT_KEY_CHARS)
    return None if is_exposed else source


def _parse(source: str) -> ast.AST:
    # The script's invalid escapes have been reported once, when Python compiled it.
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return ast.parse(source)


def _strings(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def _literal_keys(tree: ast.AST) -> Iterator[str]:
    """The keys of calls that have not run yet. They may be in a variable, or be a sum of strings."""
    arguments: list[ast.expr] = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Call):
            name = getattr(node.func, "attr", None) or getattr(node.func, "id", None)
            is_start = name == "start" and "comet" in getattr(getattr(node.func, "value", None), "id", "")
            arguments += node.args[:1] if name in TAKE_A_KEY_FIRST or is_start else []
            arguments += [one.value for one in node.keywords if one.arg == "api_key"]
    variables = {one.id for one in arguments if isinstance(one, ast.Name)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Assign) and any(getattr(one, "id", "") in variables for one in node.targets):
            arguments.append(node.value)
    return filter(None, map(_text_of, arguments))


def _text_of(node: ast.expr) -> str:
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add):
        return _text_of(node.left) + _text_of(node.right)
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""


def _is_spelled(key: str, strings: set[str]) -> bool:
    covered: set[int] = set()
    for text in strings:
        if key in text:
            return True
        if text in key:
            covered.update(range(key.index(text), key.index(text) + len(text)))
    return 2 * len(covered) >= len(key)
