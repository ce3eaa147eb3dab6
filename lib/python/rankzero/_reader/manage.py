"""Runs the `rankzero` commands that change or delete a run."""

import errno
import subprocess
from collections.abc import Sequence

from .._base.texts import encodable
from ..errors import RankzeroError
from .frames import command_of, judge


def change(command: Sequence[str], run_dir: str, *values: str) -> None:
    """Raises RankzeroError if the command refuses the change or cannot be started."""
    for value in values:
        if not isinstance(value, str) or "\0" in value:
            raise RankzeroError(
                "USAGE", "cannot %s the run with %r" % (command[0], value), "Pass a string without NUL."
            )
    argv = [*command_of("change runs"), *command, "--json", "--", *map(encodable, [run_dir, *values])]
    try:
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except OSError as error:
        if error.errno == errno.E2BIG:
            raise RankzeroError(
                "USAGE", "the text is too long, so nothing was changed", "Shorten it."
            ) from None
        raise RankzeroError(
            "NOT_EXECUTABLE",
            "%s cannot be started: %s" % (argv[0], error.strerror),
            "Set RANKZERO_CLI to the path of the rankzero command.",
        ) from None
    judge(argv, done.returncode, True, done.stderr.decode("utf-8", "replace"))
