"""Where a tracker has a run, and what became of the script's choice. See lib/record/destination.ts."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import unquote

from .._logger.status_file import read_status
from .shims import say_once


def owner_of(run: Any, backend: str, chosen: str | None) -> str | None:
    """The workspace or entity of `run`: empty for the default of the API key, and None if it is unknown.

    Args:
        run: The rankzero run, or None.
        backend: `comet` or `wandb`.
        chosen: What the script has named. A resumed run stays where its first job has put it.
    """
    # Without a known ID, `run.dir` would wait for the aggregator.
    if run is None or (chosen and not run.resumed) or run._known_id() is None:
        return chosen
    with suppress(Exception):
        for row in read_status(run.dir)["backends"]:
            if row["name"] == backend:
                # Only the server knows the default entity.
                page = re.fullmatch(r"https?://.*/([^/]+)/[^/]+/runs/[^/]+", row.get("link", ""))
                return unquote(page[1]) if page else str(row.get("owner", ""))
    return chosen


def warn_if_ignored(run: Any, tracker: str, choices: Mapping[str, Any]) -> None:
    """The choices are part of a run's first record, so a run that was already active lacks them."""
    lifecycle = vars(run).get("_lifecycle")
    opened = {} if lifecycle is None else lifecycle.facts.open
    if not opened or opened["source"] == "child" or run.rank != 0:
        return
    recorded = opened.get("choices", {})
    if any(recorded.get(name) != value for name, value in choices.items()):
        what = "entity and opt-outs are" if tracker == "wandb" else "workspace and log_* switches are"
        why = "the run was already active, so the script's %s ignored. Start this tracker first" % what
        say_once(tracker, "destination", why)
