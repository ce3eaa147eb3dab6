/** Which value stands for a run in a table, and which run is marked as best. */
import { expect, it } from 'vitest'
import { bestOf, declaredMetrics, kindLabel, shownValue } from '../../lib/ui/model/core-best.ts'
import type { RunLine } from '../../lib/ui/types.ts'

type Metric = RunLine['metrics'][number]

const runsWith = (metric: string, ...metrics: Partial<Metric>[]) =>
  metrics.map((one) => ({ metrics: [{ metric, step: 9, value: 0, ...one }] }))

it('follows the declared direction against the name, also if each best value is the last', () => {
  const runs = runsWith('score', { value: 1, best: 1, goal: 'min' }, { value: 2, best: 2, goal: 'min' })
  expect(bestOf(runs, 'score')).toMatchObject({ goal: 'min', isDeclared: true, kind: 'best', best: 1 })
})

it('labels last values as last, and guesses a direction only for undeclared metrics', () => {
  const lasts = [{ value: 3 }, { value: 2 }]
  const guessed = { goal: 'min', isDeclared: false, kind: 'last', best: 2 }
  expect(bestOf(runsWith('val/loss', ...lasts), 'val/loss')).toMatchObject(guessed)
  expect(bestOf(runsWith('val/acc', ...lasts), 'val/acc').best).toBe(3)
  expect(bestOf(runsWith('tokens', ...lasts), 'tokens')).toMatchObject({ goal: null, best: null })
})

it('derives the direction of older runs from their values, never from the name', () => {
  const [falling, flat] = [
    { value: 3, best: 1 },
    { value: 2, best: 2 },
  ]
  expect(bestOf(runsWith('score', falling, flat), 'score')).toMatchObject({ goal: 'min', best: 1 })
  expect(bestOf(runsWith('score', { value: 1, best: 1 }, flat), 'score').best).toBeNull()
})

it('shows and ranks an assigned summary value in place of the best one', () => {
  const [first, second] = runsWith('acc', { best: 0.6, goal: 'max' }, { best: 0.8, goal: 'max' })
  const column = bestOf([{ ...first!, summary: { acc: 0.95 } }, second!], 'acc')
  expect(column).toMatchObject({ best: 0.95, cells: [{ kind: 'summary', step: null }, { kind: 'best' }] })
  expect(kindLabel(column)).toBe('best or summary')
})

it('marks no run if the declarations conflict', () => {
  const runs = runsWith('loss', { best: 1, goal: 'min' }, { best: 2, goal: 'max' })
  expect(bestOf(runs, 'loss')).toMatchObject({ goal: null, best: null })
})

it('tells best from last values within a column, and ranks a number above NaN', () => {
  const runs = [
    ...runsWith('acc', { value: 0.5, best: 0.9, bestStep: 4, goal: 'max' }, { value: 'NaN', goal: 'max' }),
    ...runsWith('lr', {}),
  ]
  expect(runs.map((run) => shownValue(run, 'acc'))).toEqual([
    { value: 0.9, kind: 'best', step: 4 },
    { value: 'NaN', kind: 'last', step: 9 },
    null,
  ])
  expect(bestOf(runs, 'acc')).toMatchObject({ kind: 'mixed', best: 0.9 })
  expect(declaredMetrics(runs)).toEqual(['acc'])
})
