"""Checks on the numbers of training: non-finite gradients, drifting replicas and duplicate batches.

The checks only read tensors. They compare nothing between ranks: the aggregator does that.
"""

from typing import Any

from .probe import Probe


def install(probe: Probe) -> None:
    """Loads the checks when the script imports PyTorch, so that other processes start without them."""

    def on_torch(torch: Any) -> None:
        from .batches import BatchCheck
        from .nonfinite import NonfiniteCheck
        from .replicas import ReplicaCheck

        nonfinite = NonfiniteCheck(probe, torch)
        BatchCheck(probe, torch, nonfinite, ReplicaCheck(probe, torch))

    probe.on("torch", on_torch)
