"""Finds the command `rankzero`, which delivers what this client logs, and reads runs.

In: the environment, and where this client lies. Out: how to call the command, as argv.
"""
import json
import os
from collections.abc import Mapping
from importlib.util import find_spec, module_from_spec, spec_from_file_location

from ..errors import RankzeroError
from .version import __version__

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
INSTALLED = "rankzero_command"
"""The folder that pip installs beside this package, with the command in it."""


def cli_of(env: Mapping[str, str]) -> list[str] | None:
    """How to call our command line, as argv; None when there is none.

    RANKZERO_CLI (a JSON array, or one path), else the command that pip installed with this client, else the
    npm package that this directory lies in, else what pip installed elsewhere for this Python, else
    `rankzero` on PATH, else what `npx --no-install rankzero` would find: node_modules of the working
    directory or one above it.

    Raises RankzeroError: USAGE when RANKZERO_CLI or RANKZERO_NODE cannot be used, NOT_FOUND when only Node is
    missing.
    """
    given = env.get("RANKZERO_CLI", "").strip()
    if given:
        return _argv_of(given) if given.startswith("[") else _call_of(_existing(given), env)
    return (
        _installed_in(os.path.join(os.path.dirname(HERE), INSTALLED), env) or _of_npm_package(env)
        or _installed_elsewhere(env) or _on_path(env) or _in_node_modules()
    )


def other_version(cli: list[str] | None) -> str | None:
    """What to say when the command is of another version that may not understand this client; else None.

    Versions that differ in their last number understand each other.
    """
    package = os.path.join(os.path.dirname(cli[-1]), "..", "..", "package.json") if cli else ""
    try:
        with open(package, encoding="utf-8") as file:
            version = str(json.load(file)["version"])
    except (OSError, ValueError, KeyError, TypeError):
        return None  # A script that leads to it: it says itself what it does not know.
    if version.split(".")[:2] == __version__.split(".")[:2]:
        return None
    return (
        "version mismatch: the Python client is rankzero %s (%s), but the command is %s (%s). "
        "Records that the command cannot read remain on disk. Install the same version of both."
        % (__version__, HERE, version, os.path.dirname(os.path.normpath(package)))
    )


def _installed_in(folder: str, env: Mapping[str, str]) -> list[str] | None:
    """Asks the command itself, which knows its Node. Its folder need not be on sys.path."""
    file = os.path.join(folder, "__init__.py")
    spec = spec_from_file_location(INSTALLED, file) if os.path.exists(file) else None
    if spec is None or spec.loader is None:
        return None
    command = module_from_spec(spec)
    spec.loader.exec_module(command)
    try:
        argv: list[str] = command.argv(env.get("RANKZERO_NODE"), env.get("PATH"))
        return argv
    except command.NodeNotFound as error:
        raise RankzeroError(error.code, str(error), error.remedy) from None


def _of_npm_package(env: Mapping[str, str]) -> list[str] | None:
    """From lib/python/rankzero in a checkout and in an installed npm package alike."""
    own = os.path.join(os.path.realpath(HERE), "..", "..", "..", "dist", "cli", "main.js")
    node = _which("node", env)
    return [node, os.path.normpath(own)] if os.path.exists(own) and node is not None else None


def _installed_elsewhere(env: Mapping[str, str]) -> list[str] | None:
    """The client is that of a checkout then: on PYTHONPATH, or by `pip install -e`."""
    spec = find_spec(INSTALLED)
    return _installed_in(os.path.dirname(spec.origin), env) if spec is not None and spec.origin else None


def _on_path(env: Mapping[str, str]) -> list[str] | None:
    found = _which("rankzero", env)
    return None if found is None else [found]


def _in_node_modules() -> list[str] | None:
    above = os.getcwd()
    while True:
        file = os.path.join(above, "node_modules", ".bin", "rankzero")
        if os.access(file, os.X_OK):
            return [file]
        if os.path.dirname(above) == above:
            return None
        above = os.path.dirname(above)


def _which(name: str, env: Mapping[str, str]) -> str | None:
    for directory in env.get("PATH", "").split(os.pathsep):
        file = os.path.join(directory, name)
        if directory and os.path.isfile(file) and os.access(file, os.X_OK):
            return file
    return None


def _call_of(path: str, env: Mapping[str, str]) -> list[str]:
    if path.endswith((".js", ".cjs", ".mjs")):
        return [_which("node", env) or "node", os.path.abspath(path)]
    return [os.path.abspath(path) if "/" in path else path]


def _existing(path: str) -> str:
    if "/" not in path or os.path.exists(path):
        return path
    raise RankzeroError(
        "USAGE", "RANKZERO_CLI is '%s': no such file" % path,
        "Set RANKZERO_CLI to the path of the rankzero command, or unset it.",
    )


def _argv_of(text: str) -> list[str]:
    try:
        argv = json.loads(text)
        if isinstance(argv, list) and argv and all(isinstance(part, str) for part in argv):
            return argv
    except ValueError:
        pass  # Told below, together with arrays of something else.
    raise RankzeroError(
        "USAGE", "RANKZERO_CLI is '%s': not a JSON array of strings" % text[:200],
        'Set RANKZERO_CLI to the path of the rankzero command, or to an array such as ["node","/x/main.js"].',
    )
