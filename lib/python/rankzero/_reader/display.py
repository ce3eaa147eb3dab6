"""How runs show themselves: one line in a debugger or a log, a small table in a notebook."""
from collections.abc import Iterable, Mapping, Sequence
from html import escape
from typing import Any

METRICS_SHOWN = 10


def number_text(value: Any) -> str:
    """Six significant digits are enough for people."""
    return "%.6g" % value if isinstance(value, float) else "–" if value is None else str(value)


def last_values(values: Iterable[tuple[str, Any]]) -> Sequence[tuple[str, str]]:
    """As rows of a table: the first few metrics, and how many there are besides."""
    rows = [(name, number_text(value)) for name, value in values]
    more = len(rows) - METRICS_SHOWN
    return [*rows[:METRICS_SHOWN], ("…", "%d more" % more)] if more > 0 else rows


def facts_html(facts: Iterable[tuple[str, Any]]) -> str:
    """A table of two columns. All texts are those of users: none of it is markup."""
    rows = ("<tr><th style='text-align:left'>%s</th><td style='text-align:left'>%s</td></tr>"
            % (escape(name), escape(str(value))) for name, value in facts)
    return "<table>%s</table>" % "".join(rows)


def rows_html(columns: Sequence[str], rows: Iterable[Mapping[str, Any]]) -> str:
    """A table with a row per item."""
    head = "".join("<th style='text-align:left'>%s</th>" % escape(name) for name in columns)
    cells = ("".join("<td style='text-align:left'>%s</td>" % escape(number_text(row.get(name)))
                     for name in columns) for row in rows)
    return "<table><tr>%s</tr>%s</table>" % (head, "".join("<tr>%s</tr>" % row for row in cells))
