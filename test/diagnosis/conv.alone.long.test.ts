/** From torchrun to the stored findings, for four ranks with loader workers and without DDP. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place, Started } from '../scenario/harness.ts'
import { firstFinding, VENV } from './hang-kit.ts'

const TORCHRUN = [join(VENV, 'torchrun'), '--standalone', '--local-addr=127.0.0.1', '--nproc-per-node=4']
const TRAINER = join(import.meta.dirname, 'conv_trainer.py')
const BAD_STEP = 40

let place: Place
beforeEach(() => {
  place = new WheelPlace({ GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' })
})
afterEach(() => place.dispose())

const start = (fault: string, rank: number, ...flags: string[]): Started =>
  place.start(['run', ...flags, '--', ...TORCHRUN, TRAINER, fault, String(rank)])

it('finds nothing in a healthy job whose rank 0 saves checkpoints', async () => {
  const { code, stderr } = await start('none', 0).ended
  expect(code, stderr).toBe(0)
  const { findings, goodput } = place.status()
  expect(findings).toEqual([])
  expect(goodput!.usefulMs).toBeGreaterThan(0)
})

it('finds the rank whose loader workers become slow', async () => {
  const { ended } = start('straggler', 3)
  await firstFinding(place)
  place.stop()
  const { code, stderr } = await ended
  expect(code, stderr).toBe(0)
  const { findings } = place.status()
  expect(findings).toMatchObject([{ kind: 'straggler', ranks: [3], phase: 'data' }])
  expect(Math.abs(findings![0]!.step! - BAD_STEP)).toBeLessThanOrEqual(20)
})

it('finds the rank that hangs while its loader workers are idle', async () => {
  const { code, stderr } = await start('hang', 0, '--on-hang', 'abort').ended
  expect(code, stderr).not.toBe(0)
  const { findings } = place.status()
  expect(findings).toMatchObject([{ kind: 'hang', ranks: [0], step: BAD_STEP, aborted: true }])
  expect(findings![0]!.message).toMatch(/^Rank 0 is stuck in augment .*; ranks 1–3 wait in all_reduce/)
})

it('finds the rank on which a NaN originates', async () => {
  const { code, stderr } = await start('nan', 2).ended
  expect(code, stderr).toBe(0)
  expect(place.status().findings).toMatchObject([{ kind: 'nonfinite', ranks: [2], step: BAD_STEP }])
})

it('finds the rank that fails first', async () => {
  const { code, stderr } = await start('crash', 1).ended
  expect(code, stderr).not.toBe(0)
  const { findings } = place.status()
  expect(findings).toMatchObject([{ kind: 'crash', ranks: [1], step: BAD_STEP }])
  expect(findings![0]!.message).toMatch(/^Rank 1 failed in augment .* RuntimeError: shape/)
})
