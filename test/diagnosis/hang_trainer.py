"""A DDP job in which one rank runs the function that argv[1] names at step 5, or before connecting.

With FORK=N it is its own launcher, which saves importing PyTorch N times.
"""

import ctypes
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import torch
import torch.distributed as dist

PAUSE_S = 30


def read_shard() -> None:
    password = "value-of-a-local"  # noqa: F841
    while not Path("continue").exists():
        time.sleep(0.2)


def resolve_host() -> None:
    read_shard()


def hold_gil() -> None:
    libc, mutex = ctypes.PyDLL(None), ctypes.create_string_buffer(64)
    libc.pthread_mutex_lock(mutex)
    libc.pthread_mutex_lock(mutex)


def stop() -> None:
    os.kill(os.getpid(), signal.SIGSTOP)


def download() -> None:
    def write() -> None:
        with open(os.devnull, "wb", buffering=0) as file:
            for _ in range(10 * PAUSE_S):
                file.write(bytes(16384))
                time.sleep(0.1)

    thread = threading.Thread(target=write)
    thread.start()
    thread.join()


def preprocess() -> None:
    code = f"import time\nend = time.time() + {PAUSE_S}\nwhile time.time() < end: pass"
    subprocess.run([sys.executable, "-c", code], check=True)


def train(fault: str) -> None:
    is_faulty = os.environ["RANK"] == os.environ.get("BAD_RANK", "1")
    if is_faulty and fault == "resolve_host":
        resolve_host()
    dist.init_process_group("gloo")
    model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    for step in range(10):
        if is_faulty and step == 5:
            globals()[fault]()
        model(torch.ones(2, 4)).sum().backward()
        optimizer.step()
    dist.barrier()
    dist.destroy_process_group()


def main() -> int:
    size = int(os.environ.get("FORK", 0))
    if size == 0:
        train(sys.argv[1])
        return 0
    import torch._dynamo  # noqa: F401 (optimizers import it on first use)

    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        os.environ.update(
            WORLD_SIZE=str(size), MASTER_ADDR="127.0.0.1", MASTER_PORT=str(free.getsockname()[1])
        )
    for rank in range(size):
        if os.fork() == 0:
            os.environ["RANK"] = str(rank)
            train(sys.argv[1])
            return 0
    statuses = [os.wait()[1] for _ in range(size)]
    return int(any(statuses))


if __name__ == "__main__":
    sys.exit(main())
