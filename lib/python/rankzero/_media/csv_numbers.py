"""Gives a CSV file that a spreadsheet or a person has written the cells of a clean one.

A port of lib/record/csv-numbers.ts, which explains the rules.
"""

import re

NUMBER = re.compile(r"[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?|nan|", re.I | re.A)
WITH_COMMA = re.compile(r"[-+]?(\d+|[1-9]\d{0,2}(\.\d{3})+),\d+(e[-+]?\d+)?", re.I | re.A)
GROUPED = re.compile(r"[-+]?[1-9]\d{0,2}(\.\d{3})+", re.A)
QUOTED = '"[^"]*(?:""[^"]*)*"'


class Text(str):
    """A cell that looks like a number, and is written in quotes so that it stays text."""


def without_spacing(text: str, delimiter: str) -> str:
    first = re.match(r"\s*(?:%s|[^\r\n])*" % QUOTED, text)
    later = re.sub(QUOTED, '""', first[0] if first else "").split(delimiter)[1:]
    if not later or not all(cell.startswith(" ") for cell in later):
        return text
    spacing = r"(?<![^%s\r\n])(%s)|(?<=%s) +(%s)?" % (delimiter, QUOTED, delimiter, QUOTED)
    return re.sub(spacing, r"\1\2", text)


def without_blank_lines(rows: list[list[str]]) -> list[list[str]]:
    is_wide = any(len(row) > 1 for row in rows)
    return [row for row in rows if len(row) > 1 or row[0].strip()] if is_wide else rows


def clean_numbers(rows: list[list[str]], delimiter: str) -> None:
    """Rewrites the columns of numbers in place. The cells of an ambiguous one become `Text`."""

    def is_local(cell: str) -> bool:
        return delimiter == ";" and bool(WITH_COMMA.fullmatch(cell) or GROUPED.fullmatch(cell))

    def is_number(cell: str) -> bool:
        return bool(NUMBER.fullmatch(cell)) or is_local(cell)

    def has_point(cells: list[str]) -> bool:
        return any("." in cell and not is_local(cell) for cell in cells)

    columns = {}
    for at in range(max(map(len, rows), default=0)):
        cells = [row[at].strip() if at < len(row) else "" for row in rows]
        if all(map(is_number, cells[1:])):
            columns[at] = cells if is_number(cells[0]) else cells[1:]
    has_comma = any("," in cell for cells in columns.values() for cell in cells)
    uses_points = not has_comma and any(map(has_point, columns.values()))
    for at, cells in columns.items():
        has_groups = any(re.search(r"\..*[.,]", cell) for cell in cells)
        is_pointed = uses_points or has_point(cells)
        has_doubt = not is_pointed and any(is_local(cell) and "," not in cell for cell in cells)
        is_open = is_pointed if has_groups else has_doubt
        for row, cell in zip(rows[len(rows) - len(cells) :], cells):
            if is_open and GROUPED.fullmatch(cell):
                row[at] = Text(row[at])
            elif not is_open and at < len(row):
                row[at] = (cell.replace(".", "") if has_groups else cell).replace(",", ".")
