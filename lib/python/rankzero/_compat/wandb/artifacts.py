"""wandb's artifacts as rankzero's artifact versions, for the real `wandb.Artifact` and the stand-in's."""

import re
import sys
from typing import Any

from ..._base import active_run
from ..._base.patches import replace
from ...errors import RankzeroError
from ...types import Run, SilentRun
from .. import staging, versions
from ..large_files import log_copy
from ..shims import say_once
from .draft import Artifact, add_reference
from .logged import Logged, bind, own_metadata
from .names import Error

_real_class: Any = None


def install() -> None:
    """Keeps the real class from the network, and its staging copies out of the home directory."""
    global _real_class
    from importlib import import_module

    module: Any = import_module("wandb.sdk.artifacts.artifact")
    if _real_class is module.Artifact:
        return
    _real_class = module.Artifact
    module.get_staging_dir = staging.directory

    def refer(self: Any, uri: Any, name: Any = None, *_: Any, **__: Any) -> Any:
        add_reference(vars(self).setdefault("_contents", versions.Contents()), uri, name)
        return []

    replace(_real_class, "add_reference", refer)


def log_artifact(
    run: Run,
    artifact: Any,
    aliases: Any = None,
    tags: Any = None,
    step: int | None = None,
    is_beside: bool = False,
    is_partial: bool = False,
) -> Any:
    """Logs a version, and returns `artifact`, which then reads from that version.

    Args:
        run: The rankzero run.
        artifact: A real artifact or the stand-in's.
        aliases: One alias or several.
        tags: Stored in the metadata, as is the description.
        step: Unused: a version has the step of the last logged metrics.
        is_beside: The real wandb uploads the artifact too, so the object and its files are left alone.
        is_partial: Every rank contributes a part, as with `upsert_artifact()`.
    """
    try:
        contents = _contents_of(artifact)
    except (LookupError, RankzeroError) as error:
        say_once("wandb", "log_artifact(%r)" % artifact.name, str(error))
        return artifact
    name = artifact.name.partition(":")[0] if is_beside else artifact._name
    if type(artifact).__name__ == "InternalArtifact" and artifact.type == "code":
        for path, source in contents.files.items():
            log_copy(run, source, "%s/%s" % ("code" if name.startswith("source-") else name, path), "code")
        contents.release()
        return artifact
    is_finish = not is_partial and vars(artifact).get("_distributed_id") is not None
    if is_finish and not contents.files and not contents.references:
        return artifact  # finish_artifact(): the version is complete once every rank has given its part.
    more = {"wandb.description": artifact.description, "wandb.tags": list(tags or ())}
    metadata = {**(artifact.metadata or {}), **{key: value for key, value in more.items() if value}}
    listed = [aliases] if isinstance(aliases, str) else aliases or ()
    contents.api = None if is_beside else "wandb"
    version = versions.log(run, name, artifact.type, contents, listed, metadata, is_partial)
    if not is_beside:
        bind(artifact, version)
    return artifact


def _save(artifact: Artifact, *_: Any, **__: Any) -> None:
    """Logs the artifact to the active run."""
    run = active_run.get()
    if run is None:
        return say_once("wandb", "Artifact.save()", "no run is active: call wandb.init() first")
    log_artifact(run, artifact)


# The class cannot define it, because logging needs the class.
Artifact.save = _save  # type: ignore[attr-defined]


def use_artifact(run: Run, artifact_or_name: Any, type: str | None = None, aliases: Any = None) -> Any:
    """Records a version as an input of the run and returns it. Raises `CommError`, as wandb does."""
    artifact = artifact_or_name
    if isinstance(artifact, str):
        artifact = find_artifact(run, artifact, type)
    elif not isinstance(artifact, Logged):
        log_artifact(run, artifact, aliases)
    if not isinstance(run, SilentRun) and artifact._rankzero.is_stored():
        try:
            run.use(artifact._rankzero.id)
        except RankzeroError as error:
            raise comm_error(str(error)) from error
    return artifact


def comm_error(why: str) -> Any:
    return getattr(sys.modules.get("wandb.errors") if _real_class else None, "CommError", Error)(why)


def find_artifact(run: Run, reference: str, type: str | None = None) -> Any:
    """Looks up `[[entity/]project/]name[:alias]` without recording lineage. `v0` is the first version."""
    path, which = versions.split(reference)
    position = int(which[1:]) if re.fullmatch(r"v\d+", which) else which
    try:
        version = versions.find(run, path[-2] if len(path) > 1 else None, path[-1], position)
    except RankzeroError as error:
        raise comm_error(str(error)) from error
    except LookupError as error:
        why = "artifact %r is not in the local store, and W&B is not contacted: %s" % (reference, error)
        raise comm_error(why) from None
    if type is not None and type != version.facts["type"]:
        raise ValueError("%s has the type %r, not %r" % (reference, version.facts["type"], type))
    return artifact_of(version, path[-1])


def artifact_of(version: versions.Version, name: str) -> Any:
    facts = version.facts
    # The real constructor rejects some names and types that run.artifact() allows.
    artifact = (_real_class or Artifact)("artifact", "unspecified")
    artifact.description = facts["metadata"].get("wandb.description")
    artifact._name, artifact.metadata = name, own_metadata(facts)
    setattr(artifact, "_type" if _real_class else "type", facts["type"])
    bind(artifact, version)
    return artifact


def use_model(run: Run, name: str) -> str:
    """Returns the path of the model's only file, or else of its directory."""
    artifact = use_artifact(run, name)
    if "model" not in artifact.type.lower():
        raise AssertionError("%s has the type %r: call use_artifact() instead" % (name, artifact.type))
    root = artifact.download()
    top = {entry.path.split("/")[0] for entry in artifact.files()}
    return "%s/%s" % (root, top.pop()) if len(top) == 1 else str(root)


def _contents_of(artifact: Any) -> versions.Contents:
    if isinstance(artifact, Logged):
        return artifact._rankzero.contents()
    contents: versions.Contents = vars(artifact).get("_contents") or versions.Contents()
    if not isinstance(artifact, Artifact):
        for name, entry in sorted(artifact.manifest.entries.items()):
            if entry.ref is None:
                contents.add(entry.local_path, name, copy=False)
            else:
                contents.refer(entry.ref, name, entry.size)
    return contents
