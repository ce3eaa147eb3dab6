"""Downloads the named artifacts with the vendor's SDK, and prints what they hold."""

import json
import sys
from pathlib import Path

import comet_ml

experiment = comet_ml.Experiment(
    project_name="reader", log_env_details=False, log_code=False, auto_output_logging=False
)
found = []
for reference in sys.argv[1:]:
    artifact = experiment.get_artifact(reference)
    out = Path("downloads", artifact.name)
    artifact.download(str(out), sync_mode=False)
    files = {str(path.relative_to(out)): path.read_text() for path in out.rglob("*") if path.is_file()}
    links = [asset.link for asset in artifact.remote_assets]
    found.append(
        {"type": artifact.artifact_type, "metadata": artifact.metadata, "files": files, "links": links}
    )
experiment.end()
print(json.dumps(found))
