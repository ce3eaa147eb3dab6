"""The events of `rankzero export --follow`, as a generator."""

import json
import subprocess
from collections.abc import Generator
from threading import Thread
from typing import Any

from .._base.texts import encodable
from .frames import command_of, judge
from .process import start_command

FLOATS = ("value", "mean", "min", "max", "std", "sum", "median", "p95", "last")


def events_of(arguments: list[str], run_list: int | None = None) -> Generator[dict[str, Any], None, None]:
    argv = [*command_of("follow a run"), "export", "--follow", "--until-eof", *map(encodable, arguments)]
    printed: list[bytes] = []
    with start_command(argv, subprocess.PIPE, run_list) as process:
        assert process.stdout is not None
        # A daemon thread, so that an unfinished generator does not keep Python from exiting.
        listener = Thread(target=printed.extend, args=(getattr(process.stderr, "raw", ()),), daemon=True)
        listener.start()
        try:
            yield from (_event_of(line) for line in process.stdout if line.endswith(b"\n"))
        except BaseException:
            process.kill()
            raise
        listener.join()
    judge(argv, process.returncode, True, b"".join(printed).decode("utf-8", "replace"))


def _event_of(line: bytes) -> dict[str, Any]:
    event: dict[str, Any] = json.loads(line, parse_int=lambda text: -0.0 if text == "-0" else int(text))
    row = event.get("row", {})
    # JSON has NaN and the infinities as text.
    row.update({name: float(row[name]) for name in FLOATS if row.get(name) is not None})
    return event
