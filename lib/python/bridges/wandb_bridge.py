"""Uploads artifact versions for the wandb backend with the wandb package that the user has installed.

`wandb.init()` would rewrite the run's config, summary and state, which the backend sends itself. So this
opens a stream in wandb-core, and gives it only artifacts.
"""

import re
from typing import Any
from urllib.parse import unquote

from channel import BridgeError, Json, describe, require, serve

REJECTED = re.compile(r"returned error (400|409|413|422)\b")
"""Responses that a retry cannot change. wandb-core itself retries those that are transient."""


class Client:
    def __init__(self) -> None:
        self._streams: dict[str, tuple[Any, Any]] = {}
        self._interface: Any = None

    def load(self) -> Json:
        # Unlike `wandb`, this cannot be a folder of runs on the path.
        require("wandb.sdk.artifacts.artifact", "wandb")
        return {}

    def upload(self, path: Json, version: Json, files: list[Json]) -> Json:
        """Returns when W&B has committed the version. W&B creates no second one for the same files."""
        metadata = dict(version["metadata"])
        tags = metadata.pop("wandb.tags", None)
        try:
            artifact = artifact_of(version, metadata, files)
        except (ValueError, TypeError) as error:
            raise BridgeError("invalid", str(error)) from error
        aliases = [*map(unquote, version["aliases"]), "latest"]
        try:
            run, self._interface = self._stream(**path)
            handle = self._interface.deliver_artifact(run, artifact, aliases, tags, version["step"])
        except (AttributeError, TypeError) as error:
            why = f"has a wandb that is not supported ({describe(error)})"
            raise BridgeError("failed", why) from error
        message = handle.wait_or(timeout=None).response.log_artifact_response.error_message
        if message:
            raise BridgeError("invalid" if REJECTED.search(message) else "failed", message)
        return {}

    def progress(self) -> Json:
        """Counts all uploads of this process. A file that is sent again counts from its start."""
        if self._interface is None:
            return {"sent": 0}
        stats = self._interface.deliver_poll_exit().wait_or(timeout=None).response.poll_exit_response
        return {"sent": stats.pusher_stats.uploaded_bytes}

    def _stream(self, entity: str, project: str, run: str) -> tuple[Any, Any]:
        import wandb

        if run not in self._streams:
            library = wandb.setup()
            settings = library.settings.model_copy(
                update={
                    "mode": "online",
                    "entity": entity or wandb.Api().default_entity,
                    "project": project,
                    "run_id": run,
                    "x_primary": False,
                    "x_update_finish_state": False,
                    "x_skip_transaction_log": True,
                }
            )
            service = library.ensure_service()
            # Older versions return nothing.
            interface = service.inform_init(settings.to_proto(), run) or service.make_interface(run)
            self._streams[run] = (wandb.sdk.wandb_run.Run(settings), interface)
        return self._streams[run]


def artifact_of(version: Json, metadata: Json, files: list[Json]) -> Any:
    import wandb
    from wandb.sdk.artifacts.artifact_manifest_entry import ArtifactManifestEntry

    description = metadata.pop("wandb.description", None)
    artifact = wandb.Artifact(unquote(version["name"]), version["type"], description, metadata)
    for file in files:
        path, uri = file["path"], file.get("uri")
        if uri is None:
            # The store never changes a content, so wandb needs no copies of it.
            artifact.add_file(file["source"], path, skip_cache=True, policy="immutable")
        elif uri.startswith("file:"):
            artifact.add_reference(uri, path)
        else:
            # add_reference() would ask the bucket again, and needs its library. wandb compares S3's ETags.
            etag = file.get("etag", "").strip('"') if uri.startswith("s3:") else ""
            entry = ArtifactManifestEntry(path=path, ref=uri, digest=etag or uri, size=file["size"])
            artifact.manifest.add_entry(entry)
    artifact.finalize()
    return artifact


if __name__ == "__main__":
    serve(Client())
