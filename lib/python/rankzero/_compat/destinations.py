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


def add_choices(run: Any, tracker: str, choices: Mapping[str, Any]) -> None:
    """The choices are part of a run's first record. A run that was already active gets only the opt-outs."""
    lifecycle = vars(run).get("_lifecycle")
    opened = {} if lifecycle is None else lifecycle.facts.open
    recorded = opened.get("choices", {})
    new = {name: value for name, value in choices.items() if opened and recorded.get(name) != value}
    opt_outs = {name: value for name, value in new.items() if name.endswith("Off")}
    if opt_outs:
        run._attachments.facts("opt-outs", tracker, lambda: {"choices": opt_outs})
    if new and opened["source"] != "child" and run.rank == 0 and tracker != "mlflow":
        where = "entity" if tracker == "wandb" else "workspace"
        what = (
            "its opt-outs hold only from now on" if new == opt_outs else "the script's %s is ignored" % where
        )
        why = "the run was already active, so %s. Start this tracker first" % what
        say_once(tracker, "destination", why)
