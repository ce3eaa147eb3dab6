/** A Slurm that stops a job: the run says why, where Slurm does. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { CLI, Place, TRAINER, until } from '../scenario/harness.ts'
import { slurm, type Slurm } from './slurm.ts'

let cluster: Slurm
let place: Place
beforeAll(async () => { cluster = await slurm() })
afterAll(() => cluster?.dispose())
afterEach(() => place?.dispose())

it.each([
  ['scancel', 'killed', undefined, (job: string) => ['scancel', job]],
  ['a requeue', 'preempted', 'requeue', (job: string) => ['scontrol', 'requeue', job]],
  ['a job that is more urgent', 'preempted', 'preemption',
    () => ['srun', '--partition=urgent', '--nodes=2', '--exclusive', 'true']],
] as const)('%s: %s', async (_, status, by, stopping) => {
  place = new Place({ ...cluster.env })
  const script = join(place.root, 'job.sh')
  const env = { ...place.env, ...place.endless }
  const said = Object.entries(env).filter(([name]) => /^(RANKZERO|T_|RZ_|HOME)/.test(name))
    .map(([name, value]) => `export ${name}='${value}'\n`).join('')
  const command = `${process.execPath} ${CLI} run -- ${process.execPath} ${TRAINER}`
  writeFileSync(script, `#!/bin/sh\n${said}${command}\n`)
  const flags = ['--parsable', '--requeue', '--nodes=2', `--output=${place.root}/out`]
  const job = cluster.ask('sbatch', ...flags, script)
  await until('some steps', 60_000, () => place.steps(0) > 20)
  cluster.ask(...stopping(job))
  const ended = await until('the end', 60_000, () => {
    const picture = place.picture()
    return picture?.state === 'ended' && picture
  })
  expect(ended).toMatchObject({ status, stopped: { signal: 'SIGTERM' } })
  expect(ended.stopped!.by).toBe(by)
  if (by === 'requeue') cluster.ask('scancel', job)
})
