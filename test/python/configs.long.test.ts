/** Configs of OmegaConf, pydantic and attrs, and DTensors and patched functions of PyTorch. */
import { expect, it } from 'vitest'
import { Kind, type Bodies } from '../../lib/record/index.ts'
import { leave, VENV_PYTHON } from './kit.ts'

it('config libraries can be nested in one another', () => {
  const { journals: [left], stderr, stdout } = leave(`
import argparse, pickle, typing, attrs, pydantic, pydantic.v1, rankzero
from omegaconf import OmegaConf
class Old(pydantic.v1.BaseModel):
    depth: int = 2
class Model(pydantic.BaseModel, extra="allow"):
    hydra: typing.Any
    key: pydantic.SecretStr = pydantic.SecretStr("hunter2")
    hidden: int = pydantic.Field(1, exclude=True)
    @pydantic.computed_field
    def broken(self) -> int: raise KeyError("x")
@attrs.define
class Job:
    model: Model
    args: argparse.Namespace
hydra = OmegaConf.create({"dims": [64, "\${lr}", "???"], "lr": 0.1, "home": "\${oc.env:NOT_SET}"})
run = rankzero.init(config=Job(Model(hydra=hydra, more=Old()), argparse.Namespace(seed=1)))
run.config.update(OmegaConf.create({"resume": "???"}))
print(b"rankzero" in pickle.dumps(run.config["resume"]), run.config.args.seed)
`, {}, VENV_PYTHON)
  expect((left!.taken[0]!.body as Bodies['open']).config, stderr).toEqual({
    model: {
      hydra: { dims: [64, 0.1, '???'], lr: 0.1, home: '${oc.env:NOT_SET}' }, key: '**********',
      more: { depth: 2 }, broken: '[threw]',
    },
    args: { seed: 1 },
  })
  expect(stdout).toBe('False 1\n')
  expect(stderr.match(/'[\w.]+'(?= cannot be read)/g))
    .toEqual(["'model.hydra.dims'", "'model.hydra.home'", "'model.broken'", "'resume'"])
})

it('a partial DTensor is refused everywhere, and clip_grad_norm_ stays picklable', () => {
  const { journals, stderr, status } = leave(`
import inspect, os, pickle, time, torch, rankzero
import torch.distributed as dist
from torch.distributed.tensor import DTensor, Partial, Shard, distribute_tensor, init_device_mesh
from torch.nn.utils import clip_grad_norm_ as before
rank = int(os.fork() == 0)
dist.init_process_group("gloo", init_method="file://" + os.path.abspath("store"), rank=rank, world_size=2)
mesh = init_device_mesh("cpu", (2,))
shards = distribute_tensor(torch.ones(2), mesh, [Shard(0)])
part, whole = shards.sum(), shards.sum().redistribute(mesh, [torch.distributed.tensor.Replicate()])
norm = DTensor.from_local(torch.tensor(3.0), mesh, [Partial()])
# Rank 1 leaves, so any collective from here on would fail.
dist.barrier()
if rank: os._exit(0)
os.wait()
run = rankzero.init(rank=0, world_size=1)
run.log({"part": part, "shards": shards, "whole": whole}, step=0, weight=part)
run.summary["sum"] = part
while torch.nn.utils.clip_grad_norm_ is before or run._lifecycle.autolog is None: time.sleep(0.05)
for each in (before, torch.nn.utils.clip_grad_norm_):
    assert pickle.loads(pickle.dumps(each)) is each and inspect.signature(each) == inspect.signature(before)
optimizer = torch.optim.SGD([torch.nn.Parameter(torch.ones(1))], lr=0.5)
for _ in range(3):
    run._lifecycle.autolog._norm = norm  # As clip_grad_norm_ of PyTorch 2.9 returns it under FSDP2.
    optimizer.step()
`, { GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' }, VENV_PYTHON)
  expect(status, stderr).toBe(0)
  const { taken, logged, refused } = journals[0]!
  const bodies = (wanted: Kind): unknown[] =>
    taken.filter(({ kind }) => kind === wanted).map(({ body }) => body)
  expect((bodies(Kind.layout) as Bodies['layout'][]).map(({ names }) => names))
    .toEqual([['whole'], ['torch/lr'], ['torch/step_ms', 'torch/data_ms', 'torch/lr']])
  expect([logged[0], refused]).toEqual([[0, [2]], { partial: 2 }])
  expect(taken.find(({ kind }) => kind === Kind.values)!.weight).toBe(1)
  expect(bodies(Kind.facts)).toEqual([{ summary: { sum: '[partial]' } }])
  for (const part of ['full_tensor()', 'partial weight', 'torch/grad_norm']) expect(stderr).toContain(part)
})
