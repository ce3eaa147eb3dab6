/** Hyperparameter importance and the axes of the Sweep page. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { brushedRuns, brushesOf } from '../../lib/ui/model/core-brush.ts'
import { importanceFor } from '../../lib/ui/model/core-importance.ts'
import { linkOf, USUAL, viewOf } from '../../lib/ui/model/core-link.ts'
import { scaleOf } from '../../lib/ui/model/core-sweep-scale.ts'
import { sweepOf, targetsOf } from '../../lib/ui/model/core-sweep.ts'
import type { RunLine } from '../../lib/ui/types.ts'

const importanceOf = (name: string, values: unknown[], targets: number[], goal: 'min' | 'max' | null) =>
  importanceFor(targets, goal, 1)(name, values)

const range = (length: number) => Array.from({ length }, (_, at) => at)
const sum = (values: number[]) => values.reduce((a, b) => a + b, 0)
const squares = (values: number[]) => sum(values.map((one) => (one - sum(values) / values.length) ** 2))
const labels = (...given: Parameters<typeof scaleOf>) => scaleOf(...given).ticks.map(({ label }) => label)

describe('importanceOf', () => {
  it('equals the adjusted R² of ranks on categories', async () => {
    const row = fc.tuple(fc.constantFrom('a', 'b', undefined), fc.nat(9))
    await fc.assert(
      fc.property(fc.array(row, { minLength: 6, maxLength: 30 }), (rows) => {
        const [values, targets] = [rows.map(([one]) => one), rows.map(([, one]) => one)]
        const ranks = targets.map((own) => sum(targets.map((one) => (one < own ? 1 : one === own ? 0.5 : 0))))
        const levels = [...new Set(values)].map((level) => ranks.filter((_, at) => values[at] === level))
        fc.pre(levels.length > 1 && squares(ranks) > 0)
        const within = sum(levels.map(squares)) / (rows.length - levels.length)
        const expected = Math.max(0, 1 - within / (squares(ranks) / (rows.length - 1)))
        for (const goal of ['min', 'max', null] as const) {
          expect(importanceOf('optimizer', values, targets, goal).score).toBeCloseTo(expected, 9)
        }
      }),
    )
  })

  it('does not score unique names or seeds, or fewer than four runs', () => {
    expect(
      importanceOf(
        'host',
        range(12).map((at) => `node${at}`),
        range(12),
        'min',
      ).score,
    ).toBeNull()
    expect(importanceOf('data.seed', range(12), range(12), 'min').score).toBeNull()
    expect(importanceOf('lr', [1, 1, 2], [1, 2, 3], 'min').score).toBeNull()
  })

  it('rarely calls an unrelated number with all-distinct values significant', async () => {
    const orders = await fc.sample(fc.noBias(fc.array(fc.integer(), { minLength: 12, maxLength: 12 })), {
      numRuns: 1000,
      seed: 1,
    })
    const results = orders.map((noise) => importanceOf('dropout', noise, range(12), 'min'))
    expect(sum(results.map(({ score }) => score!)) / 1000).toBeLessThan(0.12)
    expect(results.filter(({ isSignificant }) => isSignificant).length).toBeLessThan(70)
  })

  it('finds an optimum in the middle of a range', () => {
    const found = importanceOf(
      'lr',
      range(25),
      range(25).map((lr) => (lr - 12) ** 2),
      'min',
    )
    expect(found).toMatchObject({ isSignificant: true, bestValues: [10, 11, 12, 13, 14] })
    expect(found.score).toBeGreaterThan(0.8)
  })

  it.each(['min', 'max'] as const)('ranks diverged runs last when the goal is %s', (goal) => {
    const found = importanceOf('lr', [1, 1, 1, 1, 1, 9, 9, 9, 9], [3, 4, 5, 6, 7, NaN, NaN, NaN, NaN], goal)
    expect(found).toMatchObject({ isSignificant: true, bestValues: [1, 1, 1, 1, 1] })
  })
})

describe('scaleOf', () => {
  it('uses a log axis for values that span decades, with a slot for 0', () => {
    expect(scaleOf([1e-4, 1e-3, '1e-2'])).toMatchObject({ kind: 'log', positions: [0, 0.5, 1] })
    expect(scaleOf([0, 1e-4, 1e-2])).toMatchObject({ kind: 'log', positions: [0, 0.14, 1] })
    expect(scaleOf(range(100).map((at) => (at + 0.1) / 200)).kind).toBe('linear')
    expect(scaleOf([-1, 1e-3, 10]).kind).toBe('linear')
  })

  it('labels categories, missing values and NaN', () => {
    expect(labels(['sgd', undefined, 'adam', [1, 2]])).toEqual(['[1,2]', 'adam', 'sgd', 'not set'])
    expect(labels([0.1, 0.5, NaN], { metric: 'acc' })).toEqual(['NaN', '0.1', '0.2', '0.3', '0.4', '0.5'])
  })

  it('places every value and tick on the axis, and keeps numbers in order', async () => {
    const any = fc.oneof(fc.double(), fc.double({ min: 0 }), fc.constantFrom(undefined, null, 'a', true))
    await fc.assert(
      fc.property(fc.array(any, { maxLength: 20 }), fc.constantFrom('', 'loss'), (values, metric) => {
        const { positions, ticks } = scaleOf(values, { metric })
        expect([...positions, ...ticks.map(({ at }) => at)].filter((at) => !(at >= 0 && at <= 1))).toEqual([])
        const ordered = [...values.keys()]
          .filter((at) => Number.isFinite(values[at]))
          .sort((a, b) => Number(values[a]) - Number(values[b]))
          .map((at) => positions[at]!)
        expect(ordered).toEqual(ordered.toSorted((a, b) => a - b))
      }),
    )
  })
})

describe('sweepOf', () => {
  const runs = [0.5, null, 0.1, undefined, 0.3].map((value, at) => ({
    id: `run${at}`,
    params: { lr: at, seed: 10 * at, output_dir: `out/${at}`, epochs: 3 },
    metrics: [
      { metric: 'loss', step: 9, value: 1 },
      ...(value === undefined ? [] : [{ metric: 'score', step: 9, value, goal: 'min' }]),
    ],
    summary: { bleu: at, note: 'text' },
  })) as unknown as RunLine[]

  it('defaults to a declared metric, in its direction', () => {
    expect(targetsOf(runs)).toEqual({ declared: ['metric:score'], others: ['metric:loss', 'summary:bleu'] })
    const sweep = sweepOf(runs, 'metric:score', null)
    expect(sweep.target.values).toEqual([0.1, 0.3, 0.5, NaN])
    expect(sweep.params.map(({ name }) => name)).toEqual(['lr', 'seed'])
    expect(sweepOf(runs, 'metric:score', 'max').target.values).toEqual([0.5, 0.3, 0.1, NaN])
  })

  it('selects the runs within all brushes', () => {
    const { target, params } = sweepOf(runs, 'summary:bleu', null)
    // As a view of 0.1.0 has stored them.
    const brushes = brushesOf([target, ...params], { 'summary:bleu': [0.5, 1], 'param:lr': [0, 0.75] })
    expect(brushedRuns([target, ...params], brushes)).toEqual([false, true, true, false, false])
  })

  it('keeps its choices in the link', () => {
    const view = { ...USUAL, section: 'sweep', target: 'metric:a&b?', param: '#c', goal: 'min' } as const
    expect(viewOf(linkOf(view))).toEqual(view)
  })
})
