"""Reads the oldest unfinished collective from PyTorch's Flight Recorder.

The API is private, and a full recorder takes about 30 ms to read, so only blocked ranks are asked.
"""

import json
import sys
from typing import Any, Dict, List


def pending_collective(include_nccl: bool) -> Dict[str, Any]:
    """Returns `{"pending": collective or None}`, or `{}` if that is unknown."""
    c10d: Any = sys.modules.get("torch.distributed.distributed_c10d")
    try:
        native = sys.modules["torch"]._C._distributed_c10d
        if not c10d.is_initialized():
            return {}
        has_nccl = hasattr(native, "_dump_nccl_trace_json")
        dumps = [native._dump_fr_trace_json] if hasattr(native, "_dump_fr_trace_json") else []
        if has_nccl and include_nccl:
            dumps.append(native._dump_nccl_trace_json)
        entries = [entry for dump in dumps for entry in json.loads(dump(True, False)).get("entries", ())]
        # Gloo only retires entries. NCCL completes them first, and its watchdog retires them later.
        active = [entry for entry in entries if not entry["retired"] and entry["state"] != "completed"]
        # Gloo never retires the entries of some point-to-point calls, so only collectives count.
        active = [entry for entry in active if not _is_gloo_p2p(entry)]
        if active:
            return {"pending": _describe(min(active, key=lambda entry: entry["time_created_ns"]), c10d)}
        return {"pending": None} if entries and (include_nccl or not has_nccl) else {}
    except Exception:
        return {}


def _is_gloo_p2p(entry: Dict[str, Any]) -> bool:
    return bool(entry["profiling_name"].startswith(("gloo:send", "gloo:recv")))


def _describe(entry: Dict[str, Any], c10d: Any) -> Dict[str, Any]:
    group = entry["process_group"][0]
    # Such as "gloo:all_reduce" or "nccl:send 0->1".
    name = entry["profiling_name"].rpartition(":")[2].partition(" ")[0]
    pending = {"name": "barrier" if name == "all_reduce_barrier" else name, "group": group}
    if not entry.get("is_p2p"):
        pending["number"] = entry["collective_seq_id"]
    members = _members(group, c10d)
    if 0 < len(members) < c10d.get_world_size():
        pending["members"] = members
    return pending


def _members(name: str, c10d: Any) -> List[int]:
    for group, group_name in list(c10d._world.pg_names.items()):
        if group_name == name:
            return list(c10d.get_process_group_ranks(group))
    return []
