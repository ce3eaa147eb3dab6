/** What the dashboard concludes from its data: importance, targets, order after smoothing, and moves. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { identityOf } from '../../lib/reader/core-params.ts'
import { filtered } from '../../lib/ui/artifacts/core-paging.ts'
import { goalOf } from '../../lib/ui/model/core-best.ts'
import { importanceFor } from '../../lib/ui/model/core-importance.ts'
import { newColumns } from '../../lib/ui/model/core-series.ts'
import { smoothed } from '../../lib/ui/model/core-smoothing.ts'
import { movesOf } from '../../lib/ui/model/core-step.ts'
import { targetsOf } from '../../lib/ui/model/core-sweep.ts'
import type { RunLine } from '../../lib/ui/types.ts'

const importanceOf = (name: string, values: unknown[], targets: number[], goal: 'min' | 'max' | null) =>
  importanceFor(targets, goal, 1)(name, values)

describe('importance', () => {
  it('finds an optimum in the middle', () => {
    const rates = [1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1, 10]
    const scores = [0.09, 0.11, 0.52, 0.88, 0.95, 0.86, 0.4, 0.1, 0.08]
    expect(importanceOf('lr', rates, scores, 'max')).toMatchObject({
      score: 1,
      bestValues: [1e-4, 1e-3, 1e-2],
    })
  })

  it('denies no effect in 500 small sweeps that one hyperparameter decides', async () => {
    const unit = fc.noBias(fc.integer({ min: 0, max: 1e6 })).map((one) => one / 1e6)
    const trials = fc.array(fc.tuple(unit, unit), { minLength: 6, maxLength: 8 })
    const sweeps = await fc.sample(fc.tuple(unit, trials), { seed: 1, numRuns: 500 })
    const scores = sweeps.map(([optimum, all]) => {
      const targets = all.map(([x, noise]) => (x - optimum) ** 2 + 0.002 * noise)
      return importanceOf(
        'lr',
        all.map(([x]) => 10 ** (-6 * x)),
        targets,
        'min',
      ).score
    })
    expect(scores.filter((score) => score === 0)).toEqual([])
    expect(scores.filter((score) => score === null).length).toBeLessThan(125)
  })
})

it.each([
  [29, 'val/loss'],
  [15, 'val/loss'],
  [2, 'train/loss'],
])('if %i of 30 trials have validated, the target is %s', (validated, target) => {
  const runs = Array.from({ length: 30 }, (_, at) => {
    const names = at < validated ? ['train/loss', 'val/loss'] : ['train/loss']
    return { summary: {}, metrics: names.map((metric) => ({ metric, step: 1, value: 1 })) } as RunLine
  })
  expect(targetsOf(runs).others[0]).toBe(`metric:${target}`)
})

it.each([
  ['val_loss_epoch', 'min'],
  ['Loss/val', 'min'],
  ['val_acc/dataloader_idx_1', 'max'],
  ['accuracy_top5', 'max'],
  ['loss_scale', null],
  ['reward_std', null],
  ['epoch', null],
])('%s has the direction %s', (metric, goal) => {
  expect(goalOf([], metric).goal).toBe(goal)
})

it.each([
  ['3e-4', 3e-4, true],
  ['0.001', 0.001, true],
  ['3.10', 3.1, false],
  ['007', 7, false],
  ['12e45', 12e45, false],
  ['', 0, false],
])('the text "%s" and %d are one value: %s', (text, number, isSame) => {
  expect(identityOf(text) === identityOf(number)).toBe(isSame)
})

it('does not take step=1000 for step=100', () => {
  const rows = ['step=100', 'step=1000', 'step=100.ckpt', 'step=100.5']
  expect(filtered(rows, 'step=100', String)).toEqual(['step=100', 'step=100.ckpt'])
})

describe.each([
  ['exponential', (step: number) => 1 + 4 * Math.exp(-step / 40)],
  ['hyperbolic', (step: number) => 1 + 40 / (step + 10)],
  ['rising', (step: number) => 3 - 3 * (1 + step / 15) ** -0.7],
])('smoothing a %s curve', (_, curve) => {
  it.each([0.6, 0.9, 0.99])('keeps the order of runs with different intervals at %d', (factor) => {
    const lineOf = (interval: number): Float64Array => {
      const xs = Float64Array.from({ length: 600 / interval }, (__, at) => at * interval)
      return smoothed(xs, xs.map(curve), { factor, range: [0, 20_000], isLogX: false })
    }
    const [sparse, dense] = [lineOf(50), lineOf(1)]
    // A run that is 0.1 higher or lower must stay so.
    const gaps = [...sparse].map((value, at) => Math.abs(value - dense[50 * at]!))
    expect(Math.max(...gaps.slice(3))).toBeLessThan(0.1)
  })
})

it.each([
  ['all ranks', 9, { step: 20, rank: -1, value: 9.5 }],
  ['one rank', 1, { step: 20, rank: 1, value: 10 }],
])('a move on %s is listed at its first step', (_, lowest, move) => {
  const columns = newColumns(22)
  for (const step of columns.step.keys()) {
    const [min, max] = step < 20 ? [1, 1.01] : [lowest, step - 10]
    const row = { step, lastStep: step, min, max, maxRank: 1, expected: 2, rows: 1 }
    const mean = (min + max) / 2
    for (const [name, value] of Object.entries({ ...row, value: mean, low: mean, high: mean }))
      columns[name as 'step'][step] = value
  }
  expect(movesOf([{ run: '', metric: 'norm', length: 22, width: 1, columns }], [19, 21])).toMatchObject([
    move,
  ])
})
