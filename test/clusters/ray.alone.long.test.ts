/**
 * Real Ray jobs with roles. Ray runs in a network namespace that has only loopback, so its usage statistics
 * and cloud detection can reach nothing. Ray gives its node a fixed 30 s to start, which other tests' load
 * can exceed, so this file runs alone.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { environment } from '../frameworks/environment.ts'
import { alone, EXAMPLES } from '../launchers/kit.ts'
import { CLI, Place, until } from '../scenario/harness.ts'
import { expectRows, witnessed } from './witness.ts'

const BY_KEY = { RANKZERO_KEY: 'bandit', RANKZERO_RESUME: 'allow' }
const LOOPBACK_ONLY = ['/usr/bin/unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']

let python: string
let place: Place
beforeAll(async () => {
  python = await environment('ray', 'newest')
})
beforeEach(() => {
  place = new Place({ ...alone, RAY_USAGE_STATS_ENABLED: '0', RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER: '0' })
})
afterEach(() => place?.dispose())

async function runJob(command: string[], env: NodeJS.ProcessEnv): Promise<void> {
  const folders = { T_WITNESS: place.root, RAY_TMPDIR: place.root }
  const { code, stderr } = await place.run([...LOOPBACK_ONLY, ...command], { ...folders, ...env })
  expect(code, stderr).toBe(0)
  expect(place.runs(), stderr).toHaveLength(1)
  await until('the end of the run', 120_000, () => place.picture()?.state === 'ended')
}

it.each([
  ['by its key', [], BY_KEY],
  ['under rankzero run', [process.execPath, CLI, 'run', '--'], {}],
])('learners and a rollout pool that loses a worker find one run %s', async (_, supervisor, env) => {
  await runJob([...supervisor, python, join(import.meta.dirname, 'ray_job.py')], env)
  const pid = Number(readFileSync(join(place.root, 'victim'), 'utf8'))
  expect(place.status()).toMatchObject({ status: 'finished', ranks: 2, failed: [{ role: 'rollout', pid }] })
  const points = witnessed(place)
  expect(points.filter(({ role }) => role === 'rollout')).toHaveLength(3 * 8 + 2 * 3)
  expectRows(place, points)
})

it('the script of the RayJob example gives one run', async () => {
  await runJob([python, join(EXAMPLES, 'kubernetes/ray_roles.py')], BY_KEY)
  expect(place.status()).toMatchObject({ status: 'finished', ranks: 2, failed: [] })
  const counts = place.rows('bandit', '--metric', 'reward').map(({ count }) => count)
  expect(counts).toEqual(Array.from({ length: 20 }, () => 3))
})
