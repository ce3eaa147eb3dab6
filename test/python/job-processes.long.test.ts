/** What the processes of a job tell about themselves: their GPUs, and that a pool ends them. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'
import { PYTHON, script } from './kit.ts'

let place: Place
beforeEach(() => void (place = new WheelPlace({ RANKZERO_PROVENANCE: 'no' })))
afterEach(() => place.dispose())

const POOL = `import multiprocessing, sys, time, rankzero
def begin(barrier):
    rankzero.init(role="rollout", rank="auto").log({"reward": 1})
    rankzero.run.id
    barrier.wait()
if __name__ == "__main__":
    method, mode = sys.argv[1:]
    if mode != "alone":
        rankzero.init().log({"loss": 1})
    context = multiprocessing.get_context(method)
    barrier = context.Barrier(3)
    with context.Pool(2, begin, (barrier,)) as pool:
        barrier.wait()
        pool.map_async(time.sleep, [600, 600], 1)
        time.sleep(0.5)
`

it.each([
  ['fork', 'beside a trainer'],
  ['spawn', 'alone'],
])('the workers that a Pool terminates have not failed (%s, %s)', async (...args) => {
  const { code, stderr } = await place.run(['run', '--', PYTHON, script(place, POOL), ...args])
  expect([code, stderr]).toEqual([0, expect.not.stringContaining('fail')])
  const { status, failed, roles } = place.status()
  expect([status, failed, roles?.at(-1)]).toMatchObject(['finished', [], { pool: 2, status: 'finished' }])
})

it('samples only the GPUs that the script has chosen', async () => {
  const bin = join(place.root, 'bin')
  mkdirSync(bin)
  const rows = 'for id in 0 1 2; do echo "$id, 9, 1, 2, 70, 50, 1410, 0x0, 0, 0, GPU-$id"; done'
  writeFileSync(join(bin, 'nvidia-smi'), `#!/bin/sh\n${rows}\n`, { mode: 0o755 })
  const code = `import os, time, rankzero
os.environ["CUDA_VISIBLE_DEVICES"] = "2"
rankzero.init()
while not os.path.exists("done"): time.sleep(0.05)`
  const job = place.start(['run', '--', PYTHON, script(place, code)], {
    PATH: `${bin}:${process.env['PATH']}`,
  })
  const names = (): string[] => Object.keys(place.picture()?.nodes?.[0]?.values ?? {})
  await expect.poll(names, { timeout: 60_000 }).toContain('gpu/2/clock/sm')
  expect(names().filter((name) => /^gpu\/[01]/.test(name))).toEqual([])
  writeFileSync(join(place.root, 'done'), '')
  await job.ended
})
