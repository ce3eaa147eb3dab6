"""`python -m rankzero`: the command, also where its folder is not on PATH."""
import os
import sys

from ._base.find_command import cli_of
from .errors import RankzeroError


def _find() -> list[str]:
    """Raises RankzeroError."""
    cli = cli_of(os.environ)
    if cli is not None:
        return cli
    raise RankzeroError(
        "NOT_FOUND", "the rankzero command was not found", "Install it, or set RANKZERO_CLI to its path."
    )


def main() -> None:
    """Becomes the command: signals and the exit status are those of one process."""
    try:
        cli = _find()
        os.execvp(cli[0], cli + sys.argv[1:])
    except RankzeroError as error:
        form = "rankzero: %s [%s]\nrankzero: to do: %s\n"
        sys.stderr.write(form % (error.message, error.code, error.remedy))
        sys.exit(2 if error.code == "USAGE" else 127)
    except OSError as error:
        sys.stderr.write("rankzero: %s cannot be started: %s\n" % (cli[0], error.strerror))
        sys.exit(126)


if __name__ == "__main__":
    main()
