"""usage: differential.py cpu|cuda   Runs every workload on two ranks, and writes `outcomes.json`.

Under `rankzero run`, each rank also calls `init()`. Otherwise, rankzero is not imported.
"""

import hashlib
import json
import multiprocessing
import os
import sys
from pathlib import Path

import torch
import torch._dynamo
import torch.distributed as dist
import workloads

KIND = sys.argv[1]
CALLS = ("synchronizations", "collectives", "captures", "graph_nodes", "capture_violations", "contexts")


def digest(tensors):
    local = [each.to_local() if hasattr(each, "to_local") else each for each in tensors]
    return hashlib.sha256(b"".join(each.cpu().numpy().tobytes() for each in local)).hexdigest()


def observe(model, device):
    counters = torch._dynamo.utils.counters
    seen = {
        **workloads.facts,
        "graphs": workloads.graphs,
        "breaks": sum(counters["graph_break"].values()),
        "random": digest([torch.get_rng_state()]),
    }
    if KIND == "cpu":
        return {**seen, "weights": digest(model.state_dict().values())}
    import simulated

    seen["cuda"] = digest([torch.cuda.get_rng_state(device)])
    if simulated.IS_SIMULATED:
        return {**seen, **{name: simulated.count(name) for name in CALLS}}
    return {**seen, "weights": digest(model.state_dict().values())}


def run_rank(workload, rank, folder):
    os.chdir(folder)
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE="2", CUDASIM_DIR=str(folder))
    os.environ["RANKZERO_ROLE"] = workload.__name__
    device, backend = torch.device("cpu"), "gloo"
    if workload is workloads.unselected_device:
        device = torch.device("cuda", rank + 1)
    elif KIND == "cuda":
        import simulated

        device, backend = simulated.select_gpu(), "nccl"
    dist.init_process_group(backend, "file://%s/store" % folder, rank=rank, world_size=2)
    if "RANKZERO_MEETING" in os.environ:
        import rankzero

        rankzero.init()
        if "RANKZERO_TAKE" in os.environ:
            import comet_ml

            comet_ml.start()
            sys.modules["rankzero._compat.comet.loss"].EVERY = 1  # The workloads have only a few steps.
    torch.manual_seed(0)
    Path("rank-%d.json" % rank).write_text(json.dumps(observe(workload(device), device)))
    dist.barrier()
    dist.destroy_process_group()


def run(workload):
    folder = Path(workload.__name__).absolute()
    folder.mkdir()
    context = multiprocessing.get_context("fork")
    ranks = [context.Process(target=run_rank, args=(workload, rank, folder)) for rank in range(2)]
    for each in ranks:
        each.start()
    for each in ranks:
        each.join()
    seen = [json.loads(path.read_text()) for path in sorted(folder.glob("rank-*.json"))]
    return {"exits": [each.exitcode for each in ranks], "ranks": seen}


Path("outcomes.json").write_text(json.dumps({each.__name__: run(each) for each in workloads.WORKLOADS[KIND]}))
