/** `define(metric, { stepMetric })`, from the ledger to the status, the tables and the row stream. */
import { describe, expect, it } from 'vitest'
import { metricsOf } from '../../lib/backend/comet/core-values.ts'
import { rows, points } from '../../lib/query/tables/export-rows.ts'
import { AXIS_VALUES_KEPT } from '../../lib/query/limits.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { Kind } from '../../lib/record/index.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'

const declaring = (axes: Record<string, string>, trainer = new Trainer(0, 1, 1000)) => {
  for (const [metric, stepMetric] of Object.entries(axes)) trainer.say(Kind.define, { metric, stepMetric })
  return trainer
}
const logging = (trainer: Trainer, calls: Record<string, number>[]) =>
  trainer.train(0, calls.length - 1, (step) => calls[step]!)
const ledgerOf = (...launches: Trainer[][]) => {
  const desk = newDesk()
  for (const launch of launches) deliver(desk, launch)
  return desk.drain().ledger
}
const xs = (found: Iterable<{ step: number; x?: unknown; stepMetric?: unknown }>) =>
  [...found].map(({ step, x, stepMetric }) => [step, x, stepMetric])

/** As a tracker with integer steps gets them: `[step, value]` by series. */
function seriesOf(ledger: ReturnType<typeof ledgerOf>, from = 1) {
  const series: Record<string, unknown[][]> = {}
  for (const read of readRows(ledger, from)) {
    if (read === 'idle') break
    if (read === 'busy') continue
    for (const { metricName, step, metricValue } of metricsOf(read, 'none')) {
      ;(series[metricName] ??= []).push([step, metricValue])
    }
  }
  return series
}

describe('tables', () => {
  const ledger = ledgerOf([
    logging(declaring({ '*': 'tokens', 'val/*': 'epoch', lr: '_step' }), [
      { 'val/loss': 9, lr: 1 },
      { epoch: 0.5, tokens: 7 },
      { 'val/loss': 8, lr: 1 },
      { 'val/loss': 7, epoch: 0.25 },
      { 'val/loss': 6, epoch: NaN },
    ]),
  ])

  it('have the value of the axis at the same step, or the latest earlier one', () => {
    const expected = [
      [0, null, 'epoch'],
      [2, 0.5, 'epoch'],
      [3, 0.25, 'epoch'],
      [4, null, 'epoch'],
    ]
    expect(xs(rows(ledger, { metric: 'val/loss', x: true }))).toEqual(expected)
    expect(xs(points(ledger, { metric: 'val/loss', x: true, tableRows: 1 }))).toEqual(expected)
    expect(xs(rows(ledger, { metric: 'val/loss', x: true, steps: [2, 2] }))).toEqual([expected[1]])
  })

  it('use the step for `_step` and for the axis itself', () => {
    expect(xs(rows(ledger, { metric: ['lr', 'tokens'], x: true }))).toEqual([
      [0, 0, null],
      [2, 2, null],
      [1, 1, null],
    ])
  })

  it('have no x unless it is requested', () => {
    expect([...rows(ledger)][0]).not.toHaveProperty('x')
  })

  it('refuse a mesh dimension with the name of an x column', () => {
    expect(() => [...rows(ledger, { x: true, by: 'x' })]).toThrow(/cannot add the x columns/)
  })

  it('keep roles apart', () => {
    const other = declaring({ acc: 'epoch' }, new Trainer(0, 1, 2000, { jobRole: 'eval' }))
    const both = ledgerOf(
      [logging(declaring({ loss: 'epoch' }), [{ loss: 1, acc: 1, epoch: 3 }])],
      [logging(other, [{ loss: 1, acc: 1, epoch: 5 }])],
    )
    expect(xs(rows(both, { metric: ['acc', 'loss'], x: true }))).toEqual([
      [0, 0, null],
      [0, 5, 'epoch'],
      [0, 3, 'epoch'],
      [0, 0, null],
    ])
  })

  it('follow a restart that rewinds and does not declare the axis again', () => {
    const first = declaring({ loss: 'epoch' }).train(0, 3, (step) => ({ loss: 1, epoch: step }))
    const second = new Trainer(0, 1, 5000).resume(1).train(2, 2, () => ({ loss: 2, epoch: 20 }))
    const resumed = ledgerOf([first], [second])
    expect(xs(rows(resumed, { metric: 'loss', x: true })).map(([, x]) => x)).toEqual([0, 1, 20])
    expect(seriesOf(resumed)['loss']?.at(-1)).toEqual([20, 2])
  })
})

