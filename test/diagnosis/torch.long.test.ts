/** The whole path of diagnosis, from a PyTorch job that never imports rankzero to the status. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Stack } from '../../lib/record/diagnosis.ts'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'
import { firstFinding, startJob } from './hang-kit.ts'

let place: Place
beforeEach(() => void (place = new WheelPlace()))
afterEach(() => place.dispose())

it('reports a hang, shows the stacks, and resolves the hang when the job continues', async () => {
  const job = startJob(place, 'read_shard')
  const message = new RegExp(
    String.raw`^Rank 1 is stuck in read_shard \(hang_trainer\.py:\d+\) at optimizer step 5; ` +
      'ranks 0, 2 wait in all_reduce$',
  )
  expect(await firstFinding(place)).toMatchObject({
    ranks: [1],
    step: 5,
    message: expect.stringMatching(message),
  })

  const { stdout } = await place.run(['stacks'])
  expect(stdout).toMatch(/^rank 1\n[^]*, in read_shard\n[^]*\nranks 0, 2: in all_reduce\n/)
  expect(stdout).not.toMatch(/value-of-a-local|_diagnosis/)
  const { stacks } = place.json<{ stacks: Stack[] }>(['stacks', '--json'])
  expect(stacks).toMatchObject([{ ranks: [1] }, { ranks: [0, 2], collective: 'all_reduce' }])

  writeFileSync(join(place.root, 'continue'), '')
  expect((await job.ended).code).toBe(0)
  expect(place.status().findings).toMatchObject([{ kind: 'hang', resolvedAt: expect.any(Number) }])
  expect(await place.run(['stacks'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('no longer running'),
  })
})
