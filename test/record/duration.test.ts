import { expect, it } from 'vitest'
import { durationAt, gapsBetween, type Lifetime } from '../../lib/record/duration.ts'

const JOBS: Lifetime[] = [
  [500, 600],
  [0, 100],
  [10, 20],
  [90, 150],
  [900, Infinity],
  [2000, 2100],
]

it('counts only the time in which no process ran', () => {
  expect(gapsBetween(JOBS, Infinity)).toBe(350 + 300)
  expect(gapsBetween([], Infinity)).toBe(0)
})

it('ignores an evaluation job that started after the end of the run', () => {
  expect(gapsBetween(JOBS, 600)).toBe(350)
})

it('takes the whole time for a status of an earlier version', () => {
  expect(durationAt({ startedAt: 100 }, 700)).toBe(600)
  expect(durationAt({ startedAt: 100, queuedMs: 350 }, 700)).toBe(250)
})
