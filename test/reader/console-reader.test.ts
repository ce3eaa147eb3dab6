import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ConsoleReader } from '../../lib/reader/console-reader.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { Kind } from '../../lib/record/index.ts'
import { scratch } from '../journal/helpers.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

it('shows the lines of all ranks in order of time, not of arrival', () => {
  const desk = new Desk()
  for (const rank of [0, 1]) {
    const sender = new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 2 }))
    for (const minute of [1 + rank, 3 + rank])
      sender.say(Kind.text, { line: `at ${minute}` }, minute * 60_000)
    desk.join(sender)
    desk.take(sender)
  }
  const dir = scratch('disk')
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  ledger.append(desk.ledger.list)
  ledger.close()
  const blocks = [...new ConsoleReader(dir, false).read({ ranks: 2, isThere: true, isOver: true })]
  expect(blocks).toMatchObject([1, 2, 3, 4].map((minute) => ({ line: `at ${minute}` })))
})
