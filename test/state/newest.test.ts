import { describe, expect, test } from 'vitest'
import { SNAPSHOT_METRICS_MAX } from '../../lib/state/limits.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

const sender = (id: string, more: { rank?: number; worldSize?: number; startedAt?: number } = {}): Sender =>
  new Sender(originOf(id.repeat(32), more.rank ?? 0, { worldSize: 1, startedAt: 1000, ...more }))

/** Live, after a restart, and what an export has as the last row of each metric. */
function shown(desk: Desk): unknown[] {
  const last = new Map([...rows(desk.ledger)].map((row) => [row.metric, row]))
  const brief = (list: Iterable<{ metric: string; step: number; value: unknown; count: number }>): unknown =>
    [...list].map(({ metric, step, value, count }) => [metric, step, value, count])
  const all = [desk.state.metrics(9), desk.restart().state.metrics(9), last.values()].map(brief)
  expect(all[0]).toEqual(all[2])
  expect(all[1]).toEqual(all[2])
  return all[0] as unknown[]
}

describe('status shows the last row that an export has', () => {
  test('when the last step is logged again after its row was closed', () => {
    const desk = new Desk()
    const one = sender('a').log({ acc: 0.2, loss: 1 }, 2).log({ acc: 0.3 }, 3)
    desk.join(one).take(one).decide()
    desk.take(one.log({ acc: 7 }, 3))
    expect(shown(desk)).toEqual([['acc', 3, 7, 1], ['loss', 2, 1, 1]])
    desk.take(one.log({ loss: 5 }, 2)).take(one.log({ acc: 8 }, 2)).end(one).drain()
    expect(shown(desk)).toEqual([['acc', 3, 7, 1], ['loss', 2, 5, 1]])
  })

  test('when a rewind was declared and all steps are logged anew', () => {
    const desk = new Desk()
    const one = sender('a')
    for (let step = 0; step < 10; step++) one.log({ loss: step }, step)
    desk.join(one).take(one).decide()
    one.say(Kind.resume, { step: 5 })
    for (let step = 5; step < 10; step++) one.log({ loss: 100 + step }, step)
    desk.take(one).decide()
    expect(shown(desk)).toEqual([['loss', 9, 109, 1]])
  })

  test('when a later life logs the step again, and not when an older one comes late', () => {
    const desk = new Desk()
    const [old, young] = [sender('a'), sender('b', { startedAt: 5000 })]
    old.log({ loss: 1 }, 4)
    young.log({ loss: 2 }, 4)
    desk.join(old).take(old).end(old).drain().join(young).take(young).end(young).drain()
    expect(shown(desk)).toEqual([['loss', 4, 2, 1]])
    const oldest = sender('c', { startedAt: 500 }).log({ loss: 3 }, 4)
    desk.join(oldest).take(oldest).end(oldest).drain()
    expect(shown(desk)).toEqual([['loss', 4, 2, 1]])
  })

  test('when ranks come late to it, in any order and with other metrics', () => {
    const desk = new Desk()
    const all = [3, 1, 0, 2].map((rank) => sender(String(rank), { rank, worldSize: 4 }))
    for (const one of all) desk.join(one)
    desk.take(all[0]!.log({ loss: 8 }, 1)).drain()
    desk.take(all[1]!.log({ loss: 1, lr: 5 }, 1)).take(all[2]!.log({ loss: 2 }, 1, { weight: 3 }))
    expect(shown(desk)).toEqual([['loss', 1, 3, 3], ['lr', 1, 5, 1]])
    desk.take(all[3]!.log({ loss: NaN }, 1)).drain()
    expect(shown(desk)).toEqual([['loss', 1, 3, 3], ['lr', 1, 5, 1]])
    expect(desk.state.metrics(1)).toMatchObject([{ min: 1, minRank: 1, max: 8, maxRank: 3 }])
  })

  test('by a view that is declared after its row was closed', () => {
    const desk = new Desk()
    const all = [0, 1].map((rank) => sender(String(rank), { rank, worldSize: 2 }).log({ tokens: 5 }, 0))
    for (const one of all) desk.join(one)
    for (const one of all) desk.take(one)
    desk.decide()
    desk.take(all[0]!.say(Kind.define, { metric: 'tokens', reduce: 'sum' }))
    expect(shown(desk)).toEqual([['tokens', 0, 10, 2]])
  })

  test('for fewer metrics in a large world, so that their memory is bounded', () => {
    const desk = new Desk()
    const values = Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`m${i}`, 1]))
    const one = sender('a', { worldSize: 1000 }).log(values, 0)
    desk.join(one).take(one)
    expect(desk.state.inside().metrics.list.filter((metric) => metric.shown)).toHaveLength(500)
  })

  test('for as many metrics as it has room for, and keeps no values of others', () => {
    const desk = new Desk()
    const names = Array.from({ length: SNAPSHOT_METRICS_MAX + 5 }, (_, i) => `m${i}`)
    const one = sender('a').log(Object.fromEntries(names.map((name) => [name, 1])), 0)
    desk.join(one).take(one).decide()
    desk.take(one.log(Object.fromEntries(names.map((name) => [name, 2])), 0))
    expect(desk.state.metrics(SNAPSHOT_METRICS_MAX).map(({ value }) => value))
      .toEqual(Array(SNAPSHOT_METRICS_MAX).fill(2))
    const { metrics } = desk.state.inside()
    expect(metrics.list.filter(({ newest }) => newest !== null)).toHaveLength(SNAPSHOT_METRICS_MAX)
  })
})
