/** The probe and the automatic metrics ask nothing of a GPU that could slow or break training. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, type TestContext } from 'vitest'
import { GpuJob, onEachBackend, type Backend } from './kit.ts'

async function run(test: TestContext, backend: Backend, state: 'on' | 'off') {
  const env = { RANKZERO_DIAGNOSIS: state, RANKZERO_AUTO_LOG: state }
  const job = await GpuJob.start(test, ['harmless.py'], { backend, ranks: 2, env })
  const { place } = job
  for (const pause of ['idle', 'capturing']) {
    await job.until(pause, () => [0, 1].every((rank) => existsSync(join(place.root, `${pause}-${rank}`))))
    if (state === 'on') await place.run(['stacks'])
    job.create(`after-${pause}`)
  }
  const { code, stderr } = await job.started.ended
  expect(code, stderr).toBe(0)
  const counts = JSON.parse(readFileSync(join(place.root, 'counts-1.json'), 'utf8')) as Record<string, number>
  const { timing_events: events, ...rest } = counts
  return { place, events: events!, rest }
}

onEachBackend((backend) => {
  it('adds no synchronization, collective, context or graph node, and keeps no memory', async (test) => {
    const [on, off] = await Promise.all([run(test, backend, 'on'), run(test, backend, 'off')])
    expect(off.rest).toMatchObject({ contexts: 0b10, capture_violations: 0, synchronizations: 0 })
    expect(off.rest['megabytes']).toBeLessThan(128)
    expect(on.rest).toEqual(off.rest)
    // 60 steps record about 540 events.
    expect(on.events - off.events).toBeLessThan(360)
    expect(on.place.points('latest', '--metric', 'torch/grad_norm').length).toBeGreaterThan(110)
    expect(on.place.rows('latest', '--metric', 'loss')).toMatchObject([{ step: 59, count: 2 }])
    expect(on.place.status().checksOff).toBeUndefined()
  })

  it('counts no time for a loader that the GPU hides', async (test) => {
    const job = await GpuJob.start(test, ['hidden_loader.py'], { backend, ranks: 1 })
    const { code, stderr } = await job.started.ended
    expect(code, stderr).toBe(0)
    const { data, compute } = job.place.status().phases![0]!.ranks[0]!.meanMs
    expect([data < 50, compute > 1200], `data: ${data} ms, compute: ${compute} ms`).toEqual([true, true])
  })
})
