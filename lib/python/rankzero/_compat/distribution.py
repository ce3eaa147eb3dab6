"""Package metadata for the stand-ins. Frameworks check it before they import a tracker."""

from importlib.metadata import Distribution, MetadataPathFinder
from pathlib import Path
from typing import Any

from .comet.methods import SDK
from .wandb.names import VERSION


class StandIn(Distribution):
    def __init__(self, name: str, version: str) -> None:
        self._text = "Metadata-Version: 2.1\nName: %s\nVersion: %s\n" % (name, version)

    def read_text(self, filename: str) -> str | None:
        return self._text if filename == "METADATA" else None

    def locate_file(self, path: Any) -> Any:
        return Path(__file__).parents[2] / path


def find(tracker: str, context: Any) -> list[Distribution]:
    """A script gets the real wandb if it is on the path of `context`, but never the real comet_ml."""
    if tracker == "comet":
        return [StandIn("comet_ml", SDK)]
    is_installed = any(True for _ in MetadataPathFinder().find_distributions(context))
    return [] if is_installed else [StandIn("wandb", VERSION)]
