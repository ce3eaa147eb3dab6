"""Healthy training jobs of two ranks, for differential.py. Each takes its device and returns its model."""

import copy
import gc
import os
import sys
import weakref

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel
from torch.utils.checkpoint import checkpoint

STEPS = 4
IS_OLDEST = torch.__version__ < "2.6"
graphs = []
"""The code of every graph that Dynamo has compiled."""
facts = {}
"""Whatever else a workload wants compared."""


def recording(graph, _):
    graphs.append(graph.code)
    return graph


def network(device):
    return nn.Sequential(nn.Linear(8, 16), nn.Tanh(), nn.Linear(16, 1)).to(device)


def batches(device, count=STEPS):
    data = torch.randn(4 * count, 8) + dist.get_rank()
    for batch in torch.utils.data.DataLoader(data, 4, shuffle=True):
        yield (batch if device.type == "cpu" else batch.pin_memory()).to(device, non_blocking=True)


def train(device, model, optimizer=None, forward=None, step=None):
    optimizer = optimizer or torch.optim.AdamW(model.parameters())
    for batch in batches(device):
        optimizer.zero_grad()
        (forward or model)(batch).square().mean().backward()
        (step or optimizer.step)()
    return model


class SignDescent(torch.optim.Optimizer):
    """Unlike PyTorch's own optimizers, it compiles without a graph break."""

    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.1})

    @torch.no_grad()
    def step(self):
        for group in self.param_groups:
            for parameter in group["params"]:
                parameter.sub_(parameter.grad.sign(), alpha=group["lr"])


def ddp(device):
    return train(device, DistributedDataParallel(nn.Sequential(nn.Dropout(), network(device))))


def accumulation_and_clipping(device):
    model = DistributedDataParallel(network(device))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for batch in batches(device, 30):
        with model.no_sync():
            model(batch).sum().backward()
        model(batch).sum().backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        optimizer.zero_grad()
    return model


def fp16_hook(device):
    model = DistributedDataParallel(network(device))
    model.register_comm_hook(None, default_hooks.fp16_compress_hook)
    return train(device, model)


def power_sgd_hook(device):
    model = DistributedDataParallel(network(device))
    model.register_comm_hook(
        powerSGD_hook.PowerSGDState(None, start_powerSGD_iter=2), powerSGD_hook.powerSGD_hook
    )
    return train(device, model)


def fsdp2(device):
    from torch.distributed._composable.fsdp import fully_shard

    model, mesh = network(device), dist.device_mesh.init_device_mesh(device.type, (2,))
    fully_shard(model[0], mesh=mesh)
    return train(device, fully_shard(model, mesh=mesh))


def activation_checkpointing(device):
    model = nn.Sequential(nn.Dropout(), network(device))

    def block(values):
        dist.all_reduce(values.detach().clone())
        return model(values)

    return train(device, model, forward=lambda batch: checkpoint(block, batch, use_reentrant=False))


def offloading(device):
    """The optimizer frees its parameters within its step, and the script deletes it while they are freed."""
    model = network(device)
    optimizer, saved = torch.optim.SGD(model.parameters(), lr=0.1), {}

    def offload(*_):
        for each in model.parameters():
            saved[each] = each.detach().clone()
            each.untyped_storage().resize_(0)

    def load(*_):
        for each, values in saved.items():
            each.untyped_storage().resize_(values.untyped_storage().nbytes())
            each.data.copy_(values)

    model.register_forward_pre_hook(load)
    optimizer.register_step_post_hook(offload)
    train(device, model, optimizer)
    del optimizer
    gc.collect()
    load()
    return model


def async_save(device):
    model, hosts, saving = DistributedDataParallel(network(device)), dist.new_group(backend="gloo"), []
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)

    def step():
        optimizer.step()
        while saving:
            saving.pop().result()
        saving.append(dcp.async_save(model.state_dict(), checkpoint_id="checkpoint", process_group=hosts))

    train(device, model, optimizer, step=step)
    saving.pop().result()
    return model


