import { expect, it } from 'vitest'
import { VersionMetrics } from '../../lib/aggregator/artifacts/version-metrics.ts'
import type { Registry } from '../../lib/artifact/registry.ts'
import type { MetricsUpdate } from '../../lib/artifact/types.ts'
import { Kind } from '../../lib/record/index.ts'
import { deliver, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'

it('gives a version the metrics of its step when their row closes, and when they come late', () => {
  const [fast, slow] = launchOf(2, 1000) as [Trainer, Trainer]
  const desk = newDesk().join(fast).join(slow)
  const metrics = new VersionMetrics('r', desk.ledger, desk.state)
  const updated = (): unknown[] => {
    const updates: MetricsUpdate[] = []
    const registry: Partial<Registry> = { setMetrics: (all) => void updates.push(...all) }
    desk.decide()
    if (metrics.isStale()) metrics.update(registry as Registry)
    return updates.map((update) => update.metrics)
  }
  desk.take(fast.train(0, 6, () => ({ loss: 1 }))).take(slow.train(0, 2, () => ({ loss: 3 })))
  desk.note('version', { name: 'model', version: 1, step: 5, at: desk.now, missing: [], parts: [] })
  expect(updated()).toEqual([{}])
  expect(updated()).toEqual([])
  // The row closes although nothing more is logged at its step.
  desk.take(slow.train(6, 6, () => ({ loss: 3 })))
  expect(updated()).toEqual([{ loss: 1 }])
  expect(updated()).toEqual([])
  desk.take(fast.train(5, 5, () => ({ val: 2 }))).drain()
  expect(updated()).toEqual([{ loss: 1, val: 2 }])
})

it.each([
  ['right', 1_000_000, 0],
  ['far behind', -1_000_000, 0],
  ['within the first job', 2, 0],
  ['stepped back before each save', 1_000_000, -50],
])('gives each version the metrics of its own job if the clock of a resume is %s', (_, shift, jump) => {
  const desk = newDesk()
  const metrics = new VersionMetrics('r', desk.ledger, desk.state)
  const initial = [0, 1].map((jobs) => {
    const start = (rank: number): Trainer =>
      new Trainer(rank, 2, 2_000_000 + jobs * shift, { follows: { jobs, processes: 2 * jobs } })
    const [saver, peer] = [start(0), start(1)]
    for (const [rank, one] of [saver, peer].entries()) {
      if (jobs > 0) one.resume(0)
      one.train(0, 6, () => ({ loss: 10 * jobs + rank }))
    }
    const call = { name: 'net', type: 'model', step: 5, call: 0, path: '/net' }
    saver.say(Kind.artifact, call, saver.time + 1 + jump)
    const part = {
      of: saver.origin.instance,
      seq: saver.seq,
      list: { size: 1, sha256: `${jobs}`.repeat(64) },
    }
    deliver(desk, [saver, peer]).note('part', part).drain()
    return desk.state.artifacts.due(true).map((due) => {
      const values = metrics.initial(due)
      desk.note('version', { ...due, version: jobs + 1 })
      return values
    })
  })
  const updates: MetricsUpdate[] = []
  const registry: Partial<Registry> = { setMetrics: (all) => void updates.push(...all) }
  metrics.update(registry as Registry)
  expect(updates.map((update) => update.metrics)).toEqual([{ loss: 0.5 }, { loss: 10.5 }])
  expect(initial.flat()).toEqual([{ loss: 0.5 }, { loss: 10.5 }])
})
