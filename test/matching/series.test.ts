import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { append, countBelow, newSeries, numberAt } from '../../lib/state/calls/series.ts'
import { rounds } from '../setup/tier.ts'

const strides = fc.array(fc.tuple(fc.nat(3), fc.integer({ min: 1, max: 5 })), { maxLength: 30 })

test('a series answers as its list does, or with NaN for what it has dropped', async () => {
  const property = fc.property(strides, fc.integer({ min: 1, max: 30 }), (runs, runsMax) => {
    const [series, list] = [newSeries(), [] as number[]]
    for (const [stride, count] of runs) for (let i = 0; i < count; i++) list.push((list.at(-1) ?? 0) + stride)
    for (const value of list) append(series, value, runsMax)
    const first = series.runs[0] ?? 0

    expect(series.runs.length).toBeLessThanOrEqual(6 * runsMax)
    expect(list.length - first).toBeGreaterThanOrEqual(Math.min(list.length, runsMax))
    expect([...list, 0].map((_, i) => numberAt(series, i))).toEqual([
      ...list.map((one, i) => (i < first ? NaN : one)),
      NaN,
    ])
    const values = Array.from({ length: (list.at(-1) ?? 0) + 3 }, (_, value) => value)
    const isKnown = (value: number): boolean => first === 0 || value === 0 || value > list[first]!
    const below = values.map((value) => (isKnown(value) ? list.filter((one) => one < value).length : NaN))
    expect(values.map((value) => countBelow(series, value))).toEqual(below)
  })
  await fc.assert(property, { numRuns: rounds(1000) })
})
