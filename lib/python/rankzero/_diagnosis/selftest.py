"""For `rankzero doctor`: trains a tiny model under a probe, and prints the checks that turned themselves off.

Running the checks is the only test that cannot drift from the private PyTorch APIs that they use.
"""

import json
import os
import tempfile
from importlib import import_module
from typing import Any

from . import format, start
from .boot import MARK
from .flight_recorder import pending_collective
from .patch_table import TARGETS
from .probe import Probe

STEPS = 3


def main() -> None:
    """Prints `{"version": ..., "off": {check: reason}}`, or `{"error": ...}` if PyTorch does not work."""
    try:
        with tempfile.TemporaryDirectory() as directory:
            os.environ.pop(MARK, None)
            os.environ["RANKZERO_SHM_DIR"] = directory
            os.environ["GLOO_SOCKET_IFNAME"] = "lo" if os.uname().sysname == "Linux" else "lo0"
            report = _report(import_module("torch"))
    except Exception as error:
        report = {"error": "%s: %s" % (type(error).__name__, error)}
    print(json.dumps(report))


def _report(torch: Any) -> dict[str, Any]:
    # Checks that compare ranks stay idle in a world of one.
    start.join({"instance": "0" * 32, "rank": 0, "worldSize": 2}, os.environ, None)
    probe = start.current()
    assert probe is not None
    _train(torch, probe)
    # A hook is installed, and can fail, only when its module is imported.
    for module in {module for targets in TARGETS.values() for _, module, _ in targets}:
        try:
            import_module(module)
        except ImportError:
            continue  # Then no script can use it either.
    off = probe.disabled
    if "torch" not in off and probe.counters[format.STEPS] != STEPS:
        off.setdefault("timing", "optimizer steps were not counted")
    return {"version": torch.__version__, "off": off}


def _train(torch: Any, probe: Probe) -> None:
    dist = torch.distributed
    model = torch.nn.Linear(4, 1)
    if dist.is_available():
        dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
        model = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for batch in torch.utils.data.DataLoader(torch.rand(2 * STEPS, 4), batch_size=2):
        optimizer.zero_grad()
        model(batch).square().mean().backward()
        optimizer.step()
    if dist.is_available():
        # A probe reads it only during a hang.
        if not pending_collective():
            probe.disable("flight_recorder", "it is missing or empty; TORCH_FR_BUFFER_SIZE must not be 0")
        dist.destroy_process_group()