def compiled_model(device):
    return train(device, torch.compile(DistributedDataParallel(network(device)), backend=recording))


def compiled_adam(device):
    model = network(device)
    optimizer = torch.optim.Adam(model.parameters())
    return train(device, model, optimizer, step=torch.compile(optimizer.step, backend=recording))


def compiled_full_step(device):
    model = network(device)
    optimizer = SignDescent(model.parameters())

    def step(optimizer):
        if not IS_OLDEST:  # It cannot compile this function.
            nn.utils.clip_grad_norm_(optimizer.param_groups[0]["params"], 1.0)
        optimizer.step()

    compiled = torch.compile(step, backend=recording, fullgraph=True)
    train(device, model, optimizer, step=lambda: compiled(optimizer))
    weak, optimizer = weakref.ref(optimizer), None
    gc.collect()
    facts["is_freed"] = weak() is None
    return model


def compiled_collective(device):
    def forward(batch):
        total = batch.clone()
        dist.all_reduce(total)
        return model(total)

    model = network(device)
    return train(device, model, forward=torch.compile(forward, backend=recording, fullgraph=True))


def compiled_autograd(device):
    """It begins after two eager steps."""
    from torch._dynamo import compiled_autograd as autograd

    def compiler(graph):
        graphs.append(graph.code)
        return torch.compile(graph, backend=recording)

    model = network(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for step, batch in enumerate(batches(device, 5)):
        optimizer.zero_grad()
        loss = model(batch).sum()
        if step < 2:
            loss.backward()
        else:
            with (getattr(autograd, "_enable", None) or autograd.enable)(compiler):
                loss.backward()
        optimizer.step()
    return model


def cuda_graph(device):
    model, inputs = network(device), torch.zeros(4, 8, device=device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)

    def step():
        model(inputs).sum().backward()
        for parameter in model.parameters():
            dist.all_reduce(parameter.grad, async_op=True).wait()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()

    with torch.cuda.stream(torch.cuda.Stream()):
        for _ in range(2):
            step()
    graph = torch.cuda.CUDAGraph()
    with torch.cuda.graph(graph, capture_error_mode="thread_local"):
        step()
    for batch in batches(device):
        inputs.copy_(batch)
        graph.replay()
    return model


def scaled_loss(device):
    model, scaler = network(device), torch.amp.GradScaler(device.type)
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-9)
    for batch in batches(device):
        scaler.scale(model(batch).sum()).backward()
        optimizer.step()
    return model


def copied_model(device):
    return train(device, copy.deepcopy(train(device, network(device))))


def unselected_device(device):
    """On GPUs 1 and 2, without `set_device`. With AdamW, PyTorch itself would create a context on GPU 0."""
    model = network(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for _ in range(30):
        loss = model(torch.ones(4, 8, device=device)).sum()
        loss.backward()
        optimizer.step()
        if "rankzero" in sys.modules:
            sys.modules["rankzero"].log({"loss": loss})
        loss.item()
    return model


def exit_status(device):
    train(device, network(device))
    raise SystemExit(3)


ON_BOTH = [
    *(ddp, accumulation_and_clipping, fp16_hook, fsdp2, activation_checkpointing, offloading, async_save),
    *(compiled_model, compiled_adam, compiled_full_step, compiled_collective, compiled_autograd),
    *(scaled_loss, copied_model, exit_status),
]
WORKLOADS = {"cpu": [*ON_BOTH, power_sgd_hook], "cuda": [*ON_BOTH, cuda_graph, unselected_device]}
if IS_OLDEST:  # Its FSDP2 needs CUDA.
    WORKLOADS["cpu"].remove(fsdp2)
if int(os.environ.get("GPUS", "8")) < 3:
    WORKLOADS["cuda"].remove(unselected_device)
