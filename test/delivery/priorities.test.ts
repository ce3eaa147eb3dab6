/** Under a rate limit, the script's series come before those that rankzero adds. */
import { expect, it } from 'vitest'
import { Outbox } from '../../lib/delivery/core-outbox.ts'
import { OUTBOX_THIN_MS } from '../../lib/delivery/limits.ts'
import { keptOf, newStanding } from '../../lib/state/accounting/delivered.ts'
import { figuresOf, pack, partOf } from './outbox-world.ts'

/** Of 1,000 steps of these metrics, how many values each keeps. */
function kept(metrics: string[], allowed: number, rivals: number): number[] {
  const can = { rowsMax: 1e6, bytesMax: 1e9, ageMs: 1e9, amends: true, eager: true }
  const outbox = new Outbox({ backend: 'b', can, pack, random: Math.random }, newStanding())
  const tick = { type: 'tick', pace: { now: allowed, perMs: 0 }, rivals } as const
  outbox.handle(tick, 0, 0)
  outbox.handle({ type: 'result', call: 1, outcome: { is: 'done' } }, 0, 0)
  const rows = Array.from({ length: 1000 * metrics.length }, (_, i) => {
    const metric = metrics[i % metrics.length]!
    const figures = { ...figuresOf(i), metric, isAutomatic: metric.includes('/') }
    return { ...partOf(i + 1), isSkipped: false, figures }
  })
  for (const part of rows) outbox.handle({ type: 'row', part }, 0, 0)
  const [effect] = outbox.handle(tick, OUTBOX_THIN_MS, 0)
  const plan = effect?.do === 'commit' && 'keep' in effect.note ? effect.note : null
  const sent = rows.filter(({ n }) => keptOf(plan, n, n) > 0)
  return metrics.map((name) => sent.filter(({ figures }) => figures.metric === name).length)
}

it('thins automatic series first, and gives them what is left', () => {
  const [loss, lr, ms] = kept(['loss', 'torch/lr', 'torch/step_ms'], 1500, 0)
  expect(loss).toBe(1000)
  expect(lr! + ms!).toBeGreaterThan(200)
  expect(lr! + ms!).toBeLessThanOrEqual(500)
})

it("keeps only the extremes of automatic series while the script's are thinned", () => {
  const [loss, lr] = kept(['loss', 'torch/lr'], 600, 0)
  expect(loss).toBeGreaterThan(250)
  expect(lr).toBeLessThanOrEqual(6)
})

it("thins them for the script's series in another stream too", () => {
  expect(kept(['sys/*'], 1500, 0)).toEqual([1000])
  expect(kept(['sys/*'], 1500, 1500)[0]).toBeLessThanOrEqual(6)
  expect(kept(['loss', 'torch/lr'], 2000, 1000)).toEqual([1000, expect.toSatisfy((count) => count <= 6)])
})

it("divides the limit between two streams of the script's series", () => {
  expect(kept(['loss'], 2000, 1000)).toEqual([1000])
  expect(kept(['loss'], 1200, 1000)[0]).toBeLessThanOrEqual(600)
})
