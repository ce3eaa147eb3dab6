"""usage: patches.py NAME   Prints, as JSON, what the function NAME finds out about the patches."""

import json
import os
import sys
import types
from importlib import import_module


def start():
    """Starts the probe and the automatic metrics, and imports every module that has a patch."""
    import rankzero
    from rankzero._compat.comet.loss import LossHooks
    from rankzero._diagnosis.patch_table import TARGETS

    run = rankzero.init()
    LossHooks(import_module("torch"))
    for targets in TARGETS.values():
        for _, module, _ in targets:
            import_module(module)
    package = "_rankzero_probe" if "_rankzero_probe" in sys.modules else "rankzero"
    probe = sys.modules[package + "._diagnosis.start"]
    import_module(package + "._diagnosis.clock").clock.start(2, is_from_run=True)
    probe._hooks._wrap_cuda()  # There is no GPU to initialize.
    return run, probe.current()


def is_ours(value):
    function = value if isinstance(value, types.FunctionType) else vars(type(value)).get("__call__")
    return isinstance(function, types.FunctionType) and "/rankzero/_" in function.__code__.co_filename


def replaced():
    """Every function of ours that a module or a class of another package holds."""
    import torch

    start()
    found = {}
    modules = [
        each for name, each in list(sys.modules.items()) if "rankzero" not in name and name != "__main__"
    ]
    classes = [each for module in modules for each in list(vars(module).values())]
    for owner in [*modules, *(each for each in classes if issubclass(type(each), type))]:
        if "rankzero" not in str(getattr(owner, "__module__", "")):
            for name, value in list(vars(owner).items()):
                if type(value) is types.FunctionType and is_ours(value):
                    found[id(value)] = name
    operators = torch.ops._c10d_functional
    wrapped = [name for name in list(operators) if is_ours(getattr(operators, name)._op)]
    hooks = sys.modules["torch.optim.optimizer"]._global_optimizer_post_hooks
    loader = torch.utils.data.dataloader._BaseDataLoaderIter.__next__
    return {
        "names": sorted([*found.values(), *wrapped]),
        "hooks": len(hooks),
        "twice": is_ours(loader.__wrapped__),
    }


def declared():
    from rankzero._diagnosis.patch_table import TABLE, TARGETS

    hooks = [line.split()[0] for line in TABLE.splitlines() if " | Hook" in line]
    paths = [path for name, targets in TARGETS.items() if name not in hooks for _, _, path in targets]
    return sorted(each.partition("(")[0].rpartition(".")[2] for each in paths)


def newer():
    """A later PyTorch, in which one target has a new optional parameter and three have changed."""
    import torch
    import torch._dynamo

    torch.__version__ = type(torch.__version__)("2.99.0")
    original = torch.nn.parallel.DistributedDataParallel._pre_forward
    changed = {}
    if sys.argv[2] == "changed":
        torch.cuda.CUDAGraph.replay = lambda self, times=1: None
        torch.nn.parallel.DistributedDataParallel._pre_forward = lambda self, mode: original(self)
        torch.nn.utils.clip_grad_norm_ = lambda tensors, max_norm: None
        del torch._dynamo.callback.CompilationCallbackHandler.run_end_callbacks
        changed = {"ddp": torch.nn.parallel.DistributedDataParallel._pre_forward}
    run, probe = start()
    run._lifecycle.autolog.report(run)
    is_kept = changed.get("ddp") is torch.nn.parallel.DistributedDataParallel._pre_forward
    return {"off": sorted(probe.disabled), "isKept": is_kept}


def other_device():
    import slow_device
    import torch

    _, probe = start()
    torch.optim.SGD([slow_device.tensor(1.0)], lr=0.1).step()
    return {
        "off": sorted(probe.disabled),
        "cuda": probe.counters[import_module("rankzero._diagnosis.format").CUDA],
    }


def recorder():
    """The variables that are set, by version."""
    from rankzero._diagnosis import flight_recorder
    from torch.torch_version import TorchVersion

    found = {}
    for version in ("2.5.1", "2.7.0", "2.9.1", "2.10.0", "2.16.0"):
        flight_recorder.turn_on(types.SimpleNamespace(__version__=TorchVersion(version)))
        found[version] = [name for name in flight_recorder.SIZE_VARIABLES if os.environ.pop(name, None)]
    return found


print(json.dumps(globals()[sys.argv[1]]()))
