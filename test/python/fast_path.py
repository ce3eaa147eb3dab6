"""Random log() calls, for fast-path.long.test.ts."""

import random
from fractions import Fraction
from types import MappingProxyType

import numpy as np
import rankzero
import slow_device as slow
import torch
from rankzero._base import device, values
from rankzero._logger import shapes, worker_run

KEYS = ["a", "b", "c", "a/b", "b/c", "d", "e"] * 4 + ["", "a/", 1, "1", None]
VALID = [
    float,
    bool,
    Fraction,
    np.float16,
    np.float32,
    np.float64,
    np.longdouble,
    np.bool_,
    np.array,
    torch.tensor,
    slow.tensor,
    lambda x: int(x * 1000) ** 7,
    lambda x: 10**400,
    lambda x: float("nan"),
    lambda x: np.uint64(2**63 + int(x * 9999)),
    lambda x: np.ma.masked,
    lambda x: torch.tensor([[x]], dtype=torch.bfloat16, requires_grad=True),
    lambda x: torch.tensor(2**60 + int(x * 999)),
    lambda x: slow.tensor(x, torch.float16),
    lambda x: slow.tensor(2**40 + int(x * 999), torch.int64),
]
INVALID = [
    str,
    np.str_,
    np.complex64,
    lambda x: np.timedelta64(1),
    lambda x: torch.ones(2),
    lambda x: torch.tensor(1j),
]


def use_general_path(run):
    """Checks each name and reads each value by itself."""

    def one_by_one(leaves):
        read = [device.begin(each) for each in leaves]
        return [number for number, _ in read], dict(enumerate(cause for _, cause in read)), None

    worker_run.begin_all = one_by_one
    values._add_plain = shapes.Shapes.find_wide = lambda *_: None
    return lambda metrics, **options: run.log(MappingProxyType(metrics), **options)


def main(seed, is_general):
    rng, run = random.Random(seed), rankzero.init()
    log = use_general_path(run) if is_general else run.log
    run.define("a*", best="min")

    def tree(depth):
        return {key: tree(depth - 1) if depth and rng.random() < 0.3 else None for key in rng.sample(KEYS, 3)}

    def fill(node, makers):
        return (
            rng.choice(makers)(rng.random())
            if node is None
            else {key: fill(node[key], makers) for key in node}
        )

    trees = [tree(rng.randrange(3)) for _ in range(30)]
    for step in range(1500):
        metrics = fill(
            rng.choice(trees),
            rng.choice([[float], VALID[3:6], VALID[9:10], VALID, VALID[-2:], VALID + INVALID]),
        )
        log(metrics, step=rng.choice([None, 2 * step]), weight=rng.choice([None, 2]))
        for value in metrics.values():
            if isinstance(value, torch.Tensor):
                value.detach().zero_()
        run._pending.flush()
    print(run.summary.best, slow.stops)
    assert (slow.stacks == 0) == is_general
