/** The rows that rewinds and restarts have replaced. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Selection } from '../../lib/query/tables/selection.ts'
import { rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'

function rowsOf(trainers: Trainer[], options: object): number[][] {
  const { ledger } = deliver(newDesk(), trainers).drain()
  const rows = new Selection<Record<string, number>>(() => rowTables(ledger, options))
  return [...rows].map(({ step, branch = 0, value, count }) => [step!, branch, value!, count!])
}

it('has each row that a rollback removed, merged over ranks, and no surviving one', async () => {
  const rollbacks = fc.array(fc.tuple(fc.integer({ min: 2, max: 6 }), fc.integer({ min: 2, max: 6 })), {
    maxLength: 4,
  })
  const property = fc.property(rollbacks, (all) => {
    const trainers = [0, 1].map((rank) => new Trainer(rank, 2, 1000))
    const [curve, abandoned]: [number[][], number[][]] = [[], []]
    for (const [at, [back, steps]] of [[0, 8] as const, ...all].entries()) {
      const from = Math.max(1, curve.length - back) * Math.min(at, 1)
      abandoned.push(...curve.splice(from))
      for (const [rank, one] of trainers.entries()) {
        one.time = 1000 * (at + 1)
        if (at > 0) one.resume(from)
        one.train(from, from + steps - 1, (step) => ({ loss: 100 * at + step + 2 * rank }))
      }
      for (let step = from; step < from + steps; step++) curve.push([step, at + 1, 100 * at + step + 1, 2])
    }
    expect(rowsOf(trainers, { abandoned: true })).toEqual(abandoned.toSorted((a, b) => a[0]! - b[0]!))
    expect(rowsOf(trainers, {})).toEqual(curve.map((row) => row.with(1, 0)))
  })
  await fc.assert(property, { numRuns: 40 })
})

it('combines the micro-batches of each branch apart', () => {
  const one = new Trainer(0, 1, 1000).say(Kind.define, { metric: 'loss', merge: 'sum' })
  for (const loss of [1, 2]) one.train(0, 0, () => ({ loss }))
  for (const loss of [10, 20]) one.train(1, 1, () => ({ loss }))
  one.train(2, 2, () => ({ loss: 5 })).resume(1)
  for (const loss of [100, 200]) one.train(1, 1, () => ({ loss }))
  expect(rowsOf([one], { abandoned: true })).toEqual([
    [1, 1, 30, 1],
    [2, 1, 5, 1],
  ])
})

it.each([{ x: true }, { by: 'dp' }, { samples: 5 }])('refuses %o', (options) => {
  expect(() => rowsOf([], { abandoned: true, ...options })).toThrow('abandoned rows cannot be')
})
