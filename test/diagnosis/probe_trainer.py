"""Two-rank jobs for probe.alone.long.test.ts, one per argument. Each rank prints a line of JSON."""

import contextlib
import copy
import hashlib
import io
import itertools
import json
import os
import sys
import time
import traceback
import warnings
from collections.abc import Callable
from typing import Any

import torch
import torch._dynamo
import torch.distributed as dist
from torch import nn
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader

STEPS, DELAY_S = 6, 0.2


def network() -> nn.Module:
    return nn.Sequential(nn.Linear(8, 16), nn.BatchNorm1d(16), nn.Dropout(0.1), nn.Linear(16, 1))


def batches(count: int = STEPS, workers: int = 0) -> Any:
    return DataLoader(torch.randn(4 * count, 8) + dist.get_rank(), 4, shuffle=True, num_workers=workers)


def delay() -> None:
    """Rank 1 is slow. It sleeps before each collective, and rank 0 waits for it there."""
    time.sleep(DELAY_S * dist.get_rank())


def digest(model: nn.Module) -> dict[str, Any]:
    tensors = [each.to_local() if hasattr(each, "to_local") else each for each in model.state_dict().values()]
    content = b"".join(each.numpy().tobytes() for each in [*tensors, torch.get_rng_state()])
    return {"weights": hashlib.sha256(content).hexdigest()}


def train(model: Any, step: Callable[[Any], Any] = lambda optimizer: optimizer.step) -> dict[str, Any]:
    optimizer = torch.optim.Adam(model.parameters())
    run_step = step(optimizer)
    for batch in batches():
        delay()
        loss = model(batch).square().mean()
        delay()
        loss.backward()
        run_step()
        optimizer.zero_grad()
    return digest(model)


def ddp() -> dict[str, Any]:
    model = DistributedDataParallel(network())
    result = train(model)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        saved = io.BytesIO()
        torch.save([copy.deepcopy(model.module), model, dist.init_process_group], saved)
    return {**result, "isPortable": b"rankzero" not in saved.getvalue()}


def fsdp() -> dict[str, Any]:
    model = network()
    mesh = dist.device_mesh.init_device_mesh("cpu", (2,))
    fully_shard(model[0], mesh=mesh)
    return train(fully_shard(model, mesh=mesh))


def accumulation() -> dict[str, Any]:
    """Also has two optimizers and a loader worker."""
    model = DistributedDataParallel(network())
    optimizers = [torch.optim.SGD(model.module[index].parameters(), lr=0.1) for index in (0, 3)]
    for number, batch in enumerate(batches(2 * STEPS, workers=1), 1):
        delay()
        with model.no_sync() if number % 2 else contextlib.nullcontext():
            model(batch).square().mean().backward()
        if number % 2 == 0:
            for optimizer in optimizers:
                optimizer.step()
            model.zero_grad()
    return digest(model)


def by_hand() -> dict[str, Any]:
    model = network()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for batch in batches():
        model(batch).square().mean().backward()
        delay()
        for work in [dist.all_reduce(each.grad, async_op=True) for each in model.parameters()]:
            work.wait()
        optimizer.step()
        optimizer.zero_grad()
        delay()
        dist.barrier()
    return digest(model)


def compiled() -> dict[str, Any]:
    """Compiles DDP, the optimizer, a collective, and a function that breaks the graph to load a batch."""
    model = torch.compile(DistributedDataParallel(network()), backend="aot_eager")

    def reduce(tensor: Any) -> Any:
        dist.all_reduce(tensor)
        return tensor + 1

    loader = iter(batches())
    load = torch.compile(lambda: next(loader).sin(), backend="eager")

    def stepper(optimizer: Any) -> Callable[[], None]:
        compiled_step, calls = torch.compile(optimizer.step, backend="eager"), itertools.count()

        def step() -> None:
            if next(calls) >= 2:  # Late, so that a timing sample includes the compilation.
                torch.compile(reduce, backend="eager", fullgraph=True)(load())
            compiled_step()

        return step

    result = train(model, stepper)
    counters = torch._dynamo.utils.counters
    breaks, graphs = sum(counters["graph_break"].values()), counters["stats"]["unique_graphs"]
    return {**result, "breaks": breaks, "graphs": graphs}


def subclass() -> dict[str, Any]:
    """pybind11 must not mistake a wrapper for an override, and a traceback must not show one."""

    class Group(dist.ProcessGroup):  # type: ignore[misc]
        pass

    errors = []
    calls: list[Callable[[], Any]] = [
        lambda: Group(0, 1).allreduce([torch.ones(1)]),
        lambda: dist.Work.wait("no work"),
    ]
    for call in calls:
        try:
            call()
        except Exception as error:
            frames = [each.name for each in traceback.extract_tb(error.__traceback__)]
            errors.append([type(error).__name__, frames])
    return {"errors": errors}


def main() -> None:
    for name in sys.argv[1:]:
        for rank in range(2):
            if os.fork() == 0:
                os.environ["RANKZERO_ROLE"] = name
                dist.init_process_group("gloo", "file://" + os.path.abspath(name), rank=rank, world_size=2)
                torch.manual_seed(0)
                result = globals()[name]()
                dist.barrier()
                dist.destroy_process_group()
                os.write(1, (json.dumps({"job": name, "rank": rank, **result}) + "\n").encode())
                os._exit(0)
        if sum(os.wait()[1] for _ in range(2)):
            sys.exit("%s failed" % name)


if __name__ == "__main__":
    main()
