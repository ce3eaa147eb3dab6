"""Records checksums of parameters and averaged gradients, by which the aggregator finds drifting replicas.

All ranks sample the same values at the same step. A large model is divided into windows of a few tensors, and
each check covers one window, so that its cost does not depend on the size of the model.
"""

from collections.abc import Sequence
from time import monotonic
from typing import Any
from weakref import WeakKeyDictionary
from zlib import crc32

from .clock import has_equal_gradients
from .limits import REPLICA_EVERY_S_MIN, REPLICA_EVERY_STEPS, REPLICA_TENSORS
from .probe import Probe
from .tensors import Numbers, Readings, checksum, is_plain, trainable


class _Schedule:
    """Counts the steps of one optimizer, which ranks agree on even if one of them also runs another."""

    def __init__(self) -> None:
        self.steps = 0
        self._checked_at = monotonic()

    def due(self) -> int | None:
        """Call once per step. Returns the number of the check that is due, if any."""
        number, rest = divmod(self.steps, REPLICA_EVERY_STEPS)
        self.steps += 1
        if rest:
            return None
        now = monotonic()
        elapsed, self._checked_at = now - self._checked_at, now
        # Fast jobs skip checks. Ranks that disagree on the pace still share multiples of a power of two.
        return number if number < 4 or (number & -number) * elapsed >= REPLICA_EVERY_S_MIN else None


class ReplicaCheck:
    def __init__(self, probe: Probe, torch: Any) -> None:
        self._probe, self._torch = probe, torch
        self._readings = Readings()
        self._schedules: WeakKeyDictionary[Any, _Schedule] = WeakKeyDictionary()
        self._groups: WeakKeyDictionary[Any, dict[str, int]] = WeakKeyDictionary()
        self._members: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()
        """For each DDP model, the `id` of every parameter that it averages."""
        # A script that calls `model.module` never runs the wrapper's forward pass.
        probe.on("wrapped", self._on_model)
        probe.on("model", self._on_model)
        probe.on("step", self._on_step)

    def _on_model(self, model: Any) -> None:
        self._groups[model] = group_of(self._torch.distributed.get_process_group_ranks(model.process_group))
        self._members[model] = set(map(id, model._module_parameters))

    def model_of(self, parameters: Sequence[Any]) -> Any:
        """The DDP model that averages the first of these parameters, or None."""
        first = id(parameters[0]) if parameters else None
        return next((model for model, members in self._members.items() if first in members), None)

    def peers_of(self, model: Any) -> dict[str, int]:
        return self._groups[model]

    def _on_step(self, optimizer: Any) -> None:
        self._readings.poll()
        schedule = self._schedules.get(optimizer) or self._schedules.setdefault(optimizer, _Schedule())
        number = schedule.due()
        if number is not None and self._probe.identity.get("worldSize", 1) > 1:
            self._check(optimizer, number)

    def _check(self, optimizer: Any, number: int) -> None:
        torch, parameters = self._torch, trainable(optimizer)
        # With an overlapped ZeRO step, parameters change while other ranks broadcast them.
        if not parameters or getattr(optimizer, "_overlap_with_ddp", False):
            return
        windows = -(-len(parameters) // REPLICA_TENSORS)
        # Hashed, because skipped checks would otherwise leave out the same windows every time.
        window = crc32(b"%d" % number) % windows
        tensors = [each for each in parameters[window::windows] if is_whole(torch, each)]
        model, group = self.model_of(parameters), None
        if model is not None and _keeps_replicas_equal(model):
            # An optimizer with only some of the parameters may be one shard of ZeRO.
            averaged = [each for each in model._module_parameters if each.requires_grad]
            if set(map(id, averaged)) <= set(map(id, parameters)):
                tensors = [each for each in tensors if id(each) in self._members[model]]
                group = self._groups[model]
        layout = crc32(repr([len(parameters), window, [tuple(each.shape) for each in tensors]]).encode())
        fields = {"step": self._probe.step, "check": number, "layout": layout, "group": group}

        def emit(numbers: Numbers) -> None:
            if numbers[0] is not None:
                self._probe.emit("replica", parameters=numbers[0], gradients=numbers[1], **fields)

        self._readings.read((checksum(torch, tensors), checksum(torch, gradients_of(tensors))), emit)


def group_of(ranks: Sequence[int]) -> dict[str, int]:
    """Identifies a set of ranks in constant space."""
    return {"id": crc32(repr(sorted(ranks)).encode()), "size": len(ranks)}


def gradients_of(parameters: Sequence[Any]) -> list[Any]:
    return [each.grad for each in parameters if each.grad is not None]


def is_whole(torch: Any, parameter: Any) -> bool:
    """False for DTensors and for the shards of FSDP1."""
    is_flat = getattr(parameter, "_is_flat_param", False) or getattr(parameter, "_fsdp_flattened", False)
    return is_plain(torch, parameter) and not is_flat


def _keeps_replicas_equal(model: Any) -> bool:
    """False for local SGD, by `no_sync()` or by a hook, and for `join()`, where ranks step unevenly."""
    return bool(
        model.require_backward_grad_sync
        and model.require_forward_param_sync
        and not model._join_config.enable
        and has_equal_gradients(model)
    )
