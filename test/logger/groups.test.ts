/** Maps, class instances and BigInts as the arguments of `log()` and as hyperparameters. */
import { expect, it } from 'vitest'
import { plain } from '../../lib/logger/values/plain.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import { FakeJournal } from './fake-journal.ts'

class Meter {
  sum = 6
  count = 2n
  reset(): void {
    this.sum = 0
  }
}

class Decimal {
  sign = 1
  digits = [1, 5]
}

class Hidden {
  get loss(): number {
    return 1
  }
}

function logged(values: unknown, options?: unknown) {
  const journal = new FakeJournal()
  new Recorder(journal, () => {}).log(values as never, options as never)
  const points = Object.fromEntries(journal.points().map(([name, , value]) => [name, value]))
  return { points, refused: journal.refused, record: journal.records[0] }
}

it.each([
  [new Meter(), { sum: 6, count: 2 }],
  [{ train: new Meter() }, { 'train/sum': 6, 'train/count': 2 }],
  [
    new Map<string, unknown>([
      ['loss', 1],
      ['val', { acc: 2 }],
    ]),
    { loss: 1, 'val/acc': 2 },
  ],
  [{ recall: new Map([[0, 0.5]]) }, { 'recall/0': 0.5 }],
  [new Map(), {}],
])('logs %o', (values, points) => {
  expect(logged(values)).toMatchObject({ refused: 0 })
  expect(logged(values).points).toEqual(points)
})

it.each([new Decimal(), new Hidden(), new Date(), new Error('e'), Promise.resolve(1), new Set([1]), [1]])(
  'refuses %o as a whole, and keeps the other values',
  (value) => {
    const { points, refused } = logged({ value, loss: 1 })
    expect([points, refused]).toEqual([{ loss: 1 }, 1])
  },
)

it('refuses a map that contains itself, and the second of two keys with one name', () => {
  const map = new Map<unknown, unknown>([
    [1, 1],
    ['1', 2],
  ])
  const { points, refused } = logged(map.set('self', map))
  expect([points, refused]).toEqual([{ 1: 1 }, 2])
})

it('takes a BigInt as a step, a weight and a hyperparameter', () => {
  expect(logged({ loss: 1 }, { step: 5n, weight: 32n }).record).toMatchObject({ step: 5, weight: 32 })
  expect(plain({ layers: 5n, seed: 2n ** 63n })).toEqual({ layers: 5, seed: '9223372036854775808' })
})
