"""The live dashboard in a notebook cell: a frame, and one `rankzero ui --notebook` per runs directory."""

import os
import subprocess
import tempfile
from html import escape
from typing import NamedTuple, Union
from urllib.parse import quote, urlsplit

from .frames import command_of, judge
from .process import start_command

Path = Union[str, "os.PathLike[str]"]


class Server(NamedTuple):
    process: "subprocess.Popen[bytes]"
    """It exits when its stdin closes, and so with this process."""
    link: str


_servers: dict[tuple[str, ...], Server] = {}


class LiveFrame:
    """The live dashboard, from `show()`. A notebook displays it as a frame.

    Attributes:
        url: The address of the frame. It has a read-only token that is valid until this process exits.
    """

    def __init__(self, url: str, height: int) -> None:
        self.url: str = url
        self._height = height

    def __repr__(self) -> str:
        return "<rankzero dashboard at %s>" % self.url

    def _repr_html_(self) -> str:
        style = "width:100%%;height:%dpx;border:0" % self._height
        return '<iframe style="%s" title="rankzero dashboard" src="%s"></iframe>' % (style, escape(self.url))


def live_frame(run_dir: str | None, dir: Path | None, height: int, proxy: str | None) -> LiveFrame:
    """Implements `rankzero.show`. Without `run_dir`, it shows the workspace of `dir`."""
    view = ""
    if run_dir is not None:
        dir, name = os.path.split(run_dir)
        view = "#/run/" + quote(name, safe="")
    link = _server_of(dir).link
    if proxy is None:
        proxy = os.environ.get("JUPYTERHUB_SERVICE_PREFIX")
    if proxy is not None:
        parts = urlsplit(link)
        link = "%s/proxy/%d/?%s" % (proxy.rstrip("/"), parts.port or 0, parts.query)
    return LiveFrame(link + view, int(height))


def _absolute(dir: Path) -> str:
    return str(dir) if "://" in str(dir) else os.path.abspath(dir)


def _server_of(dir: Path | None) -> Server:
    # Without `dir`, the command chooses the directory, based on these.
    key = (os.getcwd(), os.environ.get("RANKZERO_DIR", "")) if dir is None else (_absolute(dir),)
    if key not in _servers or _servers[key].process.poll() is not None:
        _servers[key] = _start(dir)
    return _servers[key]


def _start(dir: Path | None) -> Server:
    argv = [*command_of("show the dashboard"), "ui", "--notebook", "--port", "0"]
    if dir is not None:
        argv += ["--dir", _absolute(dir)]
    with tempfile.TemporaryFile() as errors:
        process = start_command(argv, errors.fileno())
        assert process.stdout is not None
        link = process.stdout.readline().decode().strip()
        if not link:
            status = process.wait()
            errors.seek(0)
            judge(argv, status, False, errors.read().decode("utf-8", "replace"))
    return Server(process, link)
