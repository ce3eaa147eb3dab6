"""usage: computed.py NAME cuda|cpu   A job of one rank whose values matter, so the simulator cannot run it.

It writes what it has logged and a digest of its weights to `truth.json`. It imports rankzero only under
`rankzero run`.
"""

import hashlib
import json
import os
import sys
import time
from pathlib import Path

import torch
import torch._inductor.config
from torch import nn

NAME, DEVICE = sys.argv[1], torch.device(sys.argv[2])
# Inductor otherwise chooses its reductions by timing them, so two runs may round differently.
torch._inductor.config.deterministic = True
logged = []
run = None


def log(name, step, value):
    logged.append((name, step, value.detach().clone()))
    if run is not None:
        run.log({name: value}, step=step)


def network():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(32, 128), nn.LayerNorm(128), nn.GELU(), nn.Linear(128, 1)).to(DEVICE)


def loss_of(model, batch):
    return (model(batch) - batch.sum(1, keepdim=True)).square().mean()


def batches(count):
    for step, batch in enumerate(torch.utils.data.DataLoader(torch.randn(16 * count, 32), 16)):
        yield step, batch.to(DEVICE, non_blocking=True)


def inductor():
    model = network()
    optimizer = torch.optim.AdamW(model.parameters(), lr=torch.tensor(1e-3))
    forward, update = torch.compile(loss_of, fullgraph=True), torch.compile(optimizer.step)
    for step, batch in batches(50):
        optimizer.zero_grad()
        loss = forward(model, batch)
        loss.backward()
        update()
        log("loss", step, loss)
    return model


def graph_trees():
    """Each replay overwrites the last loss, and each new batch size records another graph."""
    model = network()
    optimizer, forward = torch.optim.AdamW(model.parameters()), torch.compile(loss_of, mode="reduce-overhead")
    for step, batch in batches(150):
        torch.compiler.cudagraph_mark_step_begin()
        optimizer.zero_grad()
        loss = forward(model, batch[: 4 * (1 + step // 50)])
        loss.backward()
        optimizer.step()
        log("loss", step, loss)
    assert torch._dynamo.utils.counters["inductor"]["cudagraph_skips"] == 0 or DEVICE.type == "cpu"
    return model


def mixed_precision():
    """The first gradients overflow, as the scaler intends. That is no finding."""
    model, scaler = network(), torch.amp.GradScaler(DEVICE.type, init_scale=2.0**28)
    optimizer = torch.optim.AdamW(model.parameters(), fused=True)
    for step, batch in batches(100):
        optimizer.zero_grad()
        with torch.autocast(DEVICE.type, torch.float16):
            loss = loss_of(model, batch)
        scaler.scale(loss).backward()
        scaler.step(optimizer)
        scaler.update()
        log("loss", step, loss)
    assert scaler.get_scale() < 2.0**28
    return model


def side_stream():
    stream = torch.cuda.Stream()
    for step in range(100):
        with torch.cuda.stream(stream):
            torch.cuda._sleep(4_000_000)
            log("side", step, torch.full((), step / 7, device=DEVICE))
        with torch.inference_mode():
            log("inference", step, torch.full((), step / 3, device=DEVICE))
    torch.cuda.synchronize()


def jax_arrays():
    """The next step overwrites the logged array."""
    os.environ.update(XLA_PYTHON_CLIENT_PREALLOCATE="false", JAX_PLATFORMS=DEVICE.type)
    import jax

    update = jax.jit(lambda state, count: (jax.numpy.tanh(state @ state), count + 1), donate_argnums=(0, 1))
    size = 256 if DEVICE.type == "cpu" else 4096
    state, count = jax.numpy.eye(size), jax.numpy.zeros(())
    for step in range(100):
        state, count = update(state, count)
        logged.append(("count", step, step + 1))
        if run is not None:
            run.log({"count": count}, step=step)


def gpu_memory():
    """Holds 2 GiB while `nvidia-smi` is sampled."""
    model, held = network(), torch.ones(2**31, dtype=torch.uint8, device=DEVICE)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    for step, batch in batches(60):
        loss_of(model, batch).backward()
        optimizer.step()
        log("held", step, held[0])
        time.sleep(0.1)
    return model


def main():
    global run
    if "RANKZERO_MEETING" in os.environ:
        import rankzero

        run = rankzero.init()
    model = globals()[NAME]()
    weights = [] if model is None else [each.tolist() for each in model.parameters()]
    points = [[name, step, float(value)] for name, step, value in logged]
    truth = {"points": points, "weights": hashlib.sha256(repr(weights).encode()).hexdigest()}
    Path("truth.json").write_text(json.dumps(truth))


main()
