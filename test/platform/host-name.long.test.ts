/** macOS renames a machine when it joins another network. Each job here has a UTS namespace of its own. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON } from '../python/kit.ts'
import { until, type Ended } from '../scenario/harness.ts'

const TRIALS = `
import socket, rankzero
for trial in range(2):
    with rankzero.init(name="trial-%d" % trial) as run:
        socket.sethostname("network-%d" % trial)
        for step in range(5): run.log({"loss": step}, step=step)
        print(run.artifact("model", b"weights %d" % trial).wait(60))`

const NODE_TRIALS = `
import { execFileSync } from 'node:child_process'
import { init } from '${join(import.meta.dirname, '../../dist/index.js')}'
for (const trial of [0, 1]) {
  const run = init({ name: 'trial-' + trial })
  execFileSync('hostname', ['network-' + trial])
  for (let step = 0; step < 5; step++) run.log({ loss: step }, { step })
  console.log(await run.artifact('model', Buffer.from('weights ' + trial)).wait(60_000))
  await run.end()
}`

let place: WheelPlace
beforeEach(() => {
  place = new WheelPlace()
  writeFileSync(join(place.root, 'trials.py'), TRIALS)
  writeFileSync(join(place.root, 'trials.mjs'), NODE_TRIALS)
})
afterEach(() => place.dispose())

const onHost = (name: string, command: string[], env: NodeJS.ProcessEnv = {}): Promise<Ended> =>
  place.run(['/usr/bin/unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name, ...command], {
    ...envOf(place),
    ...env,
  })

it.each([
  ['a wrapped script', [RANKZERO, 'run', '--', PYTHON, 'trials.py']],
  ['an unwrapped script', [PYTHON, 'trials.py']],
  ['a Node script', [process.execPath, 'trials.mjs']],
])('%s stores every trial while its host is renamed', async (_, command) => {
  const { stdout, stderr } = await onHost('laptop', command)
  expect(stdout, stderr).toBe('model:1\nmodel:2\n')
  expect(place.runs()).toHaveLength(2)
  for (const run of place.runs()) {
    await until('the end of the run', 60_000, () => place.picture(run)?.state === 'ended')
    expect(place.picture(run)).toMatchObject({ status: 'finished', members: [{ host: 'laptop' }] })
    expect(place.points(run, '--metric', 'loss')).toHaveLength(5)
  }
})

it('a container below the job has its own name', async () => {
  const script = 'import rankzero; print(rankzero.init(mode="disabled").node)'
  const container = ['unshare', '--uts', 'sh', '-c', `hostname pod && ${PYTHON} -c '${script}'`]
  const { stdout, stderr } = await onHost('laptop', [RANKZERO, 'run', '--', ...container])
  expect(stdout, stderr).toBe('pod\n')
})

it('sync delivers what a job has left under an earlier name', async () => {
  const script = 'import os, rankzero; rankzero.init().log({"loss": 1}); os._exit(0)'
  await onHost('laptop', [PYTHON, '-c', script], { RANKZERO_CLI: '/bin/true' })
  expect(place.runs()).toEqual([])
  const { stdout, stderr } = await onHost('renamed', [RANKZERO, 'sync', '--all'])
  expect(place.points('latest', '--metric', 'loss'), stdout + stderr).toMatchObject([{ value: 1 }])
})
