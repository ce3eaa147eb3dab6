"""What the training scripts on the simulated GPU share. Everything else in them is ordinary CUDA code.

A test starts a fault by creating a file with its name. FAULTY is the rank that has it.
hardware.py runs the same scripts on real GPUs, whose number is GPUS.
"""

import ctypes
import multiprocessing
import os
import socket
import sys
import time
from multiprocessing.connection import wait
from pathlib import Path

import torch
import torch.distributed as dist

_library = ctypes.CDLL("libcuda.so.1")
IS_SIMULATED = hasattr(_library, "cudasim_count")
if IS_SIMULATED:
    _library.cudasim_count.restype = ctypes.c_int64
GPUS = int(os.environ.get("GPUS", "8"))
CYCLES_PER_MS = 1e6 if IS_SIMULATED else 2e6
STEP_MS = 100


def count(name):
    """A counter of the simulator, such as `kernels`; NaN on hardware. `contexts` has a bit per GPU."""
    return _library.cudasim_count(name.encode()) if IS_SIMULATED else float("nan")


def fail_device():
    """An uncorrectable ECC error. On hardware, a device-side assert."""
    if IS_SIMULATED:
        _library.cudasim_fail(214)
    else:
        torch._assert_async(torch.zeros((), device="cuda"))


def rank():
    return int(os.environ.get("RANK", "0"))


def has_fault(name):
    return rank() == int(os.environ["FAULTY"]) and os.path.exists(name)


def launch(main):
    """Forks RANKS processes, so that PyTorch is imported once. Under torchrun, it only calls `main`."""
    if "RANK" in os.environ:
        return main()
    import torch._dynamo  # noqa: F401  The first optimizer would import it in every rank.

    size = os.environ["RANKS"]
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = str(server.getsockname()[1])
    os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT=port, WORLD_SIZE=size, LOCAL_WORLD_SIZE=size)

    def begin_rank(number):
        os.environ.update(RANK=str(number), LOCAL_RANK=str(number))
        main()

    context = multiprocessing.get_context("fork")
    running = [context.Process(target=begin_rank, args=(number,)) for number in range(int(size))]
    for each in running:
        each.start()
    while running:
        ended = wait([each.sentinel for each in running], timeout=1)
        for each in [each for each in running if each.sentinel in ended or not each.is_alive()]:
            each.join()
            running.remove(each)
            if each.exitcode:
                for other in running:
                    other.terminate()
                sys.exit(1)


def select_gpu():
    if int(os.environ["WORLD_SIZE"]) > GPUS:
        # NCCL refuses two ranks on one GPU, unless it takes them for two hosts.
        os.environ.update(NCCL_HOSTID=f"rank-{rank()}", NCCL_SOCKET_IFNAME="lo", NCCL_IB_DISABLE="1")
    torch.cuda.set_device(rank() % GPUS)
    return torch.device("cuda", rank() % GPUS)


def connect(**options):
    device = select_gpu()
    dist.init_process_group("nccl", **options)
    return device


def compute(ms):
    """Queues a kernel of this length, or three times as long on a slow GPU."""
    torch.cuda._sleep(int(ms * CYCLES_PER_MS * (3 if has_fault("slow_gpu") else 1)))


def read_shard():
    if has_fault("slow_loader"):
        time.sleep(4 * STEP_MS / 1000)
    if has_fault("hang"):
        Path("stuck").write_text(str(os.getpid()))
        time.sleep(3600)


class _Work(torch.autograd.Function):
    @staticmethod
    def forward(context, values, ms):
        context.ms = ms
        compute(ms / 3)
        return values.clone()

    @staticmethod
    def backward(context, gradient):
        compute(context.ms * 2 / 3)
        return gradient, None


class Layer(torch.nn.Linear):
    """Takes `ms` on the GPU for its forward and backward pass together."""

    def __init__(self, ms):
        super().__init__(16, 16)
        self.ms = ms

    def forward(self, values):
        return _Work.apply(super().forward(values), self.ms)


def model(ms=STEP_MS, layers=2):
    return torch.nn.Sequential(*(Layer(ms / layers) for _ in range(layers)))


class Batches(torch.utils.data.Dataset):
    def __init__(self, steps=100_000, ms=0):
        self.steps, self.ms = steps, ms

    def __len__(self):
        return self.steps

    def __getitem__(self, index):
        if index < 8:
            Path("loading").touch()
        read_shard()
        time.sleep(self.ms / 1000)
        return torch.full((4, 16), float(10 * index + rank()))


def batches(steps=100_000, ms=0, workers=0):
    """Yields (step, batch on the GPU) from a DataLoader that takes `ms` per batch."""
    loader = torch.utils.data.DataLoader(Batches(steps, ms), batch_size=None, num_workers=workers)
    for step, batch in enumerate(loader):
        yield step, batch.pin_memory().to(rank() % GPUS, non_blocking=True)


def train_step(module, optimizer, batch):
    optimizer.zero_grad()
    loss = module(batch).sum()
    loss.backward()
    optimizer.step()
    return loss
