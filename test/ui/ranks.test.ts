/** Who is slow and since when, what a run was doing at a time, and what is best: from numbers alone. */
import * as fc from 'fast-check'
import { describe, expect, it, test } from 'vitest'
import { StepClock } from '../../lib/ui/model/core-clock.ts'
import { inSight, mostCommonFirst } from '../../lib/ui/model/core-list.ts'
import { RankMapBuilder, shownBy, slowSince } from '../../lib/ui/model/core-rank-map.ts'
import type { RankMap } from '../../lib/ui/model/core-frame.ts'

/** Own times of 8 ranks, of which one takes `ratio` times as long from a step on. */
function mapOf(ratio: number, from: number, steps = 1000): RankMap {
  const builder = new RankMapBuilder(64, 'ratio')
  for (let step = 0; step < steps; step++) {
    for (let rank = 0; rank < 8; rank++) {
      const noise = 1 + ((rank * 7919 + step * 104_729) % 100) / 1000
      builder.add(step, rank, 10 * noise * (rank === 5 && step >= from ? ratio : 1))
    }
  }
  return builder.map('time/own')
}

describe('a slow rank', () => {
  it('is found with the step since when, within a column of the map', async () => {
    await fc.assert(fc.property(
      fc.integer({ min: 100, max: 850 }), fc.double({ min: 1.4, max: 5, noNaN: true }),
      (from, ratio) => {
        const map = mapOf(ratio, from)
        expect(Math.abs(slowSince(map, 5)! - from)).toBeLessThanOrEqual(map.width)
      }), { numRuns: 30 })
  })

  it('has no beginning where it was slow from the first step on, and is nobody where all are alike', () => {
    expect(slowSince(mapOf(2, 0), 5)).toBeNull()
    expect(slowSince(mapOf(1, 0), 5)).toBeNull()
  })

  it('is looked for in the part of a step that is its own', () => {
    const metrics = ['loss', 'time/step', 'time/compute_ms']
    expect(shownBy('', metrics)).toEqual({ metric: 'time/compute_ms', basis: 'ratio' })
    expect(shownBy('', ['loss', 'time/step'])).toEqual({ metric: 'loss', basis: 'late' })
    expect(shownBy('late', metrics)).toEqual({ metric: 'loss', basis: 'late' })
    expect(shownBy('metric:loss', metrics)).toEqual({ metric: 'loss', basis: 'value' })
  })
})

test('a clock knows the step of a time, and the time of a step, whatever was logged twice', () => {
  const steps = Array.from({ length: 6000 }, (_, at) => 10 * at)
  // A restart logged step 300 again at the end, and left the steps from 50,000 on as they were before it.
  const times = steps.map((step) => step === 300 ? 500_000 : 1000 + 10 * (step % 50_000))
  const clock = new StepClock(steps, times)
  for (const step of [0, 1, 777, 49_000]) {
    expect(clock.timeAt(step)).toBeCloseTo(1000 + step * 10, 3)
    expect(clock.stepAt(1000 + step * 10)).toBeCloseTo(step, 3)
  }
  expect([clock.stepAt(0), clock.timeAt(1e9)]).toEqual([0, 1000 + 49_990 * 10])
})

test("the script's metrics come before torch/*, also if fewer runs have them", () => {
  expect(inSight(['torch/loss', 'torch/lr', 'lr', 'val/acc'])).toEqual(
    ['val/acc', 'lr', 'torch/loss', 'torch/lr'])
  expect(mostCommonFirst(new Map([['torch/loss', 9], ['lr', 1]]))).toEqual(['lr', 'torch/loss'])
})

test('losses come first, then scores, and times and rates last', () => {
  expect(inSight(['lr', 'val/acc', 'grad', 'train/loss', 'time/step'])).toEqual(
    ['train/loss', 'val/acc', 'grad', 'lr', 'time/step'])
})
