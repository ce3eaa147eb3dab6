/** Grouping and the statistics of groups, against direct computation. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  BY_ALL_BUT_SEED,
  BY_GROUP,
  groupCurve,
  groupRuns,
  explicitKey,
  keyOfParams,
  meanAndStd,
  paramsOfKey,
} from '../../lib/ui/model/core-groups.ts'
import { GROUP_POINTS_MAX } from '../../lib/ui/limits.ts'

const runOf = (params: Record<string, unknown>, group: string | null = null) => ({ params, group })
const sizes = (runs: ReturnType<typeof runOf>[], key: string) =>
  groupRuns(runs, key).map((group) => [group.label, group.runs.length])
const seriesOf = (xs: number[], values: number[]) => ({
  xs: Float64Array.from(xs),
  values: Float64Array.from(values),
})
const average = (values: number[]) => values.reduce((a, b) => a + b, 0) / values.length
const value = fc.integer({ min: -1000, max: 1000 }).map((one) => one / 8)

describe('groupRuns', () => {
  const runs = [0.1, 0.003].flatMap((lr) =>
    [128, 32].flatMap((hidden) =>
      [1, 2].map((seed) =>
        runOf({ opt: { lr }, hidden, seed, output_dir: `${lr}/${hidden}/${seed}`, epochs: 3 }),
      ),
    ),
  )

  it('orders groups by value and labels them', () => {
    expect(sizes(runs, 'param:hidden')).toEqual([
      ['hidden=32', 4],
      ['hidden=128', 4],
    ])
    expect(sizes([runOf({}), runOf({}, 'b10'), runOf({}, 'b9')], BY_GROUP).flat()).toEqual([
      'b9',
      1,
      'b10',
      1,
      'No group',
      1,
    ])
  })

  it('ignores seeds, output directories and constants when it groups repeats', () => {
    expect(sizes(runs, BY_ALL_BUT_SEED)).toEqual(sizes(runs, keyOfParams(['hidden', 'opt.lr'])))
    expect(sizes(runs, BY_ALL_BUT_SEED)[0]).toEqual(['hidden=32, opt.lr=0.003', 2])
    expect(sizes([...runs, runs[0]!], BY_ALL_BUT_SEED)).toHaveLength(4)
    expect(sizes(runs.slice(0, 2), BY_ALL_BUT_SEED)).toEqual([['All runs', 2]])
  })

  it('keeps a chosen grouping when any run is added', async () => {
    const small = fc.nat(2)
    const run = fc
      .record(
        { lr: small, model: fc.constantFrom('a', 'b'), size: small, seed: small, output_dir: fc.string() },
        { requiredKeys: ['seed'] },
      )
      .map((params) => runOf(params))
    const choice = fc.constantFrom(BY_ALL_BUT_SEED, 'param:lr', keyOfParams(['model', 'size']))
    await fc.assert(
      fc.property(
        fc.array(run, { minLength: 1 }),
        run,
        fc.boolean(),
        choice,
        (before, other, isRerun, chosen) => {
          const key = explicitKey(before, chosen)
          const added = isRerun ? { ...before[0]! } : other
          const membership = (all: typeof before) =>
            groupRuns(all, key).flatMap((group) =>
              group.runs
                .filter((one) => one !== added)
                .map((one) => [group.key, group.label, before.indexOf(one)]),
            )
          expect(membership(before)).toHaveLength(before.length)
          expect(membership([added, ...before])).toEqual(membership(before))
        },
      ),
      { seed: 1, numRuns: 100 },
    )
  })

  it('labels groups by the chosen hyperparameters that their runs share', () => {
    const labels = groupRuns(runs, BY_ALL_BUT_SEED, ['seed', 'hidden']).map(({ shortLabel }) => shortLabel)
    expect(labels).toEqual(['hidden=32 (1)', 'hidden=32 (2)', 'hidden=128 (1)', 'hidden=128 (2)'])
  })

  it('keeps missing values, null, numbers and text apart', () => {
    const odd = [{}, { constructor: null }, { constructor: 1 }, { constructor: '01' }].map((one) =>
      runOf(one),
    )
    expect(groupRuns(odd, 'param:constructor').map(({ label }) => label)).toEqual([
      'constructor=1',
      'constructor=01',
      'constructor=null',
      'constructor not set',
    ])
  })

  it('encodes any names in a key, and ignores malformed keys', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.string()), (names) => {
        expect(paramsOfKey(keyOfParams(names))).toEqual(names)
      }),
    )
    for (const key of ['', 'lr', 'params:[', 'params:{}']) expect(groupRuns(runs, key)).toEqual([])
  })
})

describe('meanAndStd', () => {
  it('gives the sample standard deviation of the finite values', async () => {
    await fc.assert(
      fc.property(fc.array(value, { minLength: 2 }), (values) => {
        const { mean, std, count } = meanAndStd([NaN, ...values, null, Infinity, 'NaN'])
        const pairs = values.flatMap((a) => values.map((b) => (a - b) ** 2 / 2))
        expect(count).toBe(values.length)
        expect(mean).toBeCloseTo(average(values), 9)
        expect(std ** 2).toBeCloseTo((average(pairs) * count) / (count - 1), 6)
      }),
    )
  })

  it('handles no value, one value and equal values', () => {
    expect(meanAndStd([NaN])).toEqual({ mean: NaN, std: NaN, count: 0 })
    expect(meanAndStd([3])).toEqual({ mean: 3, std: NaN, count: 1 })
    expect(meanAndStd([0.1, 0.1, 0.1])).toEqual({ mean: 0.1, std: 0, count: 3 })
  })
})

describe('groupCurve', () => {
  it('interpolates only between adjacent finite points of a run', () => {
    const curve = groupCurve([
      seriesOf([0, 1, 2, 3, 4, 5, 6], [0, 0, 0, 0, 0, 0, 0]),
      seriesOf([1, 3, 5], [2, 6, NaN]),
    ])
    expect([...curve.mean]).toEqual([0, 1, 2, 3, 0, 0, 0])
    expect([...curve.count]).toEqual([1, 2, 2, 2, 1, 1, 1])
    expect([...curve.interpolated]).toEqual([0, 0, 1, 0, 0, 0, 0])
    expect([curve.std[0], curve.low[0], curve.high[1]]).toEqual([NaN, 0, 2])
  })

  it('equals a direct computation for runs with any steps and NaN', async () => {
    const points = fc.uniqueArray(
      fc.tuple(fc.nat(30), fc.oneof(value, value, fc.constantFrom(NaN, Infinity))),
      { selector: ([x]) => x },
    )
    await fc.assert(
      fc.property(fc.array(points, { maxLength: 5 }), (unsorted) => {
        const runs = unsorted.map((run) => run.toSorted(([a], [b]) => a - b))
        const curve = groupCurve(
          runs.map((run) =>
            seriesOf(
              run.map(([x]) => x),
              run.map(([, y]) => y),
            ),
          ),
        )
        expect([...curve.xs]).toEqual([...new Set(runs.flat().map(([x]) => x))].sort((a, b) => a - b))
        for (const [at, x] of curve.xs.entries()) {
          const values = runs
            .map((run) => {
              const [a, b] = [run.findLast(([own]) => own <= x), run.find(([own]) => own >= x)]
              if (!a || !b) return NaN
              return a === b ? a[1] : (a[1] * (b[0] - x) + b[1] * (x - a[0])) / (b[0] - a[0])
            })
            .filter(Number.isFinite)
          expect(curve.count[at]).toBe(values.length)
          if (values.length === 0) expect(curve.mean[at]).toBeNaN()
          else expect(curve.mean[at]).toBeCloseTo(average(values), 9)
        }
      }),
    )
  })

  it('averages the same steps of runs with different bucket widths', async () => {
    const run = fc.record({
      rows: fc.array(value, { minLength: 1, maxLength: 50 }),
      width: fc.constantFrom(1, 2, 4, 16),
    })
    const chunks = (rows: number[], width: number) =>
      Array.from({ length: Math.ceil(rows.length / width) }, (_, at) =>
        rows.slice(at * width, (at + 1) * width),
      )
    await fc.assert(
      fc.property(fc.array(run, { minLength: 1, maxLength: 4 }), (runs) => {
        const curve = groupCurve(
          runs.map(({ rows, width }) => {
            const buckets = chunks(rows, width)
            return {
              ...seriesOf(
                buckets.map(({ length }, at) => at * width + (length - 1) / 2),
                buckets.map(average),
              ),
              width,
              rows: Float64Array.from(buckets, ({ length }) => length),
              firstSteps: Float64Array.from(buckets, (_, at) => at * width),
              lastSteps: Float64Array.from(buckets, ({ length }, at) => at * width + length - 1),
            }
          }),
        )
        expect(curve.lastSteps.at(-1)).toBe(Math.max(...runs.map(({ rows }) => rows.length)) - 1)
        expect(new Set(curve.interpolated)).toEqual(new Set([0]))
        for (const [at, first] of curve.firstSteps.entries()) {
          expect(curve.xs[at]).toBe((first + curve.lastSteps[at]!) / 2)
          const parts = runs
            .map(({ rows }) => rows.slice(first, curve.lastSteps[at]! + 1))
            .filter(({ length }) => length)
          expect(curve.count[at]).toBe(parts.length)
          expect(curve.mean[at]).toBeCloseTo(average(parts.map(average)), 9)
        }
      }),
    )
  })

  it('counts a run wherever its first or last bucket overlaps the point, and no further', () => {
    const bucketsOf = (value: number, ...ranges: [number, number][]) => ({
      ...seriesOf(
        ranges.map(([first, last]) => (first + last) / 2),
        ranges.map(() => value),
      ),
      firstSteps: Float64Array.from(ranges, ([first]) => first),
      lastSteps: Float64Array.from(ranges, ([, last]) => last),
    })
    const curve = groupCurve([bucketsOf(1, [2, 60], [64, 120]), bucketsOf(3, [5, 63], [70, 126], [130, 190])])
    expect([...curve.xs]).toEqual([31, 34, 92, 98, 160])
    expect([...curve.mean]).toEqual([2, 2, 2, 2, 3])
  })

  it('bounds the points of runs that share no x, and keeps both ends', () => {
    const steps = Array.from({ length: 800 }, (_, at) => at)
    const { xs } = groupCurve(
      [0, 0.25, 0.5].map((shift) =>
        seriesOf(
          steps.map((x) => x + shift),
          steps,
        ),
      ),
    )
    expect([xs.length, xs[0], xs.at(-1)]).toEqual([GROUP_POINTS_MAX, 0, 799.5])
  })
})
