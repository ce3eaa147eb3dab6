/** Two trainings that look like a crash and its retry under --resume, from the wheel. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { BIN, WheelPlace } from '../packages/wheel.ts'
import { script } from '../python/kit.ts'

const TRAINER = `
import os, rankzero
seed = int(os.environ["SEED"])
rankzero.init().log({"loss": seed}, step=0)
assert seed == 2
`

it('warns that a launch replaced a metric, and names the export that has the values', async () => {
  const place = new WheelPlace({ RANKZERO_EXIT_TIMEOUT: '60', RANKZERO_PROVENANCE: 'no' })
  onTestFinished(() => place.dispose())
  const job = ['sh', '-c', 'SEED=1 "$@"; SEED=2 "$@"', 'sh', join(BIN, 'python'), script(place, TRAINER)]
  const { stderr } = await place.run(['run', '--key', 'k', '--resume', 'allow', '--', ...job])
  const warnings = [...stderr.matchAll(/launch 2 replaced the values of 'loss' .* in: rankzero (.*)/g)]
  expect(warnings, stderr).toHaveLength(1)
  const [warning, command] = warnings[0]!
  expect((await place.run(['status'])).stdout).toContain(warning)
  const lines = (await place.run(command!.split(' '))).stdout.trim().split('\n')
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { value: 1, superseded: true },
    { value: 2 },
  ])
})
