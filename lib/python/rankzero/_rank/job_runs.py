"""The log of a job's launches and runs on this node. A port of lib/journal/job-runs.ts, which explains it."""
import json
import os
from typing import Any, Dict, List, Mapping, Tuple

from .._base.limits import JOB_RUNS_BYTES_MAX
from .._base.process import is_in_memory, own_directory, shm_dir


def job_runs_path(env: Mapping[str, str], job: str) -> str:
    shm = shm_dir(env)
    return os.path.join(shm if is_in_memory(shm) else shm_dir({}), job + ".runs")


def read_job_log(path: str, launch: str) -> List[Dict[str, Any]]:
    """The events with this `launch`, in order. Never raises."""
    return read_job_log_from(path, launch, 0)[0]


def read_job_log_from(path: str, launch: str, offset: int) -> Tuple[List[Dict[str, Any]], int]:
    """Those after a byte offset, and the offset of the first line that is not complete."""
    found: List[Dict[str, Any]] = []
    try:
        own_directory(os.path.dirname(path))
        with open(path, "rb") as file:
            file.seek(offset)
            data = file.read(JOB_RUNS_BYTES_MAX)
    except OSError:
        return found, offset
    needle = json.dumps(launch).encode()
    for line in (one for one in data.splitlines() if needle in one):
        try:
            event = json.loads(line)
            if event["launch"] == launch:
                found.append(event)
        except (ValueError, TypeError, KeyError):
            pass  # Half written on a full file system.
    return found, offset + data.rfind(b"\n") + 1


def add_to_job_log(path: str, event: Mapping[str, Any]) -> None:
    """Never raises: where it cannot be written, nobody reads it."""
    line = json.dumps(event, separators=(",", ":")).encode() + b"\n"
    try:
        own_directory(os.path.dirname(path))
        fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        try:
            os.write(fd, line)
        finally:
            os.close(fd)
    except OSError:
        pass
