"""Records checksums of the first training batches, which reveal ranks that read the same data.

The checksum of a step covers every batch that was loaded during it, so a validation batch that all ranks
share cannot make their steps look alike.
"""

from collections.abc import Mapping
from math import isfinite
from typing import Any
from zlib import crc32

from . import format
from .limits import BATCH_PARTS_MAX, BATCH_STEPS, BATCH_TEXT_CHARS, BATCHES_PER_STEP_MAX, REPLICA_TENSORS
from .nonfinite import NonfiniteCheck
from .probe import Probe
from .replicas import ReplicaCheck, gradients_of, group_of, is_whole
from .tensors import Numbers, Readings, checksum, is_plain, sample, trainable


class BatchCheck:
    def __init__(self, probe: Probe, torch: Any, nonfinite: NonfiniteCheck, replicas: ReplicaCheck) -> None:
        self._probe, self._torch, self._nonfinite, self._replicas = probe, torch, nonfinite, replicas
        self._readings = Readings()
        self._steps: list[int | None] = []
        """The checksum of each step so far. None: it has no batch, or too many."""
        self._local_sums: list[Any] = []
        self._crc = self._count = 0
        self._state_at_batch: int | None = None
        self._random: int | None = None
        """The state of the random number generator, if a step has drawn from it after loading its batch."""
        self._device: Any = None
        self._shape: Any = None
        """The shape of the latest batch, until the model receives it."""
        self._loaded = self._unsliced = 0
        probe.on("batch", self._on_batch)
        probe.on("inputs", self._on_inputs)
        probe.on("step", self._on_step)

    def _on_batch(self, batch: Any) -> None:
        if not self._torch.is_grad_enabled():
            return
        self._count += 1
        self._loaded += 1
        if self._count <= BATCHES_PER_STEP_MAX:
            self._crc = self._checksum(batch, self._crc)
            self._state_at_batch = self._random_state()
            self._shape = self._largest_shape(batch)

    def _on_inputs(self, inputs: Any) -> None:
        if self._shape is not None and self._largest_shape(inputs) == self._shape:
            self._unsliced += 1
            self._shape = None

    def _largest_shape(self, value: Any) -> Any:
        shapes = [part.shape for part in _parts_of(value) if is_plain(self._torch, part)]
        return max(shapes, key=self._torch.Size.numel, default=None)

    def _checksum(self, batch: Any, crc: int) -> int:
        torch = self._torch
        for part in _parts_of(batch):
            if isinstance(part, (str, bytes)):
                crc = crc32(ascii(part[:BATCH_TEXT_CHARS]).encode(), crc)
            elif isinstance(part, (int, float)):
                crc = crc32(repr(part).encode(), crc)
            elif is_plain(torch, part) and part.is_cpu and not part.is_quantized:
                # A sequence without its last token is a common batch that has gaps in memory.
                values = sample(torch, part if part.is_contiguous() else part.detach().contiguous())
                crc = crc if values is None else crc32(repr(values.tolist()).encode(), crc)
        return crc

    def _random_state(self) -> int | None:
        torch, device = self._torch, self._device
        if device is None or (device.type == "cuda" and torch.cuda.is_current_stream_capturing()):
            return None
        # The state of a CUDA generator is a seed and an offset, which are kept on the host.
        state = torch.cuda.get_rng_state(device) if device.type == "cuda" else torch.get_rng_state()
        return crc32(bytes(state.tolist()))

    def _on_step(self, optimizer: Any) -> None:
        if len(self._steps) == BATCH_STEPS:
            self._readings.poll()
            if self._readings.is_idle:
                self._probe.off("step", self._on_step)
            return
        state = self._random_state() if self._count else None
        if self._state_at_batch is not None and state is not None and state != self._state_at_batch:
            self._random = state
        self._steps.append(self._crc if 0 < self._count <= BATCHES_PER_STEP_MAX else None)
        self._local_sums.append(self._nonfinite.local_sum)
        self._crc = self._count = 0
        if self._device is None:
            self._device = next((each.device for each in trainable(optimizer)), None)
        if len(self._steps) == BATCH_STEPS:
            self._probe.off("batch", self._on_batch)
            self._probe.off("inputs", self._on_inputs)
            if any(self._steps):
                self._report(trainable(optimizer))

    def _report(self, parameters: list[Any]) -> None:
        torch, model = self._torch, self._replicas.model_of(parameters)
        group = self._replicas.peers_of(model) if model is not None else self._fsdp_group(parameters)
        averaged = None
        # Ranks that average by hand end up with the same gradient. Tensor-parallel shards do not.
        communicates = self._probe.counters[format.COLLECTIVES] >= BATCH_STEPS
        if group is None and communicates and all(is_whole(torch, each) for each in parameters):
            spread = parameters[:: -(-len(parameters) // REPLICA_TENSORS) | 1]
            averaged = checksum(torch, gradients_of(spread))
        # Random numbers explain different gradients only if the rank does not pick its own part of the data.
        random = self._random if 2 * self._unsliced > self._loaded else None
        fields = {"batches": self._steps, "group": group, "random": random}

        def emit(numbers: Numbers) -> None:
            local = [each if each is not None and isfinite(each) else None for each in numbers[1:]]
            self._probe.emit("batches", gradients=numbers[0], localSums=local, **fields)

        self._readings.read([averaged, *self._local_sums], emit)
        self._local_sums = []

    def _fsdp_group(self, parameters: list[Any]) -> dict[str, int] | None:
        """The ranks of a model that FSDP2 shards and that is parallel in no other way."""
        mesh = getattr(parameters[0], "device_mesh", None) if parameters else None
        if mesh is None or not self._probe.counters[format.FORWARDS]:
            return None
        names = mesh.mesh_dim_names or ()
        if any(word in ("tp", "cp", "sp", "ep") for name in names for word in name.split("_")):
            return None
        for each in parameters:
            if getattr(each, "device_mesh", None) != mesh:
                return None
            *outer, inner = each.placements
            if not inner.is_shard(0) or not all(placement.is_replicate() for placement in outer):
                return None
        return group_of(mesh.mesh.flatten().tolist())


def _parts_of(value: Any) -> list[Any]:
    """The value and what its containers hold, breadth first."""
    parts = [value]
    for part in parts:
        room = max(0, BATCH_PARTS_MAX - len(parts))
        if isinstance(part, Mapping):
            parts.extend(each for _, each in zip(range(room), part.values()))
        elif type(part) in (list, tuple) or hasattr(type(part), "_fields"):
            parts.extend(part[:room])
    return parts
