import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { cap, freeOf, thin, valuesOf, type Figures } from '../../lib/delivery/core-downsample.ts'
import { rounds } from '../setup/tier.ts'

interface Point { n: number; values: number; figures: Figures }

const points = fc.array(fc.record({
  metric: fc.constantFrom('a', 'b', 'c'), values: fc.integer({ min: 1, max: 5 }),
  value: fc.oneof(
    { weight: 8, arbitrary: fc.integer({ min: -9, max: 9 }) }, { weight: 1, arbitrary: fc.constant(NaN) }),
  spread: fc.nat(3),
}), { maxLength: 400, size: 'max' }).map((all) => all.map(({ values, spread, ...rest }, n): Point => {
  const { value } = rest
  const odd = Number.isNaN(value)
  const place = { nth: n + 1, sinceMs: n }
  return { n, values, figures: { ...rest, min: value - spread, max: value + spread, odd, ...place } }
}))

const of = (list: readonly Point[], metric: string): Point[] =>
  list.filter(({ figures }) => figures.metric === metric)
const finite = (list: readonly Point[]): Point[] => list.filter(({ figures }) => !figures.odd)
const best = (list: readonly Point[], figure: (point: Point) => number): number =>
  Math.max(...finite(list).map(figure))

describe('thinning', () => {
  test('keeps first, last, lowest, highest of each metric, in order, as far as allowed', async () => {
    await fc.assert(fc.property(points, fc.integer({ min: 1, max: 600 }), (list, allowed) => {
      const kept = thin(list, allowed)
      expect(kept.map(({ n }) => n)).toEqual(kept.map(({ n }) => n).sort((a, b) => a - b))
      if (valuesOf(list) <= allowed) expect(kept).toEqual(list)
      const least = thin(list, 0)
      expect(valuesOf(kept)).toBeLessThanOrEqual(Math.max(allowed, valuesOf(least)))
      for (const metric of ['a', 'b', 'c']) {
        const [all, some] = [list, kept].map((each) => of(each, metric))
        expect(some![0]).toBe(all![0])
        expect(some!.at(-1)).toBe(all!.at(-1))
        const figures: ((point: Point) => number)[] = [
          ({ figures }) => figures.value, ({ figures }) => -figures.value, ({ figures }) => -figures.min,
          ({ figures }) => figures.max]
        for (const figure of figures) expect(best(some!, figure)).toBe(best(all!, figure))
      }
    }), { numRuns: rounds(300) })
  })

  test('shows where values stop being finite, and where they are again', () => {
    const list = Array.from({ length: 1000 }, (_, n): Point => {
      const odd = n >= 300 && n < 700
      const value = odd ? NaN : 1
      const place = { nth: n + 1, sinceMs: n }
      return { n, values: 1, figures: { metric: 'a', value, min: value, max: value, odd, ...place } }
    })
    expect(thin(list, 4).map(({ n }) => n)).toEqual([0, 300, 699, 999])
  })

  test('may be done again and again, and still has the extremes of all', async () => {
    await fc.assert(fc.property(points, fc.integer({ min: 1, max: 400 }), (list, cut) => {
      const twice = thin([...thin(list.slice(0, cut), 0), ...list.slice(cut)], 0)
      for (const point of twice) expect(list).toContain(point)
      const valueOf = ({ figures }: Point): number => figures.value
      for (const metric of ['a', 'b', 'c']) {
        const [all, some] = [thin(list, 0), twice].map((each) => of(each, metric))
        expect(best(some!, valueOf)).toBe(best(all!, valueOf))
        expect(some!.at(-1)).toBe(all!.at(-1))
      }
    }), { numRuns: rounds(300) })
  })
})

describe('a series that may have so many points', () => {
  const POINTS = 1500

  test('keeps one odd row of each stretch, though it is neither first, last nor extreme', () => {
    const free = freeOf(POINTS)
    // Of two metrics, whose stretches are the same rows; the second has all its ranks' values but one.
    const rowOf = (metric: string, n: number, isOdd: boolean, value: number): Point => ({
      n, values: 1, figures: { metric, value, min: value, max: value, odd: isOdd, nth: n, sinceMs: n },
    })
    // Values rise, so that the extremes of a stretch are its first and last rows.
    const walkOf = (metric: string, odd: readonly number[], valueOf: (n: number) => number): Point[] =>
      Array.from({ length: 10 * free }, (_, i) => i + 1)
        .map((n) => rowOf(metric, n, odd.includes(n), odd.includes(n) ? valueOf(n) : n))
    const plain = new Set(cap(walkOf('a', [], Number), POINTS).map(({ n }) => n))
    const amid = Array.from({ length: 10 * free }, (_, i) => i + 1).filter((n) => !plain.has(n))
    const odd = [amid[0]!, amid[Math.floor(amid.length / 2)]!, amid.at(-1)!]
    for (const valueOf of [() => NaN, Number]) {
      const rows = [...walkOf('a', odd, valueOf), ...walkOf('b', odd.slice(1, 2), valueOf)]
      const kept = cap(rows, POINTS)
      expect(of(kept, 'a').filter(({ figures }) => figures.odd).map(({ n }) => n)).toEqual(odd)
      expect(of(kept, 'b').filter(({ figures }) => figures.odd).map(({ n }) => n)).toEqual(odd.slice(1, 2))
      expect(kept).toHaveLength(2 * plain.size + odd.length + 1)
    }
  })
})
