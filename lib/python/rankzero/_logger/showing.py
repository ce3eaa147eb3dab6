"""More than numbers: pictures, figures, sounds and tables of a run, as files that any tool opens.

In: what libraries of Python have for them. Out: assets, equal ones of several ranks once. Invariants: none of
these libraries is imported here, and no call raises: what cannot be shown is told once, on stderr.
"""
from typing import Any, Callable, Optional, Sequence


class Showing:
    """The calls of a run that make files of what they get. `step`: default is the current one."""

    def asset(
        self, source: Any, name: Optional[str] = None, type: str = "asset", step: Optional[int] = None,
        metadata: Any = None,
    ) -> None:
        raise NotImplementedError

    def image(self, name: str, data: Any, step: Optional[int] = None, caption: Optional[str] = None) -> None:
        """Logs an image.

        Args:
            name: The name of the asset; the file extension is added.
            data: A path, a Pillow image, a figure, or an array or tensor of shape (H, W), (C, H, W) or
                (H, W, C) with 1, 3 or 4 channels. A batch becomes a grid. The value range is inferred.
            step: The step; by default the current one.
            caption: Text that is shown with the image.
        """
        from .._media import media

        about = None if caption is None else {"caption": caption}
        self._show(name, ".png", "image", lambda: media.image_of(data), step, about)

    def figure(self, name: str, figure: Any, step: Optional[int] = None) -> None:
        """Of matplotlib, as a picture; of plotly, as a page that one can move. Also SVG or HTML as text."""
        from .._media import media

        if media.is_page(figure):
            self._show(name, ".html", "html", lambda: media.page_of(figure), step)
        else:
            self.image(name, figure, step)

    def audio(self, name: str, data: Any, rate: int = 44_100, step: Optional[int] = None) -> None:
        """A path, or samples: of 16 bits, or from -1 to 1. `rate`: samples a second."""
        from .._media import media

        self._show(name, ".wav", "audio", lambda: media.audio_of(data, rate), step)

    def table(
        self, name: str, data: Any, columns: Optional[Sequence[Any]] = None, step: Optional[int] = None
    ) -> None:
        """Logs a table as CSV.

        Args:
            name: The name of the asset; `.csv` is added.
            data: A data frame or Series (with its index), rows, a dict per row, a dict of columns, or the
                path of a CSV or TSV file.
            columns: The names of the columns of rows, or the keys to take from dicts.
            step: The step; by default the current one.
        """
        from .._media import media

        self._show(name, ".csv", "table", lambda: media.table_of(data, columns), step)

    def _show(
        self, name: str, suffix: str, kind: str, make: Callable[[], Any], step: Optional[int],
        about: Any = None,
    ) -> None:
        from .._compat.shims import say_once
        from .._media.media import named

        try:
            source = make()
            full = named(str(name), source, kind, suffix)
            self.asset(source, name=full, type=kind, step=step, metadata=about)
        except Exception as error:
            say_once("rankzero", str(name), "%s: %s" % (type(error).__name__, error))
