"""Reads the oldest unfinished collective from PyTorch's Flight Recorder.

The API is private, and a full recorder takes about 0.1 s to read, so only blocked ranks are asked.
"""

import json
import os
import sys
from math import prod
from typing import Any

from .._base.interrupts import raise_if_foreign
from .process_groups import backend_names, members_of, registry

SIZE_VARIABLES = ("TORCH_FR_BUFFER_SIZE", "TORCH_NCCL_TRACE_BUFFER_SIZE")
RENAMED, ON_BY_DEFAULT = "2.8", "2.11"
DEFAULT_SIZE = "2000"
EQUAL_SIZES = ("all_reduce", "broadcast")
"""Collectives to which all ranks must pass the same number of values."""

Entry = dict[str, Any]


def _size_variable(torch: Any) -> str:
    """Later versions warn about the earlier name."""
    return SIZE_VARIABLES[torch.__version__ < RENAMED]


def turn_on(torch: Any) -> None:
    """Gives every version of PyTorch the default of the latest. Call it before the first group exists."""
    if not any(map(os.environ.get, SIZE_VARIABLES)):
        os.environ[_size_variable(torch)] = DEFAULT_SIZE


def why_off(torch: Any) -> str | None:
    """Why NCCL's collectives are not recorded. None if they are, or if the job uses no NCCL."""
    if not any(name.startswith("nccl") for name in backend_names()):
        return None
    name = next((each for each in SIZE_VARIABLES if os.environ.get(each)), None)
    if name is not None:
        return "%s is 0; unset it" % name if os.environ[name].strip() == "0" else None
    is_off = torch.__version__ < ON_BY_DEFAULT
    return "it is off in this PyTorch; set %s=%s" % (_size_variable(torch), DEFAULT_SIZE) if is_off else None


def pending_collective() -> dict[str, Any]:
    """Returns `{"pending": collective or None}`, or `{}` if that is unknown. NCCL queries its events."""
    try:
        native = sys.modules["torch"]._C._distributed_c10d
        if not registry().is_initialized():
            return {}
        dumps = _dumps_by_backend(native)
        if hasattr(native, "_dump_nccl_trace_json"):
            dumps.append(native._dump_nccl_trace_json(True, False))
        recorders = [json.loads(dump).get("entries", ()) for dump in dumps]
        active = [entry for entries in recorders for entry in _unfinished(entries)]
        if active:
            return {"pending": _describe(min(active, key=lambda entry: entry["time_created_ns"]))}
        return {"pending": None} if any(recorders) else {}
    except Exception as error:
        raise_if_foreign(error)
        return {}


def _dumps_by_backend(native: Any) -> list[bytes]:
    """Each backend has a recorder of its own. Earlier versions have only Gloo's, and take no name."""
    dump = getattr(native, "_dump_fr_trace_json", None)
    try:
        return [] if dump is None else [dump(True, False, name) for name in sorted(backend_names())]
    except TypeError as error:
        raise_if_foreign(error)
        return [native._dump_fr_trace_json(True, False)]


def _unfinished(entries: list[Entry]) -> list[Entry]:
    """Gloo only retires entries. NCCL completes them first, and its watchdog retires them later."""
    active = []
    overtaken = set()
    for entry in sorted(entries, key=lambda each: -each["record_id"]):
        group, name = entry["process_group"][0], entry["profiling_name"]
        # Not all point-to-point calls are retired. NCCL has an entry for their batch after them, which is.
        is_stale = name.startswith(("gloo:send", "gloo:recv")) or (entry.get("is_p2p") and group in overtaken)
        if entry["retired"] or entry["state"] == "completed":
            overtaken.add(group)
        elif not is_stale:
            active.append(entry)
    return active


def _describe(entry: Entry) -> dict[str, Any]:
    group = entry["process_group"][0]
    # Such as "gloo:all_reduce" or "nccl:send 0->1".
    name = entry["profiling_name"].rpartition(":")[2].partition(" ")[0]
    pending = {"name": "barrier" if name == "all_reduce_barrier" else name, "group": group}
    if not entry.get("is_p2p"):
        pending["number"] = entry["collective_seq_id"]
    if name in EQUAL_SIZES and entry.get("input_sizes"):
        pending["values"] = sum(map(prod, entry["input_sizes"]))
    members = members_of(group)
    if 0 < len(members) < registry().get_world_size():
        pending["members"] = members
    return pending
