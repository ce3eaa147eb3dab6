"""Maps the arguments with which wandb names a run to those of `rankzero.init()`."""

import json
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ..._base.bounded_io import read_aside
from ..._base.digest import digest_of
from ..._base.limits import ROLE_CHARS_MAX
from ..._base.process import read_facts
from ..._base.settings import read_settings, read_text
from ..._logger.ended_runs import wait_until_readable
from ..._logger.own_id import chosen_ids
from ..._logger.status_file import read_status
from ..._rank.detect import parse_owner
from ..._rank.owner import with_mark
from ..._rank.select_run import RESUMING
from .names import Error, util
from .opt_outs import opt_outs_of
from .stored_settings import stored_setting

MODES = {True: "auto", "true": "auto", "1": "auto", False: None, "false": None, "0": None, "": None}
KNOWN_MODES = (None, "allow", "must", "never", "auto")
BRANCHES = ("resume_from", "fork_from")


class Target(NamedTuple):
    """The run that `wandb.init()` asks for."""

    id: str | None
    options: dict[str, Any]
    """For `rankzero.init()`."""
    rewind_to: int | None
    """The last step that `resume_from` keeps."""
    resume_file: str | None
    """Where `resume="auto"` keeps the ID until the run has finished."""


def setting_of(name: str, given: Mapping[str, Any], settings: Any, env: Mapping[str, str]) -> Any:
    """A wandb setting: the argument of `init()`, else the field of `settings`, else the variable."""
    held = settings.get(name) if isinstance(settings, dict) else getattr(settings, name, None)
    sources = (given.get(name), held, env.get("WANDB_" + name.upper()) or None)
    return next((value for value in sources if value is not None), None)


def entity_of(given: Mapping[str, Any]) -> str | None:
    """`given`: the arguments of `wandb.init()`."""
    entity = setting_of("entity", given, given.get("settings"), os.environ) or stored_setting("entity")
    return str(entity) if entity else None


def choices_of(given: Mapping[str, Any]) -> dict[str, Any]:
    """See `TrackerChoices` in lib/record/destination.ts."""
    choices = {"wandbEntity": entity_of(given), "wandbOff": opt_outs_of(given.get("settings"))}
    return {name: value for name, value in choices.items() if value}


def target_of(given: Mapping[str, Any], settings: Any, env: Mapping[str, str]) -> Target:
    """`given`: the arguments of `wandb.init()`, with `id` as `run_id`. Raises `wandb.Error` as wandb does."""

    def setting(name: str) -> Any:
        return setting_of(name, given, settings, env)

    run_id, mode = _id_and_mode(setting("run_id"), setting("resume"))
    rewind, fork = (_moment_of(name, setting(name)) for name in BRANCHES)
    if sum(asked is not None for asked in (mode, rewind, fork)) > 1:
        raise Error("resume, resume_from and fork_from cannot be combined. Pass one of them.")
    if rewind is not None:
        if run_id not in (None, rewind[0]):
            raise Error("id is '%s', but resume_from names '%s'. Omit id." % (run_id, rewind[0]))
        run_id, mode = rewind[0], "must"
    file = None
    if mode == "auto" and not run_id:
        file = os.path.abspath(os.path.join(setting("dir") or ".", "wandb", "wandb-resume.json"))
        run_id = _remembered_id(file)
    if mode == "must" and not run_id:
        raise Error("resume='must' needs the ID of a run. Pass id, or set WANDB_RUN_ID.")
    options = by_id(str(run_id), "allow" if mode == "auto" else mode, env) if run_id else {}
    if fork is not None:
        # wandb keeps the step that it names.
        options.update(fork_from=fork[0], fork_step=fork[1] + 1)
    if setting("mode") == "shared":
        options.update(_shared(setting("x_label"), setting("x_primary")))
    return Target(str(run_id) if run_id else None, options, rewind and rewind[1], file)


def _id_and_mode(run_id: Any, resume: Any) -> tuple[Any, str | None]:
    mode = MODES.get(resume.lower() if isinstance(resume, str) else resume, resume)
    if mode in KNOWN_MODES:
        return run_id, mode
    if isinstance(resume, str) and run_id in (None, resume):
        return resume, "allow"  # Scripts for earlier wandb versions pass the ID as `resume`.
    raise Error("resume is %r. Pass 'allow', 'must', 'never' or 'auto'." % (resume,))


def _moment_of(name: str, text: Any) -> tuple[str, int] | None:
    if text is None:
        return None
    match = re.fullmatch(r"([^?]+)\?_step=([0-9]{1,15})", str(text))
    if match is None:
        raise Error("%s is %r. Pass it as '<id>?_step=<step>'." % (name, text))
    return match.group(1), int(match.group(2))


def by_id(run_id: str, mode: str | None, env: Mapping[str, str]) -> dict[str, Any]:
    """An ID is a run key, unless the script took it from `run.id` of a run that had none of its own."""
    resumes = mode in RESUMING
    if run_id == env.get("RANKZERO_RUN"):
        owner = parse_owner(with_mark(env), read_facts())
        is_parents = owner is not None and owner.meeting == env.get("RANKZERO_MEETING")
        return {"key": run_id, "resume": mode} if resumes and not is_parents else {}
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}", run_id):
        directory = os.path.join(read_settings({}, env, lambda line: None).dir, run_id)
        if run_id in chosen_ids:
            wait_until_readable()
        with suppress(ValueError, KeyError, TypeError):
            status = read_status(directory)
            # A newer run may have the same key.
            return {"key": run_id if resumes else status["key"], "project": status["project"], "resume": mode}
    try:
        read_text(run_id)
    except ValueError:
        run_id = digest_of("wandb", ascii(run_id))
    return {"key": run_id, "resume": mode}


def _shared(label: Any, primary: Any) -> dict[str, Any]:
    """Secondary processes come and go, and do not decide the status of the run: they are a pool."""
    role = re.sub(r"[^A-Za-z0-9_.-]", "_", str(label or "")).lstrip("_.-")[:ROLE_CHARS_MAX]
    is_secondary = str(primary).lower() in ("false", "0")
    return {"role": role or None, "rank": "auto" if is_secondary else None}


def _remembered_id(path: str) -> str | None:
    """The ID in wandb's resume file. The first rank to arrive creates the file, whole, for all."""
    fresh = util.generate_id()
    draft = "%s.%s" % (path, fresh)
    with suppress(OSError):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(draft, "w") as file:
            json.dump({"run_id": fresh}, file)
        try:
            os.link(draft, path)
        finally:
            os.unlink(draft)
    return _id_in(path)


def forget_id(target: Target) -> None:
    """`resume="auto"` continues only an unfinished run. A faster rank may have begun the next one."""
    if target.resume_file is not None and _id_in(target.resume_file) == target.id:
        with suppress(OSError):
            os.unlink(target.resume_file)


def _id_in(path: str) -> str | None:
    with suppress(ValueError, KeyError, TypeError):
        return str(json.loads(read_aside(path))["run_id"])
    return None
