/** How `rankzero compare` matches the values of runs that declare an axis. */
import { expect, it } from 'vitest'
import {
  compareSeries,
  differingProvenance,
  differingWords,
  type Series,
} from '../../lib/reader/core-compare.ts'

const series = (steps: number[], xs: number[], values: number[], name = 'epoch'): Series => ({
  steps,
  values,
  axis: { name, xs },
})
const first = series([0, 1, 2, 3], [1, 1, 2, 2], [9, 8, 7, 6])
const byAxis = { stepMetric: 'epoch', axisProblem: null, firstDifference: null }
const byStep = (axisProblem: string) => ({ stepMetric: null, axisProblem, firstDifference: null })

it.each<[string, Series, object]>([
  ['other row numbers', series([0, 2, 4, 6], [1, 1, 2, 2], [9, 8, 7, 6]), { ...byAxis, differs: false }],
  [
    'a difference at a repeated x',
    series([0, 2, 4, 6], [1, 1, 2, 2], [9, 8, 7, 5]),
    { firstDifference: { step: 3, x: 2, steps: [3, 6], values: [6, 5] }, differs: true },
  ],
  ['an earlier end', series([0, 2, 4], [1, 1, 2], [9, 8, 7]), { ...byAxis, commonSteps: 3, differs: true }],
  ['fewer values per x', series([1, 3], [1, 2], [8, 6]), byStep('not aligned')],
  ['no common x', series(first.steps, [3, 4, 5, 6], first.values), byStep('not aligned')],
  ['a value without x', series(first.steps, [NaN, 1, 2, 2], first.values), byStep('not aligned')],
  ['another axis', series(first.steps, [1, 1, 2, 2], first.values, 'tokens'), byStep('not shared')],
  ['no axis', { steps: first.steps, values: first.values }, byStep('not shared')],
])('compares with a run that has %s', (_, second, expected) => {
  expect(compareSeries([first, second], 0)).toMatchObject(expected)
})

it.each([
  [
    'python t.py --lr 1 --data /a --seed 1',
    'python t.py --lr 2 --data /a --seed 3',
    '… --lr 1 … --seed 1',
    '… --lr 2 … --seed 3',
  ],
  ['python t.py', 'python t.py --amp --min -1', '…', '… --amp --min -1'],
  ["python t.py --note 'a b' lr=1", "python t.py --note 'a c' lr=1", "… --note 'a b' …", "… --note 'a c' …"],
  ['python t.py a b', 'python t.py b a', 'python t.py a b', 'python t.py b a'],
])('shows where %s differs from %s', (a, b, ...expected) => {
  expect(differingWords([a, b])).toEqual(expected)
})

it('compares variables only among the runs that have recorded theirs', () => {
  const all: (Record<string, string> | undefined)[] = [undefined, {}, { NCCL_ALGO: 'ring' }]
  const [unknown, plain, tuned] = all.map((variables) => ({
    ranks: 1,
    provenance: { variables },
  }))
  expect(differingProvenance([unknown!, tuned!]).variables).toEqual([])
  expect(differingProvenance([plain!, tuned!]).variables).toEqual([
    { name: 'NCCL_ALGO', values: [undefined, 'ring'] },
  ])
})
