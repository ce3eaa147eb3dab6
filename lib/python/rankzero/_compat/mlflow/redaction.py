"""Removes secrets from the texts that the MLflow plug-in stores outside a run, where no agent sees them."""

import json
import os
import re
import subprocess
from collections.abc import Mapping

from ..._base.find_command import cli_of
from ..._base.settings import is_switched_off
from ...errors import RankzeroError
from ..shims import say_once

HIDDEN = "***"
TIMEOUT_S = 60
IDENTIFIERS = ("mlflow.parentRunId", "mlflow.rootRunId", "mlflow.source.git.commit")
SHORT_WORDS = re.compile(r"(?:\w{0,11}[./ -])*\w{0,11}", re.ASCII)
"""Every credential that has no name has a longer part, or another character."""

_known: dict[tuple[str, str], str] = {}


def redacted(texts: Mapping[str, str]) -> dict[str, str]:
    """The rules are those of the command, which is started once for all texts that may hold a secret."""
    new = {key: text for key, text in texts.items() if (key, text) not in _known and not _is_plain(key, text)}
    if new and not is_switched_off():
        _known.update({(key, new[key]): text for key, text in _ask(new).items()})
    return {key: _known.get((key, text), text) for key, text in texts.items()}


def _is_plain(key: str, text: str) -> bool:
    return key in IDENTIFIERS or (key.startswith("mlflow.") and SHORT_WORDS.fullmatch(text) is not None)


def _ask(texts: dict[str, str]) -> dict[str, str]:
    try:
        command = [*(cli_of(os.environ) or ["rankzero"]), "redact"]
        done = subprocess.run(
            command,
            input=json.dumps(texts).encode(),
            capture_output=True,
            check=True,
            timeout=TIMEOUT_S,
            start_new_session=True,
        )
        return dict(json.loads(done.stdout))
    except (OSError, ValueError, RankzeroError, subprocess.SubprocessError) as error:
        why = "they cannot be checked for secrets (%s), so other processes read %s" % (error, HIDDEN)
        say_once("mlflow", "tags and names", why)
        return dict.fromkeys(texts, HIDDEN)
