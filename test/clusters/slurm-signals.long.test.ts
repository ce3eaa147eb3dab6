/** Jobs on a real Slurm that signals only the batch shell and the tasks, as its default does. */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { present } from '../../lib/base/assert.ts'
import { Scripts } from '../frameworks/kit.ts'
import { prepare } from '../frameworks/pages-kit.ts'
import { slurm } from '../launchers/slurm.ts'
import { blocksOf } from '../pages.ts'
import { until } from '../scenario/harness.ts'
import { hosts } from '../setup/netns.ts'

const GUIDE = 'docs/guide/slurm.md'
const SCRIPT = 'docs/guide/frameworks/pytorch.md'
const WAIT_MS = 300_000
const STEPS = 600

async function lab() {
  const net = await hosts(2)
  const cluster = await slurm(net, 'tasks')
  const place = new Scripts()
  onTestFinished(async () => {
    await cluster.dispose()
    net.dispose()
    place.dispose()
  })
  const env = { ...place.env, ...prepare(place, SCRIPT), ...cluster.env, GLOO_SOCKET_IFNAME: 'eth0' }
  const path = (name: string): string => join(place.root, name)
  const read = (name: string): string => (existsSync(path(name)) ? readFileSync(path(name), 'utf8') : '')
  const shell = async (command: string): Promise<string> => {
    const { code, stdout, stderr } = await net.start(
      0,
      ['bash', '-c', `cd '${place.root}' && ${command}`],
      env,
    ).ended
    expect(code, stderr).toBe(0)
    return stdout.trim()
  }
  const submit = async (args: string) => {
    const id = await shell(`sbatch --parsable ${args}`)
    const state = () => /JobState=(\w+)/.exec(cluster.ask('scontrol', 'show', 'job', id))?.[1] ?? ''
    const isOver = (): boolean => ['COMPLETED', 'FAILED', 'CANCELLED'].includes(state())
    const reach = async (wanted: string, isReady = () => true): Promise<void> => {
      await until(wanted, WAIT_MS, () => isOver() || (state() === wanted && isReady()))
      expect(state(), read(`slurm-${id}.out`)).toBe(wanted)
    }
    return { id, reach, release: () => cluster.release(id) }
  }
  return { place, cluster, path, read, shell, submit }
}

it('saves at two preemptions, repeats no step, and ends like an uninterrupted job', async () => {
  const { place, path, read, shell, submit } = await lab()
  const recipe = present(
    blocksOf(GUIDE).find(({ text }) => text.includes('# preemptible.sbatch')),
    'the recipe',
  )
  const onCpus = recipe.text.replace(/^#SBATCH --gpus-per-node.*\n/m, '').replace('04:00:00', '00:10:00')
  writeFileSync(path('job.sbatch'), onCpus)
  cpSync(join(import.meta.dirname, 'preempted_ddp.py'), path('train.py'))
  for (const folder of ['preempted', 'plain']) mkdirSync(path(folder))
  writeFileSync(path('preempted/slow'), '')

  const job = await submit(`job.sbatch ${STEPS} preempted`)
  for (const round of [1, 2]) {
    const before = read('preempted/steps-0').length
    await job.reach('RUNNING', () => read('preempted/steps-0').length > before + 10)
    const urgent = await submit('--partition urgent --nodes 2 --exclusive --wrap true')
    await job.reach('PENDING')
    expect(place.status()).toMatchObject({ status: 'preempted' })
    await urgent.reach('COMPLETED')
    if (round === 2) rmSync(path('preempted/slow'))
    job.release()
  }
  await job.reach('COMPLETED')

  await shell(`torchrun --standalone --nproc-per-node 2 train.py ${STEPS} plain`)
  for (const name of ['steps-0', 'steps-1', 'weights-0', 'weights-1']) {
    expect(read(`plain/${name}`)).not.toBe('')
    expect(read(`preempted/${name}`)).toBe(read(`plain/${name}`))
  }
  const [own = ''] = place.runs()
  expect(place.runs()).toHaveLength(2)
  expect(place.status(own)).toMatchObject({ status: 'finished', ranks: 2, launches: { length: 3 } })
  const losses = (run: string) => place.rows(run, '--metric', 'loss').map(({ step, value }) => [step, value])
  expect(losses(own)).toEqual(losses('latest'))
})

const LIGHTNING = `
import os, time, lightning as L, torch
from rankzero.lightning import RankzeroLogger

class Model(L.LightningModule):
    def __init__(self):
        super().__init__()
        self.net = torch.nn.Linear(4, 1)
    def training_step(self, batch):
        if "SLURM_RESTART_COUNT" not in os.environ:
            time.sleep(0.2)
            if self.global_step == 5:
                open("training", "w").write("yes")
        elif not os.path.exists("resumed"):
            open("resumed", "w").write(str(self.global_step))
        self.log("loss", loss := self.net(batch).square().mean())
        return loss
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)

trainer = L.Trainer(max_steps=500, logger=RankzeroLogger(), log_every_n_steps=1, enable_checkpointing=False)
trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(1000, 4)))
`

it("lets Lightning's own handler save and requeue the job", async () => {
  const { place, cluster, path, read, submit } = await lab()
  writeFileSync(path('train.py'), LIGHTNING)
  const job = await submit("--requeue --open-mode append --wrap 'srun rankzero run -- python train.py'")
  await job.reach('RUNNING', () => read('training') !== '')
  cluster.ask('scancel', '--signal=USR1', job.id)
  await job.reach('PENDING')
  job.release()
  await job.reach('COMPLETED')
  expect(Number(read('resumed'))).toBeGreaterThanOrEqual(5)
  expect(place.runs()).toHaveLength(1)
  expect(place.status()).toMatchObject({ status: 'finished', launches: { length: 2 } })
})
