"""Runs the `program` or `command` of a sweep for one trial."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping
from typing import Any

from .names import Error

DEFAULT = ("${env}", "${interpreter}", "${program}", "${args}")


def command_of(config: Mapping[str, Any], values: Mapping[str, Any], json_file: str) -> list[str]:
    """Expands W&B's macros. Each value stays one argument, and no shell reads it."""
    pairs = ["%s=%s" % pair for pair in values.items()]
    macros = {
        "env": ["/usr/bin/env"],
        "interpreter": ["python" if shutil.which("python") else sys.executable],
        **({"program": [str(config["program"])]} if config.get("program") else {}),
        "args": ["--" + pair for pair in pairs],
        "args_no_hyphens": pairs,
        "args_append_hydra": ["+" + pair for pair in pairs],
        "args_override_hydra": ["++" + pair for pair in pairs],
        "args_no_equals": [word for name, value in values.items() for word in ("--" + name, str(value))],
        "args_no_boolean_flags": [
            "--" + (name if value is True else pair)
            for (name, value), pair in zip(values.items(), pairs)
            if value is not False
        ],
        "args_json": [json.dumps(values)],
        "args_json_file": [json_file],
    }
    words: list[str] = []
    for given in config.get("command") or DEFAULT:
        word = re.sub(r"\$\{envvar:(\w*)\}", lambda found: os.environ.get(found[1], found[1]), str(given))
        macro = re.fullmatch(r"\$\{(\w+)\}", word)
        if macro is not None and macro[1] not in macros:
            raise Error("The sweep's command has %s, which is not defined, so no trial can start." % word)
        words += [word] if macro is None else macros[macro[1]]
    return words


def run(config: Mapping[str, Any], values: Mapping[str, Any], env: Mapping[str, str]) -> int:
    """Returns the exit status. A signal ends the agent, once the trial has exited."""
    with tempfile.NamedTemporaryFile("w", suffix=".json", encoding="utf-8") as file:
        json.dump(values, file)
        file.flush()
        command = command_of(config, values, file.name)
        try:
            trial = subprocess.Popen(command, env={**os.environ, **env})
        except OSError as error:
            raise Error("Cannot start %s, so the agent stops: %s." % (command[0], error.strerror)) from None
        if threading.current_thread() is not threading.main_thread():
            return trial.wait()

        def stop(*_: Any) -> None:
            trial.terminate()
            raise SystemExit(128 + signal.SIGTERM)

        before = signal.signal(signal.SIGTERM, stop)
        try:
            return trial.wait()
        finally:
            signal.signal(signal.SIGTERM, before or signal.SIG_DFL)
            trial.wait()
