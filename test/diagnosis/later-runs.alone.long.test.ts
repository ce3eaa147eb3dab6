/** What becomes of a finding when its run is synced, resumed or forked, and when one job has several runs. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'

let place: Place
beforeEach(() => {
  place = new WheelPlace({ RANKZERO_PROVENANCE: '0' })
})
afterEach(() => place.dispose())

function run(flags: string[], script: string) {
  writeFileSync(join(place.root, 'train.py'), `import rankzero\n${script}`)
  return place.run(['run', '--nproc', '1', ...flags, '--', 'python3', 'train.py'])
}

test('a finding survives sync and resume unchanged, and a fork does not inherit it', async () => {
  await run([], 'rankzero.init().log({"loss": 1.0}, step=0)\nraise KeyError("shard")')
  const { run: id, findings } = place.picture()!
  expect(findings).toMatchObject([
    { kind: 'crash', traceback: expect.stringContaining('KeyError') as unknown },
  ])
  await place.run(['sync', id])
  expect(place.status(id).findings).toEqual(findings)

  const healthy = 'rankzero.init().log({"loss": 0.5}, step=1)'
  await run(['--resume', id], healthy)
  const resumed = place.status(id)
  expect(resumed.status).toBe('finished')
  expect(resumed.findings).toMatchObject([{ id: findings![0]!.id, traceback: findings![0]!.traceback }])

  await run(['--fork-from', id, '--fork-step', '1'], healthy)
  expect(place.status()).toMatchObject({ fork: { run: id }, findings: [] })
})

test('under a supervisor, a crash belongs to the run that was open', async () => {
  await run([], 'rankzero.init(name="first").end()\nrankzero.init(name="second")\nraise KeyError("shard")')
  const findings = Object.fromEntries(
    place.runs().map((id) => [place.status(id).name, place.status(id).findings]),
  )
  const traceback = expect.stringContaining('KeyError') as unknown
  expect(findings).toMatchObject({ first: [], second: [{ kind: 'crash', traceback }] })
  expect(place.runs().map((id) => place.status(id).status)).toEqual(['finished', 'failed'])
  await expect.poll(() => place.shmFiles().filter((name) => name.endsWith('.probe'))).toEqual([])
})
