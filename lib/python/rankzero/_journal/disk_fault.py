"""Reads the aggregator's report of a full disk, which lib/journal/disk-fault.ts describes."""
import json
import os


def disk_fault_text(directory: str, meeting: str) -> str | None:
    """The fault and its remedy, or None if `directory`, in shared memory, has no report for `meeting`."""
    try:
        with open(os.path.join(directory, meeting + ".fault"), "rb") as file:
            if os.fstat(file.fileno()).st_uid != os.getuid():
                return None
            report = json.load(file)
        return "%s; %s" % (report["fault"], report["remedy"])
    except (OSError, ValueError, KeyError, TypeError):
        return None
