"""The file in which the loggers of one node say which runs of their job they have begun (job.py).

As lib/journal/job-runs.ts does it: one JSON line each, appended by one write, so that the order of the lines
is the same for all who read it. In shared memory only, also where journals are on a disk: that may hang.
"""
import json
import os
from typing import List, Mapping

from .._base.bounded_io import is_in_memory
from .._base.limits import JOB_RUNS_BYTES_MAX
from .._base.process import own_directory
from .._journal.files import shm_dir
from .job import JobRun


def job_runs_path(env: Mapping[str, str], job: str) -> str:
    shm = shm_dir(env)
    return os.path.join(shm if is_in_memory(shm) else shm_dir({}), job + ".runs")


def read_job_runs(path: str, launch: str) -> List[JobRun]:
    """What processes of this launch have begun, in order. Never raises."""
    found: List[JobRun] = []
    try:
        own_directory(os.path.dirname(path))
        with open(path, "rb") as file:
            lines = file.read(JOB_RUNS_BYTES_MAX).splitlines()
    except OSError:
        return found
    for line in lines:
        try:
            fields = json.loads(line)
            one = JobRun(**{name: fields[name] for name in JobRun._fields if name in fields})
            if one.launch == launch:
                found.append(one)
        except (ValueError, TypeError):
            pass  # Of another version, or half written by a killed process.
    return found


def add_job_run(path: str, one: JobRun) -> None:
    """Never raises: where it cannot be written, nobody reads it."""
    line = json.dumps(one._asdict(), separators=(",", ":")).encode() + b"\n"
    try:
        own_directory(os.path.dirname(path))
        fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        try:
            os.write(fd, line)
        finally:
            os.close(fd)
    except OSError:
        pass
