/** Readers of runs whose metrics are logged in many separate calls read the ledger a few times. */
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { Collector, RECORD_BYTES, VALUE_BYTES } from '../../lib/query/core-records.ts'
import { historyOf } from '../../lib/query/history.ts'
import { collect } from '../../lib/query/reading.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'
import { scratch } from '../journal/helpers.ts'
import { Desk, finish } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

const NAMES = Array.from({ length: 50 }, (_, at) => `acc/${at}`)

function logInto(desk: Desk, sender: Sender, steps: number, value: number): void {
  for (let step = 0; step < steps; step++) for (const name of NAMES) sender.log({ [name]: value }, step)
  desk.join(sender).take(sender).drain()
}

const newSender = (): Sender => new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 }))

test('amended rows of all families come from one reading', () => {
  const [desk, sender] = [new Desk(undefined, undefined, true), newSender()]
  for (const value of [1, 2]) logInto(desk, sender, 3, value)
  const readings = vi.spyOn(desk.ledger, 'entries')
  const reads = readRows(desk.ledger, 0)
  const amended: unknown[] = []
  for (let read = reads.next().value; read !== 'idle'; read = reads.next().value)
    if (read !== 'busy' && read.row.amended) amended.push([read.row.metric, read.row.step, read.row.value])
  expect(amended).toEqual(NAMES.flatMap((name) => [0, 1, 2].map((step) => [name, step, 2])))
  expect(readings.mock.calls.length).toBeLessThan(5)
})

test('a reading that is short of memory still uses a good share of it', async () => {
  const [desk, steps] = [new Desk(), 400]
  logInto(desk, newSender(), steps, 1)
  const ledger = ledgerWith(join(scratch(), 'run'), desk.ledger.list)
  await indexInPasses(ledger, 1000)
  const history = historyOf(ledger)
  const bytesMax = (NAMES.length * steps * (RECORD_BYTES + VALUE_BYTES)) / 2
  const collector = new Collector(history.metrics.list, history.members, { bytesMax })
  finish(collect(ledger, history, collector))
  ledger.close()
  expect(collector.upTo).toBeGreaterThanOrEqual(steps / 8)
  expect(collector.upTo).toBeLessThanOrEqual(steps / 2)
  for (const family of history.metrics.families) expect(collector.of(family)[0]?.n).toBe(collector.upTo)
})
