/** A DDP job on two nodes, in which one rank's data loading becomes slow. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { RANKZERO } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import { TwoHosts } from '../scenario/two-hosts.ts'

/** It never imports rankzero, and averages its gradients by hand. */
const SCRIPT = `
import os, time, torch, torch.distributed as dist
os.chdir(os.path.dirname(__file__))

class Samples(torch.utils.data.IterableDataset):
    def __iter__(self):
        for step in range(10000):
            time.sleep(0.15 if dist.get_rank() == 1 and step >= 60 else 0.005)
            yield torch.randn(8, 4)

dist.init_process_group("gloo")
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
for parameter in model.parameters():
    dist.broadcast(parameter.data, 0)
for batch in torch.utils.data.DataLoader(Samples(), batch_size=None):
    time.sleep(0.02)
    model(batch).square().mean().backward()
    for parameter in model.parameters():
        dist.all_reduce(parameter.grad)
    optimizer.step()
    optimizer.zero_grad()
    stop = torch.tensor(int(os.path.exists("stop")))
    dist.all_reduce(stop)
    if stop:
        break
dist.destroy_process_group()
`

test('a straggler on another node is named with its phase and step, also after the run', async () => {
  const two = await TwoHosts.make({ shared: false, metrics: 0, steps: 0, rate: 0 })
  onTestFinished(() => two.dispose())
  const { place, net } = two
  const path = join(place.root, 'train.py')
  writeFileSync(path, SCRIPT)
  const jobs = [0, 1].map((rank) => {
    const launcher = { RANK: `${rank}`, WORLD_SIZE: '2', MASTER_ADDR: net.name(0), MASTER_PORT: '29512' }
    const env = { ...two.envOf(rank), ...launcher, GLOO_SOCKET_IFNAME: 'eth0', OMP_NUM_THREADS: '1' }
    return net.start(rank, [RANKZERO, 'run', '--', VENV_PYTHON, path], env)
  })
  const finding = await until('the finding', 240_000, () => place.picture()?.findings?.[0])
  expect(finding).toMatchObject({ kind: 'straggler', ranks: [1], phase: 'data' })
  expect(finding.message).toContain(net.name(1))
  expect(Math.abs(finding.step! - 60)).toBeLessThanOrEqual(20)

  place.stop()
  await Promise.all(jobs.map(({ ended }) => ended))
  await expect.poll(() => place.picture()).toMatchObject({ state: 'ended', findings: [{ id: finding.id }] })
}, 300_000)
