import { expect, it } from 'vitest'
import { VersionMetrics } from '../../lib/aggregator/version-metrics.ts'
import type { Registry } from '../../lib/artifact/registry.ts'
import type { MetricsUpdate } from '../../lib/artifact/types.ts'
import { launchOf, newDesk, type Trainer } from '../state/resume-desk.ts'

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
