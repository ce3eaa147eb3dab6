"""The jobs of `rankzero doctor --gpu`. Usage: doctor_gpu.py plain|logged|faults cuda|cpu

Each writes what it has seen to JOB.json, and cli/doctor/core-gpu.ts judges that. `plain` never imports
rankzero.
"""

import hashlib
import itertools
import json
import os
import platform
import sys
import time
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

Log = Callable[..., None]

DTYPES = [
    "float64",
    "float32",
    "float16",
    "bfloat16",
    "float8_e4m3fn",
    "int64",
    "int32",
    "int16",
    "int8",
    "uint8",
    "bool",
]
CYCLES_PER_MS = 2_000_000
"""About the clock of a GPU. No check depends on the exact length of a kernel."""
NAN_RANK, NAN_STEP, HANG_RANK, HANG_STEP = 1, 10, 0, 60


class Training:
    """A small model, which the hooks of rankzero treat like any other."""

    def __init__(self, torch: Any, device: Any) -> None:
        self.torch, self.device = torch, device
        nn = torch.nn
        torch.manual_seed(0)
        layers = nn.Linear(64, 256), nn.LayerNorm(256), nn.GELU(), nn.Linear(256, 1)
        self.model = nn.Sequential(*layers).to(device)
        if torch.distributed.is_available() and torch.distributed.is_initialized():
            self.model = nn.parallel.DistributedDataParallel(self.model)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), capturable=device.type == "cuda")
        self.inputs = torch.randn(32, 64).to(device)

    def step(self) -> Any:
        self.optimizer.zero_grad()
        loss = (self.model(self.inputs) - self.inputs[:, :1]).square().mean()
        loss.backward()
        self.torch.nn.utils.clip_grad_norm_(self.model.parameters(), 1.0)
        self.optimizer.step()
        return loss.detach()

    def keep_busy(self, ms: float) -> None:
        if self.device.type == "cuda":
            self.torch.cuda._sleep(int(ms * CYCLES_PER_MS))


def weights(training: Training, log: Log) -> str:
    """Returns a digest of the trained weights. The batches are random, so a used generator shows too."""
    torch = training.torch
    for batch in torch.utils.data.DataLoader(torch.randn(40 * 32, 64), 32, shuffle=True):
        training.inputs.copy_(batch)
        training.inputs += torch.rand_like(training.inputs)
        log({"loss": training.step()})
    values = torch.cat([each.detach().flatten() for each in training.model.parameters()])
    return hashlib.sha256(repr(values.tolist()).encode()).hexdigest()


def values(training: Training, log: Log) -> None:
    """Logs tensors that are not computed yet, and that change right afterwards."""
    torch = training.torch
    counter = torch.zeros((), device=training.device)
    for _ in range(50):
        training.keep_busy(1)
        counter += 1
        typed = {name: (counter / 3).to(getattr(torch, name)) for name in DTYPES}
        log({**typed, "in_place": counter, "shaped": counter.reshape(1, 1)}, weight=counter.long())
        counter += 0.5


def synchronizations(training: Training, log: Log) -> list[str]:
    """PyTorch reports most synchronizations. One that it does not report outlasts a long kernel."""
    cuda = training.torch.cuda

    def step() -> None:
        log({"loss": training.step()}, weight=(training.inputs > 0).sum())

    step()  # The first launch of a kernel may wait for the device.
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        cuda.set_sync_debug_mode("warn")
        for _ in range(100):
            step()
        cuda.set_sync_debug_mode("default")
    places = [each for each in caught if "called a synchronizing" in str(each.message)]
    found = sorted({f"{Path(each.filename).name}:{each.lineno}" for each in places})
    cuda.synchronize()
    training.keep_busy(2000)
    end_of_kernel = cuda.current_stream().record_event()
    step()
    return [*found, "a step behind a long kernel"] if end_of_kernel.query() else found


