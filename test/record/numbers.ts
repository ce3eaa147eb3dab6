import * as fc from 'fast-check'
import type { Histogram } from '../../lib/record/histogram.ts'

/** Any double; and those that people have, which share bins. */
export const MIXED = fc.oneof(
  { weight: 1, arbitrary: fc.double() },
  { weight: 4, arbitrary: fc.double({ min: -3, max: 3, noNaN: true }) },
  { weight: 2, arbitrary: fc.integer({ min: -300, max: 300 }) },
  { weight: 1, arbitrary: fc.constantFrom(0, -0, 5e-324, -5e-324, NaN, Infinity, -Infinity, -1e308) },
)

/** What is exact: sums are so but for their last bits. */
export const binsOf = (histogram: Histogram): Omit<Histogram, 'sum' | 'squares'> => {
  const { e, first, counts, nan, inf, min, max } = histogram
  return { e, first, counts, nan, inf, min, max }
}
