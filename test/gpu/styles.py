"""usage: styles.py STYLE   Trains for ever in one style of parallelism, with 100 ms of work per step."""

import sys

import simulated as sim
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel


def optimizer_of(parameters):
    return torch.optim.SGD(parameters, lr=0.1)


def train(model):
    optimizer = optimizer_of(model.parameters())
    for _, batch in sim.batches():
        sim.train_step(model, optimizer, batch).item()


def ddp(device):
    # Each layer gets a bucket of its own.
    train(DistributedDataParallel(sim.model().to(device), bucket_cap_mb=0.001))


def accumulation(device):
    """Its ranks block in `synchronize()`."""
    model = DistributedDataParallel(sim.model(sim.STEP_MS / 2).to(device))
    optimizer = optimizer_of(model.parameters())
    for step, batch in sim.batches():
        if step % 2 == 0:
            with model.no_sync():
                model(batch).sum().backward()
        else:
            model(batch).sum().backward()
            optimizer.step()
            optimizer.zero_grad()
            torch.cuda.synchronize()


def run_ahead(device):
    """Its hosts block only when their launch queues are full."""
    model = DistributedDataParallel(sim.model().to(device))
    optimizer = optimizer_of(model.parameters())
    for _, batch in sim.batches():
        sim.train_step(model, optimizer, batch)


def fsdp1(device):
    from torch.distributed.fsdp import FullyShardedDataParallel
    from torch.distributed.fsdp.wrap import ModuleWrapPolicy

    policy = ModuleWrapPolicy([sim.Layer])
    train(FullyShardedDataParallel(sim.model(layers=4).to(device), auto_wrap_policy=policy, device_id=device))


def fsdp2(device):
    from torch.distributed._composable.fsdp import fully_shard

    model = sim.model(layers=4).to(device)
    for module in (*model, model):
        fully_shard(module)
    train(model)


def main_parameters(device):
    """As in Megatron, the optimizer has copies of the parameters. As in ZeRO, it steps once per group."""
    model = sim.model().to(device)
    copies = [each.detach().clone() for each in model.parameters()]
    optimizer = optimizer_of([{"params": [each]} for each in copies])
    groups = optimizer.param_groups
    for _, batch in sim.batches():
        model.zero_grad()
        model(batch).sum().backward()
        for copy, parameter in zip(copies, model.parameters()):
            dist.all_reduce(parameter.grad)
            copy.grad = parameter.grad
        copies[0].grad.sum().item()
        for group in groups:
            optimizer.param_groups = [group]
            optimizer.step()
        optimizer.param_groups = groups


def tensor_parallel(device):
    """So many collectives that only some steps are timed. They are called as a compiled graph does it."""
    import torch.distributed._functional_collectives

    operators, group = torch.ops._c10d_functional, dist.group.WORLD.group_name
    model = sim.model(0).to(device)
    optimizer = optimizer_of(model.parameters())
    for _, batch in sim.batches():
        for _ in range(20):
            sim.compute(sim.STEP_MS / 20)
            batch = operators.wait_tensor.default(operators.all_reduce.default(batch, "sum", group))
        sim.train_step(model, optimizer, batch).item()


def graph(device):
    """The whole step is one CUDA graph, with its collectives and its optimizer."""
    model = sim.model().to(device)
    optimizer = optimizer_of(model.parameters())
    inputs = torch.zeros(4, 16, device=device)

    def step():
        loss = model(inputs).sum()
        loss.backward()
        for parameter in model.parameters():
            dist.all_reduce(parameter.grad)
        optimizer.step()
        return loss.detach()

    with torch.cuda.stream(torch.cuda.Stream()):
        step()
    captured = torch.cuda.CUDAGraph()
    with torch.cuda.graph(captured, capture_error_mode="thread_local"):
        loss = step()
    for _, batch in sim.batches():
        inputs.copy_(batch)
        captured.replay()
        loss.item()


def pipeline(device):
    model = sim.model().to(device)
    optimizer = optimizer_of(model.parameters())
    size = dist.get_world_size()
    for _, batch in sim.batches():
        send = dist.P2POp(dist.isend, batch, (sim.rank() + 1) % size)
        receive = dist.P2POp(dist.irecv, torch.empty_like(batch), (sim.rank() - 1) % size)
        for work in dist.batch_isend_irecv([send, receive]):
            work.wait()
        sim.train_step(model, optimizer, batch).item()


def subgroups(device):
    """Four ranks in a grid, whose rows and columns each have a group."""
    rows, columns = [[0, 1], [2, 3]], [[0, 2], [1, 3]]
    row, column = [dist.new_subgroups_by_enumeration(each)[0] for each in (rows, columns)]
    model = DistributedDataParallel(sim.model().to(device), process_group=column)
    optimizer = optimizer_of(model.parameters())
    for _, batch in sim.batches():
        dist.all_reduce(batch, group=row)
        sim.train_step(model, optimizer, batch).item()


sim.launch(lambda: globals()[sys.argv[1]](sim.connect()))
