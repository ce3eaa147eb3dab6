"""The rendezvous IDs of a job's runs, and digests of their names. Pure. A port of lib/rank/job.ts."""
import json
from typing import Any, Mapping, Optional

from .._base.digest import digest_of

PARTS = ("project", "name", "key")
NONE = "-"
"""In place of the digest of what was not named."""


def named_of(code: Mapping[str, Any]) -> str:
    """What init() calls the experiment: a short digest each of project, name and key."""
    texts = [code.get(part) for part in PARTS]
    return ".".join(NONE if text is None else digest_of("named", str(text).strip())[:8] for text in texts)


def names_another(mine: str, theirs: str) -> bool:
    """Whether `mine` names something that `theirs` does not, or calls otherwise."""
    others = (theirs.split(".") + [NONE] * 3)[:3]
    return any(part not in (NONE, other) for part, other in zip(mine.split("."), others))


def names_another_key(mine: str, theirs: str) -> bool:
    """Whether both name a key, and not the same one."""
    keys = {named.rpartition(".")[2] for named in (mine, theirs)}
    return len(keys - {NONE, ""}) == 2


def part_of(named: str, part: str) -> Optional[str]:
    """One digest of `named_of`; None if that part was not given."""
    digest = named.split(".")[PARTS.index(part)]
    return None if digest == NONE else digest


def plain_config_digest(config: Any) -> str:
    """Of a config as plain JSON; empty if it is empty."""
    text = json.dumps(config, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return digest_of("config", text)[:12] if config else ""


def later_meeting(base: str, nth: int) -> str:
    """The meeting id of run number `nth`, from 0, of a base."""
    return base if nth == 0 else digest_of("next", base, str(nth))


def program_base(job: str, named: str) -> str:
    return digest_of("program", job, named)


def trial_base(job: str, who: str) -> str:
    return digest_of("trial", job, who)
