import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HISTOGRAM_BINS_MAX } from '../../lib/record/limits.ts'
import { asConfusion, matrixOf, mergeConfusions, type Confusion } from '../../lib/record/confusion.ts'
import { asHistogram, edgesOf, histogramOf, mergeHistograms } from '../../lib/record/histogram.ts'
import { binsOf, MIXED } from './numbers.ts'

describe('a histogram', () => {
  it('of parts is that of the whole, whatever the parts and their order are', async () => {
    await fc.assert(fc.property(fc.array(fc.array(MIXED, { maxLength: 30 }), { maxLength: 6 }), (parts) => {
      const whole = histogramOf(parts.flat())
      const merged = mergeHistograms(parts.map(histogramOf))
      expect(binsOf(merged)).toEqual(binsOf(whole))
      expect(binsOf(mergeHistograms(parts.toReversed().map(histogramOf)))).toEqual(binsOf(whole))
      expect(asHistogram(JSON.parse(JSON.stringify(merged)))).toEqual(merged)
    }), { numRuns: 1000 })
  })

  it('has each value in its bin, and the narrowest bins that are not too many', async () => {
    await fc.assert(fc.property(fc.array(MIXED, { minLength: 1, maxLength: 50 }), (values) => {
      const histogram = histogramOf(values)
      const { e, first, counts, min, max } = histogram
      const finite = values.filter(Number.isFinite)
      const edges = edgesOf(histogram)
      expect(counts.length).toBeLessThanOrEqual(HISTOGRAM_BINS_MAX)
      expect(counts.reduce((sum, count) => sum + count, 0)).toBe(finite.length)
      const last = counts.length - 1
      expect(counts.map((_, i) =>
        finite.filter((x) => edges[i]! <= x && (x < edges[i + 1]! || i === last)).length)).toEqual(counts)
      if (finite.length === 0 || e === -1022) return
      const narrower = [min!, max!].map((x) => BigInt(Math.floor(x / 2 ** (e - 1)) || (x < 0 ? -1 : 0)))
      const isTooMany = narrower[1]! - narrower[0]! >= BigInt(HISTOGRAM_BINS_MAX)
      const isInexact = Math.max(-min!, max!) / 2 ** (e - 1) >= 2 ** 53
      expect([isTooMany, isInexact]).toContain(true)
      expect(Number.isSafeInteger(first)).toBe(true)
    }), { numRuns: 1000 })
  })

  it('is no coarser for a rank whose values are all equal', () => {
    const spread = histogramOf([0, 0.25, 1])
    expect(spread).toMatchObject({ e: -6, first: 0, min: 0, max: 1, sum: 1.25, squares: 1.0625 })
    const merged = mergeHistograms([spread, histogramOf([0.3, 0.3]), histogramOf([0])])
    expect(binsOf(merged)).toEqual(binsOf(histogramOf([0, 0.25, 1, 0.3, 0.3, 0])))
    expect(merged.e).toBe(spread.e)
  })

  it('that no logger writes is none', () => {
    const whole = histogramOf([1, 2, 3])
    for (const odd of [
      { e: 0.5 }, { e: 5000 }, { first: 2 ** 60 }, { counts: [-1] }, { counts: 'many' }, { min: null },
      { counts: Array.from({ length: 129 }, () => 1) }, { sum: 'NaN' }, { nan: undefined },
    ]) expect(asHistogram({ ...whole, ...odd })).toBeNull()
    expect([asHistogram(null), asHistogram(7), asHistogram([])]).toEqual([null, null, null])
  })
})

describe('a confusion matrix', () => {
  const one: Confusion = { labels: ['cat', 'dog'], cells: [0, 0, 3, 1, 0, 1] }
  it('adds up by label, in the order of the rank that has them all', () => {
    const merged = mergeConfusions([
      one, { labels: ['dog', 'cat', 'ant'], cells: [0, 1, 2, 2, 2, 5] },
      { labels: ['dog'], cells: [0, 0, 7] },
    ])
    expect(merged.labels).toEqual(['dog', 'cat', 'ant'])
    expect(matrixOf(merged)).toEqual([[7, 3, 0], [0, 3, 0], [0, 0, 5]])
  })
  it('where no rank has all labels: numbers by their value, then words', () => {
    const of = (...labels: string[]): Confusion => ({ labels, cells: [] })
    expect(mergeConfusions([of('10', '2'), of('b', '9', 'a')]).labels).toEqual(['2', '9', '10', 'a', 'b'])
    expect(mergeConfusions([])).toEqual({ labels: [], cells: [] })
  })
  it('that no logger writes is none', () => {
    for (const odd of [
      { labels: [1] }, { cells: [0, 0] }, { cells: [0, 2, 1] }, { cells: [0, 0, 0.5] }, { labels: undefined },
    ]) expect(asConfusion({ ...one, ...odd })).toBeNull()
    expect(asConfusion(one)).toEqual(one)
  })
})
