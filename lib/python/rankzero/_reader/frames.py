"""Asks the command `rankzero columns`, and reads what it answers: a table, or one value of JSON.

In: its arguments. Out: what was asked for, whole. Invariants: an answer that was cut off is an error, never a
short table; an interrupt ends the command.
"""
import json
import os
import re
import sys
import warnings
from collections.abc import Generator, Iterator
from contextlib import suppress
from itertools import chain
from typing import Any, NamedTuple

from .._base.find_command import cli_of
from .._base.texts import encodable
from ..errors import RankzeroError
from .columns import Column, Sent
from .process import ReaderProcess, kept_or_new
from .table import Table

ROW_BYTES = {"f64": 8, "i32": 4, "dict": 4}
FAILURE = re.compile(r"^rankzero: (.*) \[([A-Z_]+)\]$(?:\nrankzero: to do: (.*))?", re.MULTILINE)
NOTICE = re.compile(r"^rankzero: (.*)$", re.MULTILINE)
FRAME_BYTES = 1 << 20
OF_TRAINERS = ("use", "version", "labels", "search")
"""No process is kept after these requests: it would add to the memory of a job."""
USER = 5
"""Frames of the stack from judge() to who has called a method of RunReader."""


class Frame(NamedTuple):
    """See lib/cli/export/frames.ts."""

    header: dict[str, Any]
    columns: list[Sent]


def ask_json(arguments: list[str]) -> Any:
    """Raises RankzeroError as ask_table() does."""
    first, *_ = _ask(arguments)
    return first.header["json"]


def ask_each(arguments: list[str]) -> list[Any]:
    """One value of JSON per frame. Raises RankzeroError as ask_table() does."""
    frames = list(_ask(arguments))  # A comprehension would be one more frame below USER.
    return [frame.header["json"] for frame in frames]


def ask_packed(arguments: list[str]) -> tuple[Any, bytes]:
    """One value of JSON, and the bytes of the frames after it. Raises RankzeroError as ask_table() does."""
    value, parts = None, []
    for header, columns in _ask(arguments):
        value = header.get("json", value)
        parts += [column.data * column.repeats for column in columns]
    return value, b"".join(parts)


def ask_table(*commands: list[str]) -> Table:
    """The answers to one or more lists of arguments, as one table.

    Raises RankzeroError: what the command says is wrong, or what keeps it from answering.
    """
    columns: list[Column] = []
    rows = 0
    for header, parts in chain.from_iterable(map(_ask, commands)):
        columns = columns or _columns_of(header)
        for column, part in zip(columns, parts):
            column.add(part, rows, header["length"])
        rows += header["length"]
    return Table(columns, rows)


def ask_tables(arguments: list[str]) -> Iterator[Table]:
    """One table per frame, which the caller can process while the command computes the next.

    Raises RankzeroError as ask_table() does, possibly after some tables.
    """
    for header, parts in _ask(arguments):
        columns = _columns_of(header)
        for column, part in zip(columns, parts):
            column.add(part, 0, header["length"])
        yield Table(columns, header["length"])


def _columns_of(header: dict[str, Any]) -> list[Column]:
    return [Column(each["name"], each["type"], each.get("bool", False)) for each in header["columns"]]


def _ask(arguments: list[str]) -> Iterator[Frame]:
    """All frames but the last, which only says that it is the last."""
    command, words = [*command_of("read runs"), "columns"], list(map(encodable, arguments))
    process = (ReaderProcess if arguments[1] in OF_TRAINERS else kept_or_new)(command, words)
    end = None
    try:
        with suppress(EOFError):  # It has ended, and says why.
            end = yield from _frames(process)
        ended = None if end and end.get("stays") else process.wait()
    except BaseException:
        process.kill()
        raise
    if ended is None:
        process.keep()
    else:
        judge([*command, *words], ended[0], end is not None, ended[1])


def command_of(what: str) -> list[str]:
    """How to call it, as argv. Raises RankzeroError NOT_FOUND."""
    if sys.platform == "win32":
        raise RankzeroError(
            "NOT_FOUND", "the rankzero command does not run on Windows; it is required to %s" % what,
            "Use WSL, or read the run's Parquet files with pandas.",
        )
    cli = cli_of(os.environ)
    if cli is None:
        raise RankzeroError(
            "NOT_FOUND", "the rankzero command was not found; it is required to %s" % what,
            "Put it on PATH, or set RANKZERO_CLI to its path.",
        )
    return cli


def judge(argv: list[str], status: int, is_whole: bool, said: str) -> None:
    """What it has told beside a whole answer is a warning."""
    if status == 0 and is_whole:
        for notice in NOTICE.findall(said):
            warnings.warn("rankzero: %s" % notice, stacklevel=USER)
        return
    failure = FAILURE.search(said)
    if failure is None:
        raise RankzeroError(
            "PROTOCOL", "%s exited with status %d before all data was read" % (" ".join(argv), status),
            said.strip() or "Try again; if it still fails, run that command in a terminal to see the error.",
        )
    message, code, remedy = failure.groups("")
    if code == "USAGE" and message.startswith(("unknown ", "--what is ")):
        # Nobody but this client has chosen these arguments.
        raise RankzeroError(
            "PROTOCOL", "%s: %s: this command is older than the Python client" % (" ".join(argv), message),
            "Install the same version of rankzero in both places.",
        )
    raise RankzeroError(code, message, remedy[:1].upper() + remedy[1:] + ".")


def _frames(stream: ReaderProcess) -> Generator[Frame, None, Any]:
    """Returns the last header.

    Raises EOFError when the stream ends before, ValueError when it has something else.
    """
    memory = memoryview(bytearray(FRAME_BYTES))
    while True:
        size = int.from_bytes(_read(stream, memory[:4]), "little")
        header = json.loads(bytes(_read(stream, memoryview(bytearray(size)))))
        if "end" in header:
            return header
        rows = header.get("length", 0)
        columns = header.get("columns", [])
        sizes = [_size_of(column, rows) for column in columns]
        whole = sum(_padded(size) + _padded(_nulls_of(column, rows)) for column, size in zip(columns, sizes))
        if whole > len(memory):
            memory = memoryview(bytearray(whole))
        body = _read(stream, memory[:whole])
        yield Frame(header, _sent(body, columns, sizes, rows))


def _sent(body: memoryview, columns: list[dict[str, Any]], sizes: list[int], rows: int) -> list[Sent]:
    at = 0
    found: list[Sent] = []
    for column, size in zip(columns, sizes):
        own = Sent(bytes(body[at:at + size]), repeats=rows if column.get("same") else 1)
        at += _padded(size)
        nulls = bytes(body[at:at + rows]) if _nulls_of(column, rows) else None
        at += _padded(_nulls_of(column, rows))
        numbers = found[column["like"]] if "like" in column else own
        found.append(Sent(numbers.data, column.get("values", ()), nulls, numbers.repeats))
    return found


def _size_of(column: dict[str, Any], rows: int) -> int:
    count = 0 if "like" in column else 1 if column.get("same") else rows
    size: int = column["bytes"] if column["type"] == "utf8" else count * ROW_BYTES[column["type"]]
    return size


def _nulls_of(column: dict[str, Any], rows: int) -> int:
    return rows if column.get("nulls") else 0


def _padded(size: int) -> int:
    return size + -size % 8


def _read(stream: ReaderProcess, into: memoryview) -> memoryview:
    """Fills it."""
    at = 0
    while at < len(into):
        size = stream.readinto(into[at:])
        if not size:
            raise EOFError
        at += size
    return into
