"""Fakes of the values that users log, so that the tests need neither NumPy nor PyTorch."""

import signal
import sys
from types import SimpleNamespace


class Array:
    """Like a NumPy array. `item()` returns `content`, or raises it."""

    mask = None

    def __init__(self, content, **attributes):
        self.content = content
        vars(self).update(attributes)

    def item(self):
        if isinstance(self.content, Exception):
            raise self.content
        return self.content


class Tensor(Array):
    is_cpu, dtype, ndim, shape = True, "float32", 0, ()
    device = SimpleNamespace(type="cpu")


class GpuTensor(Tensor):
    is_cpu = False
    device = type("Device", (), {"type": "cuda"})()


class DTensor:
    """Each dimension of the mesh is given as its size and whether it is replicated."""

    device_mesh = placements = None

    def __init__(self, local, *dimensions):
        self.local = local
        self.device_mesh = SimpleNamespace(size=lambda at: dimensions[at][0])
        self.placements = [SimpleNamespace(is_replicate=lambda on=on: on) for _, on in dimensions]

    def to_local(self):
        return self.local


class Lookup:
    """A mapping by its methods alone."""

    def keys(self):
        return ["a"]

    def __getitem__(self, key):
        return 1


class Fragile(dict):
    def __getitem__(self, key):
        return 1 / super().__getitem__(key)


def nested(levels, leaf, kind=dict):
    return leaf if levels == 0 else kind(k=nested(levels - 1, leaf, kind))


def interrupt_by_signal(test):
    """Returns a function during which a signal handler raises TimeoutError."""

    def handler(*_):
        raise TimeoutError

    test.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, handler))
    return lambda *_: signal.raise_signal(signal.SIGUSR1)


def fake_module(test, name, module):
    """Unlike `mock.patch.dict`, this keeps the modules that the client imports during the test."""
    if name in sys.modules:
        test.addCleanup(sys.modules.__setitem__, name, sys.modules[name])
    else:
        test.addCleanup(sys.modules.pop, name)
    sys.modules[name] = module
