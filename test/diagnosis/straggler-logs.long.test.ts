/** Stragglers in real jobs that use neither PyTorch nor collectives. */
import { resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'

const TRAINER = `
import time, rankzero
run = rankzero.init()
for step in range(25):
    time.sleep(0.2 if run.rank == 1 else 0.04)
    run.log({"loss": 1}, step=step)
`

test.each<[string, (place: Place) => string[]]>([
  ['Node', () => [process.execPath, resolve(import.meta.dirname, '../scenario/unwell.js')]],
  ['Python', (place) => [PYTHON, script(place, TRAINER)]],
])('a short %s run still names its slow rank after it has ended', async (_, command) => {
  const place = new WheelPlace()
  onTestFinished(() => place.dispose())
  const env = { ...envOf(place), T_STEPS: '25', T_MS: '40', T_SLOW: '1:200' }
  expect((await place.start(['run', '--nproc', '2', '--', ...command(place)], env).ended).code).toBe(0)
  const { state, findings, health } = place.status()
  expect(state).toBe('ended')
  expect(findings).toMatchObject([{ kind: 'straggler', ranks: [1] }])
  expect(health.stragglers).toMatchObject([{ rank: 1, finding: findings![0]!.id }])
})
