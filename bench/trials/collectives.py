"""Steps with 1,000 asynchronous all-reduces on a simulated GPU. Prints the main thread's CPU time per step.

Each collective follows a kernel of 0.5 ms, as in a tensor-parallel model.
"""

import json
import os
import time

import torch
import torch.distributed as dist

COLLECTIVES, KERNEL_NS, WARM_UP_STEPS, STEPS = 1000, 500_000, 34, 128


def main() -> None:
    device = torch.device("cuda", int(os.environ["LOCAL_RANK"]))
    torch.cuda.set_device(device)
    dist.init_process_group("nccl")
    model, values = torch.nn.Linear(16, 16).to(device), torch.ones(4, 16, device=device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    started = wall = 0.0
    for step in range(WARM_UP_STEPS + STEPS):
        if step == WARM_UP_STEPS:
            started, wall = time.thread_time(), time.perf_counter()
        for _ in range(COLLECTIVES):
            torch.cuda._sleep(KERNEL_NS)
            dist.all_reduce(values, async_op=True).wait()
        optimizer.zero_grad()
        model(values).sum().backward()
        optimizer.step()
        torch.cuda.synchronize()
    micros, step_micros = (
        1e6 * each / STEPS for each in (time.thread_time() - started, time.perf_counter() - wall)
    )
    dist.destroy_process_group()
    print(
        json.dumps({"micros": micros, "stepMicros": step_micros, "isProbed": "RANKZERO_PROBE" in os.environ})
    )


main()
