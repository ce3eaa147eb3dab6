import { expect, it } from 'vitest'
import { lateSince, RankMapBuilder } from '../../lib/ui/model/core-rank-map.ts'

/** Rank 0 of three logs each step `lateMs` after the others. */
function since(steps: number, lateMs: (step: number) => number): number | null {
  const builder = new RankMapBuilder(steps, 'late')
  for (let step = 0; step < steps; step++) {
    for (const rank of [0, 1, 2]) builder.add(step, rank, 10 * step + (rank === 0 ? lateMs(step) : 0))
  }
  return lateSince(builder.map('loss'), 0)
}

it.each([340, 1000, 5000])('the step at which a rank became slow is the same after %i steps', (steps) => {
  expect(since(steps, (step) => 35 * Math.max(0, step - 300))).toBe(300)
  expect(since(steps, (step) => step < 300 ? 0 : 35)).toBe(300)
  expect(since(steps, (step) => 35 * step)).toBeNull()
})
