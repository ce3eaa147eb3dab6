"""The command line as hyperparameters. Like comet_ml, it sees what was typed, and not a parser's defaults."""

import ast
import re
import warnings
from collections.abc import Sequence
from typing import Any


def parameters_of(words: Sequence[str]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    option: str | None = None
    for at, word in enumerate(words):
        name, equals, value = word.lstrip("-").partition("=")
        is_option = re.match(r"--?[^\d.-]", word) is not None
        if option is not None and not is_option and not re.match(r"[\w.+]+=[^=]", word):
            found[option], option = _typed(word), None
        elif equals and name:
            found[name], option = _typed(value), None
        elif is_option:
            found[name], option = True, name
        elif word != "--":
            found["run_arg_%d" % at] = word
    return found


def _typed(text: str) -> Any:
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            return ast.literal_eval(text)
    except (ValueError, SyntaxError, TypeError, MemoryError, RecursionError):
        return text
