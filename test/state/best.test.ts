import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from './desk.ts'
import { recompute } from './resume-desk.ts'
import { originOf, Sender } from './sender.ts'

const sender = (rank: number, worldSize: number): Sender =>
  new Sender(originOf(String(rank).repeat(32), rank, { worldSize, startedAt: 1000 }))

/** By metric, live and after a restart. */
function bestOf(desk: Desk): Record<string, unknown> {
  const [live, again] = [desk, desk.restart()].map(({ state }) =>
    Object.fromEntries(state.metrics(9).map(({ metric, best }) => [metric, best])))
  expect(again).toEqual(live)
  return live!
}

describe('the best row of a metric', () => {
  const value = fc.oneof(fc.integer({ min: -9, max: 9 }), fc.constantFrom(NaN, Infinity, -Infinity, -0))

  test('is that of the export: over ranks, as the metric is shown, the first of equal ones', async () => {
    const calls = fc.array(fc.array(value, { minLength: 3, maxLength: 3 }), { minLength: 1, maxLength: 12 })
    await fc.assert(fc.property(calls, fc.constantFrom('min', 'max'), fc.constantFrom('mean', 'sum', 'last'),
      (steps, best, reduce) => {
        const desk = new Desk()
        const define = { metric: 'a*', reduce, best }
        const ranks = [0, 1, 2].map((rank) => sender(rank, 3).say(Kind.define, define))
        for (const one of ranks) desk.join(one)
        for (const [step, values] of steps.entries()) {
          for (const [rank, one] of ranks.entries()) desk.take(one.log({ acc: values[rank]!, loss: 1 }, step))
          if (step % 3 === 0) desk.decide()
        }
        for (const one of ranks) desk.end(one)
        desk.drain()
        const finite = [...rows(desk.ledger)].flatMap(({ metric, step, value: one }) =>
          metric === 'acc' && typeof one === 'number' ? [{ step, value: one }] : [])
        const sign = best === 'max' ? -1 : 1
        const [first] = finite.sort((a, b) => sign * (a.value - b.value) || a.step - b.step)
        expect(bestOf(desk)).toEqual({ acc: first, loss: undefined })
      }))
  })

  test('is recomputed when a closed row has changed', () => {
    const desk = new Desk()
    const one = sender(0, 1).say(Kind.define, { metric: 'acc', best: 'max' })
    for (let step = 0; step < 5; step++) one.log({ acc: step % 3 }, step)
    desk.join(one).take(one).decide()
    expect(bestOf(desk)).toEqual({ acc: { step: 2, value: 2 } })
    desk.take(one.log({ acc: 0 }, 2))
    expect(bestOf(desk)).toEqual({ acc: undefined })
    expect(bestOf(recompute(desk))).toEqual({ acc: { step: 1, value: 1 } })
  })

  test('begins anew when another measure holds from then on: that of a lower rank', () => {
    const desk = new Desk()
    const [zero, one] = [sender(0, 2), sender(1, 2).say(Kind.define, { metric: 'acc', best: 'max' })]
    const log = (step: number, acc: number): void => {
      for (const each of [zero, one]) desk.take(each.log({ acc }, step))
    }
    desk.join(zero).join(one)
    log(0, 5)
    log(1, 3)
    desk.decide()
    expect(bestOf(desk)).toEqual({ acc: { step: 0, value: 5 } })
    zero.say(Kind.define, { metric: 'acc', best: 'min' })
    log(2, 4)
    log(3, 6)
    log(4, 7)
    desk.decide()
    expect(bestOf(desk)).toEqual({ acc: { step: 2, value: 4 } })
  })
})
