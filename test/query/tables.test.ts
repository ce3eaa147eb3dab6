import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Figures } from '../../lib/query/tables/core-figures.ts'
import { orderOf, sorted, type Order } from '../../lib/query/core-order.ts'
import type { Records } from '../../lib/query/core-records.ts'
import { TABLE_ROWS } from '../../lib/query/tables/core-table.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { pointTables, rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { newSample, quantiles, reduce } from '../../lib/state/rows/reduce.ts'
import { Desk } from '../state/desk.ts'
import { Driver, everySeed, type Knobs } from '../state/driver.ts'
import { originOf, Sender } from '../state/sender.ts'
import { oneByOne } from './one-by-one.ts'
import { rounds } from '../setup/tier.ts'

const trouble: Record<string, Partial<Knobs>> = {
  'in calm': {},
  'when messages are dropped, repeated and reordered': { drop: 0.2, repeat: 0.2, delay: 1500 },
  'when ranks die and come back some steps earlier': { crash: 0.03, delay: 300 },
  'when agents fall silent, and rows close without them': { crash: 0.02, silence: 0.02, bytesMax: 4000 },
  'when a second process takes a rank that is held': { rival: 0.02, delay: 200 },
}

describe('by column comes what comes one by one', () => {
  test.each(Object.entries(trouble))('%s', (_, knobs) => {
    everySeed(900, (seed) => {
      const { ledger } = new Driver({ ...knobs, seed, ticks: 60 }).run().desk
      const slow = oneByOne(ledger)
      // So little memory takes a reading for each metric, and several for the steps of one.
      for (const options of [{}, { bytesMax: 3000 }]) {
        expect([...rows(ledger, options)]).toEqual(slow.rows)
        expect([...points(ledger, options)]).toEqual(slow.points)
      }
      expect([...rows(ledger, { metric: ['loss', 'l*'] })])
        .toEqual(slow.rows.filter(({ metric }) => metric.startsWith('l')))
    })
  })
})

const odd = fc.constantFrom(0, -0, 1, -1, NaN, Infinity, -Infinity, 5e-324, 1e-200, 1e200, -1.7e308, 1.7e308)
const value = fc.oneof({ weight: 9, arbitrary: fc.double({ noNaN: true, min: -1e6, max: 1e6 }) }, odd)
const weight = fc.oneof({ weight: 5, arbitrary: fc.constantFrom(NaN, 1, 32) }, odd, fc.double())

test('the figures of a plain row are those of any row, bit for bit', async () => {
  let plain = 0
  const rowsOfAny = fc.array(fc.tuple(value, weight), { minLength: 1, maxLength: 40 })
  await fc.assert(fc.property(rowsOfAny, (row) => {
    const sample = { ...newSample(row.length), n: row.length }
    row.forEach(([one, its], i) => {
      sample.ranks[i] = 2 * i
      sample.values[i] = one
      sample.weights[i] = its
    })
    const figures = new Figures()
    const of = Int32Array.from(row.keys())
    const order = { starts: Uint32Array.of(0, row.length), of, at: of.map(() => 0) } as unknown as Order
    const column = (values: Float64Array): Float64Array[] => Array.from(of, (i) => values.subarray(i, i + 1))
    if (!figures.take(order, 0, column(sample.values), column(sample.weights), sample.ranks)) return
    plain++
    const stats = reduce(sample)
    expect({ ...stats, ...quantiles(sample, stats) }).toMatchObject({ ...figures, nan: 0, inf: 0 })
  }), { numRuns: 2000 })
  expect(plain).toBeGreaterThan(100)
})

test('the order of records is the same by merging as by comparing', async () => {
  const step = fc.integer({ min: 0, max: 12 })
  const stretch = fc.array(step, { maxLength: 12 }).map((steps) => steps.sort((a, b) => a - b))
  const steps = fc.array(stretch, { minLength: 1, maxLength: 3 }).map((all) => all.flat())
  // A life has several shapes, and in each of them layouts: the seqs of all of them take turns.
  const life = fc.tuple(fc.array(steps, { minLength: 1, maxLength: 2 }), fc.constantFrom(0, 0, 5))
  await fc.assert(fc.property(fc.array(life, { minLength: 1, maxLength: 4 }), (lives) => {
    const records = lives.flatMap(([shapes, turn], life) => shapes.map((all, nth) => ({
      life, n: all.length, steps: Float64Array.from(all),
      seqs: Float64Array.from(all, (_, i) => 2 * (turn === 0 ? i : i - i % turn + turn - i % turn) + nth),
    } as unknown as Records))).filter(({ n }) => n > 0)
    expect(orderOf(records)).toEqual(sorted(records))
  }), { numRuns: rounds(500) })
})

describe('tables', () => {
  test('hold a part of a long run each', () => {
    const desk = new Desk()
    const sender = new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 }))
    const steps = TABLE_ROWS / 2 + 1
    for (let step = 0; step < steps; step++) sender.log({ a: step, b: -step }, step)
    desk.join(sender).take(sender).end(sender).drain()
    for (const tables of [rowTables(desk.ledger), pointTables(desk.ledger)]) {
      const [first, second, ...more] = [...tables]
      expect([first!.length, second!.length, more]).toEqual([TABLE_ROWS, 2, []])
      expect(second!.columns.slice(0, 2)).toMatchObject([{ data: Int32Array.of(0, 0), values: ['b'] }, {}])
    }
  })
  test('have the last value of a step, whichever layout it came in', () => {
    const desk = new Desk()
    const sender = new Sender(originOf('c'.repeat(32), 0, { worldSize: 1 }))
    sender.log({ a: 1 }, 0).say(Kind.layout, { id: 1, names: ['a'] })
    const { records } = sender.log({ a: 2 }, 1).log({ a: 3 }, 1).log({ a: 4 }, 1)
    for (const [i, record] of records.entries()) if (i === 4 && 'layout' in record) record.layout = 1
    desk.join(sender).take(sender).end(sender).drain()
    expect([...points(desk.ledger)].map(({ value }) => value)).toEqual([1, 2, 3, 4])
    expect([...rows(desk.ledger)].map(({ value }) => value)).toEqual([1, 4])
  })
  test('of a metric that rank 0 shows have no value where rank 0 has none', () => {
    const desk = new Desk()
    const sender = new Sender(originOf('b'.repeat(32), 1, { worldSize: 2 }))
    sender.say(Kind.define, { metric: 'lr', reduce: 'rank0' }).log({ lr: 0.5 }, 3)
    desk.join(sender).take(sender).end(sender).drain()
    expect([...rows(desk.ledger)]).toMatchObject([{ value: null, mean: 0.5, minRank: 1 }])
  })
})
