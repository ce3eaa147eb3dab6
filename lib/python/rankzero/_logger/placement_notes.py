"""What a launch prints about the run that it got. A port of lib/logger/selection/placement-notes.ts."""

from .._rank.detect import DEFAULT_ROLE

NEW_RUN_REASONS = {
    "several": "the job has had several runs, and it may repeat or skip any of them",
    "running": "another launch of this job is still running",
    "ended": "the run that it retries has ended, since it had no rank on the node of rankzero run",
    "name": "it has another project, name or key than the job's first run",
    "config": "its config is not known to equal that of the job's first run",
    "script": "it runs another script than the job's first run",
    "arguments": "it has other arguments than the job's first run",
    "repeat": "it repeats a command that is not known to have failed",
    "failed": "it repeats a failed command without asking to resume",
    "training": "the job's first run holds another training",
    "drop-in": "it does not ask to resume a run",
}
SHARING = 'To share a run, pass the same key with resume="allow" to rankzero.init() in each program.'
SHARING_BY_ID = "To share a run, resume it by its ID."
SHARING_BY_FLAGS = "To share a run, pass --key KEY --resume allow to rankzero run."
RETRYING = "To continue the failed run instead, pass --key KEY --resume allow to rankzero run, or %s."
WARNINGS = {
    "follows": "another process with this rank already logged to this run, so values at the same step "
    "overwrite each other. For separate runs, give each process a name: init(name=…).",
    "nodes": "this launch stays in the job's first run, and overwrites values at the same step, because its "
    "nodes cannot agree on a new run. Put rankzero run in front of each launcher, instead of the script.",
}


def placement_note(verdict: str, role: str, kind: str) -> str | None:
    if verdict == "running" and role != DEFAULT_ROLE:
        return (
            "another live process is rank 0 of role '%s', so this one logs to a separate run. To merge "
            'them, pass rank="auto", or a rank and world_size.' % role
        )
    if verdict in NEW_RUN_REASONS:
        advice = _advice(verdict, is_drop_in=kind in ("drop-in", "id"))
        return "this launch starts a new run, because %s. %s" % (NEW_RUN_REASONS[verdict], advice)
    if verdict == "follows" and kind == "id":
        # The script asked for this run, as Lightning's CometLogger does in each spawned process.
        return None
    return WARNINGS.get(verdict)


def _advice(verdict: str, is_drop_in: bool) -> str:
    if verdict == "failed":
        return RETRYING % ("resume it by its ID" if is_drop_in else 'a key with resume="allow" to init()')
    if verdict == "repeat":
        return SHARING_BY_FLAGS
    return SHARING_BY_ID if is_drop_in else SHARING
