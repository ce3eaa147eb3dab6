"""The mark of this process's logger, where its children find it (rank.Owner).

It is in the environment; and in what multiprocessing hands to each child, since those of a forkserver that
was started before init() have the environment of that time (forkserver is Linux's default from Python 3.14).
"""
import os
import sys
from typing import Any, Dict, Mapping, Optional

VARIABLE = "RANKZERO_OWNER"
CONFIG = "rankzero_owner"


def leave_mark(text: Optional[str]) -> Optional[str]:
    """Sets it, or removes it with None; returns the one that was there."""
    before = os.environ.pop(VARIABLE, None)
    if text is not None:
        os.environ[VARIABLE] = text
    config = _handed_on()
    if config is not None:
        config.pop(CONFIG, None)
        if text is not None:
            config[CONFIG] = text
    return before


def with_mark(env: Mapping[str, str]) -> Dict[str, str]:
    found = dict(env)
    text = (_handed_on() or {}).get(CONFIG)
    if VARIABLE not in found and isinstance(text, str):
        found[VARIABLE] = text
    return found


def _handed_on() -> Optional[Dict[str, Any]]:
    """What each new process object gets a copy of, and its process with it; None without multiprocessing."""
    module = sys.modules.get("multiprocessing.process")
    try:
        config = module.current_process()._config if module is not None else None
        return config if isinstance(config, dict) else None
    except AttributeError:
        return None
