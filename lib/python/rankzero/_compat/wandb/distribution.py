"""Package metadata for the stand-in. Lightning and accelerate check it before they import wandb."""

from importlib.metadata import Distribution, MetadataPathFinder
from pathlib import Path
from typing import Any, List, Optional

from .names import VERSION


class StandIn(Distribution):
    def read_text(self, filename: str) -> Optional[str]:
        text = "Metadata-Version: 2.1\nName: wandb\nVersion: %s\n" % VERSION
        return text if filename == "METADATA" else None

    def locate_file(self, path: Any) -> Any:
        return Path(__file__).parents[3] / path


def find(context: Any) -> List[Distribution]:
    """The stand-in's distribution, unless the real package is on the path of `context`."""
    return [] if any(True for _ in MetadataPathFinder().find_distributions(context)) else [StandIn()]
