"""The charts of a run within a cell of a notebook: the page that `rankzero ui --save` writes.

In: a run directory. Out: markup. Invariants: a cell is shown whatever goes wrong; what is in the page can
reach neither the notebook nor the network.
"""
import os
import subprocess
from html import escape

from .._base.find_command import cli_of
from ..errors import RankzeroError

CHARTS_S = 60.0
"""Long runs take some seconds; who shows a cell does not wait for longer than this."""
HEIGHT_PX = 640


def charts_html(run_dir: str) -> str:
    """Empty when the command is missing or cannot read the run: the facts above say enough then."""
    try:
        cli = cli_of(os.environ)
        if cli is None:
            return ""
        page = subprocess.run(
            # A notebook stores the output of its cells, so this embeds less media than a report does.
            [*cli, "ui", "--save", "-", "--media-limit", "2", "--", run_dir],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, timeout=CHARTS_S, check=True,
        ).stdout.decode("utf-8")
    except (OSError, ValueError, subprocess.SubprocessError, RankzeroError):
        return ""
    return (
        '<iframe sandbox="allow-scripts" style="width:100%%;height:%dpx;border:0" title="charts" srcdoc="%s">'
        "</iframe>" % (HEIGHT_PX, escape(page))
    )
