"""Reads the `.wandb` files of real offline runs with wandb's own protobuf classes."""

import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "bench/peers"))
from wandb_offline import records

del sys.path[0]


def _items(items):
    return {".".join(item.nested_key) or item.key: json.loads(item.value_json) for item in items}


def read(path):
    """Returns the history rows and the final config of a run."""
    from wandb.proto.wandb_internal_pb2 import Record

    rows, config = [], {}
    for record in map(Record.FromString, records(Path(path).read_bytes())):
        if record.HasField("history"):
            rows.append(_items(record.history.item))
        config.update(_items([*record.run.config.update, *record.config.update]))
    return rows, {key: value for key, value in config.items() if not key.startswith("_wandb")}