def graph(training: Training, log: Log) -> None:
    """Captures in global mode, in which an unsafe call of any thread breaks the capture."""
    cuda = training.torch.cuda
    for _ in range(3):
        stream = cuda.Stream()
        stream.wait_stream(cuda.current_stream())
        with cuda.stream(stream):
            for _ in range(3):
                log({"loss": training.step()})
        cuda.current_stream().wait_stream(stream)
        captured = cuda.CUDAGraph()
        with cuda.graph(captured):
            loss = training.step()
            time.sleep(0.5)  # The threads of rankzero get their turns.
        for _ in range(20):
            captured.replay()
            log({"loss": loss})
    cuda.synchronize()


def run_stages(torch: Any, device: Any, run: Any, seen: dict[str, Any]) -> None:
    """A stage's entry is its result, or its error. The graph is last, since a failed capture may stick."""
    steps, logged = itertools.count(), []

    def log(values: dict[str, Any], weight: Any = None) -> None:
        step = next(steps)
        clones = {name: value.clone() for name, value in values.items()}
        logged.append((step, clones, None if weight is None else weight.clone()))
        if run is not None:
            run.log(values, step=step, weight=weight)

    stages = [weights, values, *([synchronizations, graph] if device.type == "cuda" else [])]
    for stage in stages:
        try:
            result = stage(Training(torch, device), log)
            points = [
                [name, step, repr(float(value)), None if weight is None else float(weight)]
                for step, clones, weight in logged
                for name, value in clones.items()
            ]
            seen[stage.__name__] = {"result": result, "points": points}
        except Exception as error:
            seen[stage.__name__] = {"error": describe(error)}
        logged.clear()


def inject_faults(torch: Any, device: Any, run: Any) -> None:
    """One rank gets a NaN batch, and later the other one stops. The job ends when it is terminated."""
    dist = torch.distributed
    dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
    training = Training(torch, device)
    for step in itertools.count():
        if (dist.get_rank(), step) == (NAN_RANK, NAN_STEP):
            training.inputs.fill_(float("nan"))
        if (dist.get_rank(), step) == (HANG_RANK, HANG_STEP):
            time.sleep(3600)
        run.log({"loss": training.step().item()}, step=step)
        time.sleep(0.02)


def choose_device(torch: Any, kind: str) -> Any:
    if kind == "cpu":
        return torch.device("cpu")
    if not torch.cuda.is_available():
        raise RuntimeError(f"PyTorch {torch.__version__} finds no CUDA device")
    rank, count = int(os.environ.get("LOCAL_RANK", "0")), torch.cuda.device_count()
    if count == 1:
        # NCCL refuses two ranks on one GPU, unless it takes them for two hosts.
        os.environ.update(NCCL_HOSTID=f"rank-{rank}", NCCL_SOCKET_IFNAME="lo", NCCL_IB_DISABLE="1")
    torch.cuda.set_device(rank % count)
    return torch.device("cuda", rank % count)


def platform_of(torch: Any, device: Any) -> dict[str, str]:
    found = {"python": platform.python_version(), "pytorch": torch.__version__}
    if device.type == "cuda":
        found["cuda"] = torch.version.cuda or f"ROCm {torch.version.hip}"
        found["gpu"] = f"{torch.cuda.device_count()} × {torch.cuda.get_device_name(device)}"
        if torch.distributed.is_available() and torch.distributed.is_nccl_available():
            found["nccl"] = ".".join(map(str, torch.cuda.nccl.version()))
    return found


def describe(error: Exception) -> str:
    return f"{type(error).__name__}: {error}".splitlines()[0]


def main(job: str, kind: str) -> None:
    seen: dict[str, Any] = {}
    try:
        import torch

        device, run = choose_device(torch, kind), None
        seen["platform"] = platform_of(torch, device)
        if job != "plain":
            import rankzero

            run = rankzero.init()
        if job == "faults":
            inject_faults(torch, device, run)
        run_stages(torch, device, run, seen)
    except Exception as error:
        seen["error"] = describe(error)
    Path(f"{job}.json").write_text(json.dumps(seen))
    sys.exit("error" in seen)


if __name__ == "__main__":
    main(*sys.argv[1:])
