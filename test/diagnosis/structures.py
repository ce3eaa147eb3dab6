"""usage: structures.py NAME   Jobs whose processes are not simply one rank and one run each."""

import os
import socket
import sys

import rankzero
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

torch.cuda.is_current_stream_capturing = lambda: False  # It needs a CUDA driver.


def batch(is_bad=False):
    return torch.randn(4, 4) * (float("nan") if is_bad else 1)


def learn(optimizer, loss):
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()


def fork_ranks(ranks, train):
    with socket.create_server(("127.0.0.1", 0)) as server:
        os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT=str(server.getsockname()[1]))

    def begin(index):
        connect(ranks[index], train)

    return torch.multiprocessing.start_processes(begin, nprocs=len(ranks), join=False, start_method="fork")


def connect(rank, train):
    dist.init_process_group("gloo", rank=rank, world_size=2)
    torch.manual_seed(rank)
    train(rank)
    dist.barrier()
    dist.destroy_process_group()


def on_two_ranks(train):
    ranks = fork_ranks([0, 1], train)
    while not ranks.join():
        pass


def fail_on_rank_one(rank):
    model = DistributedDataParallel(torch.nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    for step in range(20):
        if (rank, step) == (1, 12):
            raise ValueError("bad sample")
        learn(optimizer, model(batch()).square().mean())


def logging_parent():
    rankzero.init()
    on_two_ranks(fail_on_rank_one)


def logging_rank_zero():
    """As under Lightning, rank 0 logs before it starts the others."""
    rankzero.init()
    fork_ranks([1], fail_on_rank_one)
    connect(0, fail_on_rank_one)


def trials():
    """As Hydra does, it keeps the exception of a trial, and raises it after the last one."""
    errors = []
    for name in ("first", "nan", "failing", "last"):
        try:
            with rankzero.init(name=name) as run:
                model = torch.nn.Linear(4, 1)
                optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
                for step in range(20):
                    if (name, step) == ("failing", 7):
                        raise ValueError("bad sample")
                    learn(optimizer, model(batch((name, step) == ("nan", 10))).square().mean())
                    run.log({"epoch": 0}, step=step)
                    run.id  # noqa: B018  The run has begun before it ends.
        except ValueError as error:
            errors.append(error)
    raise errors[0]


def gan(faulty):
    def train(rank):
        models = [DistributedDataParallel(torch.nn.Linear(4, 1)) for _ in range(2)]
        optimizers = [torch.optim.SGD(each.parameters(), lr=0.01) for each in models]
        for step in range(20):
            for index, (model, optimizer) in enumerate(zip(models, optimizers)):
                learn(optimizer, model(batch((rank, step, index) == (1, 12, faulty))).square().mean())

    on_two_ranks(train)


def first_optimizer():
    gan(0)


def second_optimizer():
    gan(1)


def main_parameters():
    def train(rank):
        run = rankzero.init()
        model = torch.nn.Linear(4, 1)
        copies = [each.detach().clone() for each in model.parameters()]
        optimizer = torch.optim.SGD(copies, lr=0.01)
        for step in range(20):
            model.zero_grad()
            loss = model(batch((rank, step) == (1, 12))).square().mean()
            loss.backward()
            for copy, parameter in zip(copies, model.parameters()):
                dist.all_reduce(parameter.grad)
                copy.grad = parameter.grad
            optimizer.step()
            run.log({"loss": loss}, step=step)

    on_two_ranks(train)


def shared_prompts():
    """As in GRPO before its first reward: both ranks load the same prompts, and have no gradient."""

    def train(_):
        model = DistributedDataParallel(torch.nn.Linear(4, 1))
        optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
        for _ in torch.utils.data.DataLoader(["prompt %d" % number for number in range(20)]):
            learn(optimizer, 0 * model(batch()).sum())

    on_two_ranks(train)


def broken_metric():
    class WithoutRate(torch.optim.Optimizer):
        def step(self):
            pass

    run = rankzero.init()
    optimizer = WithoutRate([torch.zeros(1, requires_grad=True)], {})
    for step in range(5):
        run.log({"loss": 1}, step=step)
        run.id  # noqa: B018  The automatic metrics begin in another thread.
        optimizer.step()


globals()[sys.argv[1]]()
