"""Two ranks give DTensors and precomputed histograms to the run and to the drop-ins (media.long.test.ts)."""

import rankzero
import torch
import torch.distributed as dist
from rankzero import wandb
from rankzero.tensorboard import SummaryWriter
from torch.distributed.tensor import DTensor, Partial, Replicate, Shard, distribute_tensor, init_device_mesh

dist.init_process_group("gloo")
mesh = init_device_mesh("cpu", (2,))
wandb.init()
run, writer = rankzero.init(), SummaryWriter()
values = torch.arange(64.0).reshape(8, 8)
tensors = {
    "plain": values,
    "replicated": distribute_tensor(values, mesh, [Replicate()]),
    "sharded": distribute_tensor(values, mesh, [Shard(0)]),
    "partial": DTensor.from_local(values, mesh, [Partial()]),
}
for name in ("sharded", "partial"):
    run.histogram(name, [tensors[name]], step=0)

# On one rank only: a collective would hang.
if dist.get_rank() == 0:
    for name, tensor in tensors.items():
        run.image("image_" + name, tensor)
        run.table("table_" + name, tensor)
    run.table("cell", [[tensors["sharded"].sum()]])
    wandb.log({"wandb": wandb.Image(tensors["sharded"])})
    writer.add_images("writer", tensors["sharded"])
    writer.add_image("image_transposed", values.T[None], 0, dataformats="CWH")
    writer.add_histogram_raw("raw", -1, 2, 5, 1.5, 7.25, torch.tensor([-9, 0, 1e30]), [0, 2, 3], 0)
    wandb.log({"np": wandb.Histogram(np_histogram=torch.histogram(values, 4))})
dist.barrier()
dist.destroy_process_group()
