"""The mark of this process's logger, where its children find it (rank.Owner).

It is in the environment, and in what multiprocessing hands to each child. A fork server, the default on
Linux since Python 3.14, gives its children the environment of its own start, whose mark may be outdated.
"""
import os
import sys
from typing import Any, Dict, Mapping, Optional

from .._base.process import read_facts

VARIABLE = "RANKZERO_OWNER"
CONFIG = "rankzero_owner"


def leave_mark(text: Optional[str]) -> Optional[str]:
    """Sets it, or removes it with None; returns the one that was there."""
    before = with_mark(os.environ).get(VARIABLE)
    if text is None:
        os.environ.pop(VARIABLE, None)
    else:
        os.environ[VARIABLE] = text
    config = _handed_on()
    if config is not None:
        # In place, because a process object that has not started yet shares this list.
        config.setdefault(CONFIG, [])[:] = os.getpid(), text
    return before


def with_mark(env: Mapping[str, str]) -> Dict[str, str]:
    """A copy of `env` with the mark that was current when this process started, or with its own."""
    found = dict(env)
    handed = (_handed_on() or {}).get(CONFIG)
    if handed is None:
        return found
    writer, text = handed
    if found.get(VARIABLE) == text or _is_from_below(found.get(VARIABLE, ""), writer):
        return found
    found.pop(VARIABLE, None)
    return found if text is None else {**found, VARIABLE: text}


def _is_from_below(mark: str, writer: int) -> bool:
    """A child that starts a run while it imports the script does so before it gets its parent's mark."""
    facts = read_facts()
    lineage = [facts.pid, *(process.pid for process in facts.ancestors)]
    below = lineage[:lineage.index(writer)] if writer in lineage else lineage
    return mark.partition(":")[0] in map(str, below)


def _handed_on() -> Optional[Dict[str, Any]]:
    """What each new process object gets a copy of, and its process with it; None without multiprocessing."""
    module = sys.modules.get("multiprocessing.process")
    try:
        config = module.current_process()._config if module is not None else None
        return config if isinstance(config, dict) else None
    except AttributeError:
        return None