describe('trackers with integer steps', () => {
  it('get a transformers job at its global steps', () => {
    const ledger = ledgerOf([
      logging(declaring({ '*': 'gs' }), [
        { loss: 3, epoch: 0.5, gs: 10 },
        { loss: 2, epoch: 1, gs: 20 },
        { eval: 5, epoch: 1, gs: 20 },
        { loss: 1, epoch: 1.5, gs: 30 },
      ]),
    ])
    expect(seriesOf(ledger)).toEqual({
      loss: [
        [10, 3],
        [20, 2],
        [30, 1],
      ],
      eval: [[20, 5]],
      epoch: [
        [10, 0.5],
        [20, 1],
        [30, 1.5],
      ],
      'epoch/by_step': [[2, 1]],
      gs: [
        [0, 10],
        [1, 20],
        [2, 20],
        [3, 30],
      ],
    })
    expect(seriesOf(ledger, 12)['gs']).toEqual([[3, 30]])
  })

  it.each([
    [
      'repeated',
      [4, 4, 5],
      {
        v: [
          [4, 0],
          [5, 2],
        ],
        'v/by_step': [[1, 1]],
      },
    ],
    [
      'falling',
      [4, 3, 5],
      {
        v: [
          [4, 0],
          [5, 2],
        ],
        'v/by_step': [[1, 1]],
      },
    ],
    [
      'later fractional',
      [4, 4.5, 5],
      {
        v: [
          [4, 0],
          [5, 2],
        ],
        'v/by_step': [[1, 1]],
      },
    ],
    [
      'first fractional',
      [4.5, 5, 6],
      {
        v: [
          [0, 0],
          [1, 1],
          [2, 2],
        ],
      },
    ],
    [
      'first negative',
      [-1, 5, 6],
      {
        v: [
          [0, 0],
          [1, 1],
          [2, 2],
        ],
      },
    ],
  ])('get every value on one scale per series: %s x', (_, axis, expected) => {
    const ledger = ledgerOf([
      logging(
        declaring({ v: 'x' }),
        axis.map((x, v) => ({ v, x })),
      ),
    ])
    const series = seriesOf(ledger)
    delete series['x']
    expect(series).toEqual(expected)
  })

  it.each([
    ['rises', [4, 5, 6], 'v', 6],
    ['repeats', [4, 5, 5], 'v/by_step', 2],
    ['has fallen', [5, 4, 5], 'v/by_step', 2],
  ])('get a corrected row where its first value went, if x %s', (_, axis, name, at) => {
    const first = declaring({ v: 'x' }).train(0, 2, (step) => ({ v: step, x: axis[step]! }))
    const second = new Trainer(0, 1, 5000).train(2, 2, () => ({ v: 9 }))
    const points = seriesOf(ledgerOf([first], [second]))[name] ?? []
    expect(points.slice(-2).join(' ')).toBe(`${at},2 ${at},9`)
  })

  it.each(['axis', 'v'])('find the x of old rows when %s is logged first and closes first', (first) => {
    const last = 3 * AXIS_VALUES_KEPT
    const trainer = declaring({ v: 'axis' })
    if (first === 'v') trainer.log({ v: 0 }, 0)
    for (let step = 0; step < last; step++) {
      trainer.log({ axis: 2 * step }, step)
      if (step % 1000 === 1) trainer.log({ v: step }, step)
    }
    const found = seriesOf(ledgerOf([trainer]))['v']!
    expect(found).toHaveLength(first === 'v' ? 14 : 13)
    for (const [x, value] of found) expect(x).toBe(2 * (value as number))
  })
})
