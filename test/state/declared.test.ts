import { expect, it } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

it.each([
  [1, 2],
  [2, 1],
])('takes the reduction of the lowest rank when rank %i arrives first', (...order) => {
  const desk = new Desk()
  for (const rank of order) {
    const sender = new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 3 }))
    sender.say(Kind.define, { metric: 'tokens', reduce: rank === 1 ? 'sum' : 'min' }).log({ tokens: 10 }, 0)
    desk.join(sender).take(sender)
  }
  expect([...rows(desk.drain().ledger)]).toMatchObject([{ value: 20 }])
})
