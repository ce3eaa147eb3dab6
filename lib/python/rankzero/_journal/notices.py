"""Takes the lines about findings that the aggregator has left for stderr (lib/journal/notices.ts)."""

import json
import os


def take_notices(directory: str) -> list[str]:
    """Removes and returns the lines that no other process has taken."""
    try:
        names = sorted(name for name in os.listdir(directory) if name.endswith(".json"))
    except OSError:
        return []
    lines = []
    for name in names:
        path = os.path.join(directory, name)
        try:
            with open(path, "rb") as file:
                line = json.load(file)["line"]
            os.unlink(path)
        except (OSError, ValueError):
            continue  # Another process was faster.
        lines.append(line)
    return lines
