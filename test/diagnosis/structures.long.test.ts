/** Findings in jobs with logging parents, several runs per process, or several optimizers. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Place, Ended } from '../scenario/harness.ts'

let place: Place
beforeEach(() => {
  place = new WheelPlace({ GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1', RANKZERO_PROVENANCE: 'no' })
})
afterEach(() => place.dispose())

const run = (name: string): Promise<Ended> =>
  place.run(['run', '--', VENV_PYTHON, join(import.meta.dirname, 'structures.py'), name])

for (const [kind, names] of [
  ['crash', ['logging_parent', 'logging_rank_zero']],
  ['nonfinite', ['second_optimizer', 'first_optimizer']],
  ['nonfinite', ['main_parameters']],
] as const) {
  it.each(names)(`%s: has one ${kind} finding, for rank 1 at step 12`, async (name) => {
    const { stderr } = await run(name)
    expect(place.status().findings, stderr).toMatchObject([{ kind, ranks: [1], step: 12 }])
  })
}

it('does not take the shared prompts of GRPO for duplicate data', async () => {
  expect((await run('shared_prompts')).code).toBe(0)
  expect(place.status().findings).toEqual([])
})

it('gives each run of one process its own findings, status, goodput and automatic metrics', async () => {
  expect((await run('trials')).code).toBe(1)
  const statuses = place.runs().map((id) => place.status(id))
  expect(Object.fromEntries(statuses.map((one) => [one.name, one]))).toMatchObject({
    first: { status: 'finished', findings: [] },
    nan: { status: 'finished', findings: [{ kind: 'nonfinite', step: 10 }] },
    failing: {
      status: 'failed',
      findings: [{ kind: 'crash', step: 7, traceback: expect.stringContaining('bad sample') }],
    },
    last: { status: 'finished', findings: [] },
  })
  for (const { goodput, startedAt, endedAt, metrics } of statuses) {
    expect(goodput!.wallMs).toBeLessThan(endedAt! - startedAt + 1000)
    expect(metrics.map(({ metric }) => metric)).toContain('torch/lr')
  }
  await expect.poll(() => place.shmFiles().filter((name) => name.endsWith('.probe'))).toEqual([])
})

it('says once that the automatic metrics are off, and lists them in the status', async () => {
  const { code, stderr } = await run('broken_metric')
  expect(code).toBe(0)
  expect(stderr.match(/the check 'automatic_metrics' is off on rank 0 \(KeyError: 'lr'\)/g)).toHaveLength(1)
  expect(place.status().checksOff).toMatchObject([{ check: 'automatic_metrics', reason: "KeyError: 'lr'" }])
})
