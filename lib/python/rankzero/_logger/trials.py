"""Whether a further call of `init()`, also in a child or thread, starts a trial or joins the open run."""

import sys
import threading
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._base.values import plain
from .._rank.detect import ARGUMENT, Identity
from .._rank.job import named_of, names_another, plain_config_digest

Site = tuple[str, int]
"""A file and a line."""


class Call(NamedTuple):
    """The call that opened a run."""

    options: Mapping[str, Any]
    config: str
    """See `config_digest`; the script may have changed the config since."""
    thread: threading.Thread
    site: Site | None = None
    """None if a drop-in or an integration has made the call."""


def call_of(options: Mapping[str, Any]) -> Call:
    return Call(options, config_digest(options.get("config")), threading.current_thread())


def config_digest(config: Any) -> str:
    """Empty without a config. Equal to that of the Node client for a config of texts and integers."""
    return plain_config_digest(plain_config(config))


def plain_config(config: Any) -> Any:
    """As JSON; None if it cannot be read."""
    try:
        return plain(config)
    except Exception:
        return None


def is_thread_trial(options: Mapping[str, Any], opener: Call, world_size: int) -> bool:
    """Whether a call with `options` starts a run beside that of `opener`, in the same process."""
    if threading.current_thread() is opener.thread or options.get("rank") == "auto":
        return False
    mine = call_of(options)
    is_named = names_another(named_of(mine.options), named_of(opener.options))
    if is_named or mine.config not in ("", opener.config):
        return True
    are_peers = threading.main_thread() not in (mine.thread, opener.thread) and opener.thread.is_alive()
    return are_peers and world_size == 1 and opener.options.get("rank") != "auto"


def site_of_caller() -> Site | None:
    """Call it from `init()`."""
    # Above this function, init() and its decorator. A thread or an exit handler may start with init().
    frame = sys._getframe(2).f_back
    if frame is None or str(frame.f_globals.get("__name__")).partition(".")[0] == "rankzero":
        return None
    return frame.f_code.co_filename, frame.f_lineno


def repeats(options: Mapping[str, Any], site: Site | None, opener: Call | None) -> bool:
    """Whether the line that opened the run now asks for another training, as in a loop without `end()`."""
    if site is None or opener is None or site != opener.site:
        return False
    is_renamed = names_another(
        named_of({"name": options["name"]}), named_of({"name": opener.options["name"]})
    )
    return is_renamed or call_of(options).config not in ("", opener.config)


def is_child_trial(config: str, parents: str) -> bool:
    """A spawned child runs its parent's `init()` again on import, and the config may have a timestamp."""
    process = sys.modules.get("multiprocessing.process")
    is_importing = process is not None and getattr(process.current_process(), "_inheriting", False)
    return config not in ("", parents) and not is_importing


def alone(identity: Identity) -> Identity:
    """The other ranks of its job know nothing of a trial."""
    return identity._replace(
        source=ARGUMENT, rank=0, world_size=1, local_rank=0, local_world_size=1, pool=False, conflicts=[]
    )
