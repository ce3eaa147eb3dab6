/** The batch script of the Slurm guide on a real Slurm of two nodes, which crosses its time limit. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Scripts } from '../frameworks/kit.ts'
import { prepare } from '../frameworks/pages-kit.ts'
import { slurm } from '../launchers/slurm.ts'
import { blocksOf, commandsOf, expectShown } from '../pages.ts'
import { until } from '../scenario/harness.ts'

const WAIT_MS = 300_000
const STEPS = 4000

it('trains on two nodes, and continues the same run after a requeue', async () => {
  const [place, cluster] = [new Scripts(), await slurm()]
  onTestFinished(async () => {
    await cluster.dispose()
    place.dispose()
  })
  // Both nodes are this machine, and their names do not resolve.
  const env = {
    ...prepare(place, 'docs/guide/frameworks/pytorch.md'),
    ...cluster.env,
    MASTER_ADDR: 'localhost',
  }
  const [batch, submit, status] = ['#!/bin/bash', 'sbatch ', '$ rankzero status'].map((start) =>
    blocksOf('docs/guide/slurm.md').find(({ text }) => text.startsWith(start)),
  )
  const onCpus = batch!.text.replace(/^#SBATCH --gpus-per-node.*\n/m, '').replace('04:00:00', '00:10:00')
  const train = join(place.root, 'train.py')
  const paced = '    time.sleep(0 if "SLURM_RESTART_COUNT" in os.environ else 0.1)\n    stop = '
  writeFileSync(train, `import time\n${readFileSync(train, 'utf8').replace('    stop = ', paced)}`)
  writeFileSync(join(place.root, 'train.sbatch'), onCpus)
  const submitted = await place.run(['/bin/bash', '-c', submit!.text.replace('100000', String(STEPS))], env)
  const job = /job (\d+)/.exec(submitted.stdout)![1]!
  const state = (): string => /JobState=(\w+)/.exec(cluster.ask('scontrol', 'show', 'job', job))![1]!
  const output = (): string => readFileSync(join(place.root, `slurm-${job}.out`), 'utf8')

  await until(
    'a checkpoint',
    WAIT_MS,
    () => existsSync(join(place.root, `checkpoints/${job}/last.pt`)) || state() === 'FAILED',
  )
  expect(state(), output()).toBe('RUNNING')
  const [typed] = commandsOf(status!.text)
  expectShown(typed!, (await place.run(['/bin/bash', '-c', typed!.command], env)).stdout)
  // Slurm sends the notice at its next check of the time limits.
  cluster.ask('scontrol', 'update', `JobId=${job}`, 'EndTime=now+119')
  await until('the requeue', WAIT_MS, () => state() === 'PENDING')
  expect(place.status()).toMatchObject({ status: 'preempted', requestedStop: { reason: 'SIGTERM' } })
  cluster.ask('scontrol', 'update', `JobId=${job}`, 'TimeLimit=10')
  cluster.release(job)
  await until('the end', WAIT_MS, () => ['COMPLETED', 'FAILED'].includes(state()))

  expect(state(), output()).toBe('COMPLETED')
  expect(place.runs()).toHaveLength(1)
  expect(place.status()).toMatchObject({ status: 'finished', name: `job-${job}`, ranks: 2 })
  expect(place.status().launches).toHaveLength(2)
  const rows = place.rows('latest', '--metric', 'loss')
  expect(rows.filter(({ count }) => count === 2)).toHaveLength(STEPS)
  expect(rows).toHaveLength(STEPS)
  expect(place.rows('latest', '--points', '--metric', 'loss')).toHaveLength(2 * STEPS)

  // Later submissions train from step 0, unless they repeat a key.
  const keyed = blocksOf('docs/guide/slurm.md').find(({ text }) => text.startsWith('RANKZERO_KEY='))!.text
  for (const [key, steps] of [
    ['a', 20],
    ['b', 40],
    ['a', 60],
  ] as const) {
    const command = keyed
      .replace('llama', key)
      .replace('sbatch ', 'sbatch --wait ')
      .replace('100000', `${steps}`)
    expect(await place.run(['/bin/bash', '-c', command], env)).toMatchObject({ code: 0 })
    expect(place.rows(key, '--points', '--metric', 'loss')).toHaveLength(2 * steps)
  }
})
