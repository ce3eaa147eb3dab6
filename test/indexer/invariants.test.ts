/** A broken invariant of the indexer is reported, writes no wrong row, and leaves the run readable. */
import { expect, onTestFinished, test, vi } from 'vitest'
import * as rowFiles from '../../lib/derived/row-files.ts'
import { indexLedger } from '../../lib/indexer/index.ts'
import { IndexSchedule } from '../../lib/indexer/schedule.ts'
import * as repeats from '../../lib/query/core-repeats.ts'
import { scratch } from '../journal/helpers.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'
import { expectIndexed, readsOf } from './checks.ts'
import { ledgerWith, withoutDerived } from './indexed.ts'

const storedRows = (rows: Float64Array<ArrayBuffer>) => () =>
  vi.spyOn(rowFiles, 'decodeRows').mockReturnValue(rows)
const beyondRecords = (column: 'of' | 'at') => () =>
  vi
    .spyOn(repeats, 'withMerged')
    .mockImplementation((order) => ({ ...order, [column]: order[column].map(() => 1e9) }))

test.each([
  ['a stored row is cut short', storedRows(new Float64Array(rowFiles.ROW_STRIDE - 1))],
  ['a stored row has an unknown metric', storedRows(new Float64Array(rowFiles.ROW_STRIDE).fill(7))],
  ['a row has no record', beyondRecords('of')],
  ['a record has no time', beyondRecords('at')],
])('%s', async (_, spoil) => {
  const desk = newDesk()
  const train = (from: number): number =>
    deliver(desk, [new Trainer(0, 1, 1000 * from).train(from, from + 4, () => ({ loss: from }))]).state.pos
  const [upTo, pos] = [train(1), train(6)]
  const ledger = ledgerWith(scratch('disk'), desk.ledger.list)
  onTestFinished(() => ledger.close())
  await indexLedger(ledger, { upTo })

  const lines: string[] = []
  const fault = spoil()
  await new IndexSchedule({ ledger, pos, term: 0, report: (line) => lines.push(line) }).finish(Infinity)
  fault.mockRestore()
  expect(lines).toEqual([
    expect.stringMatching(/^cannot index the run: internal invariant .*No data is lost/),
  ])
  expectIndexed(ledger, upTo)
  expect(readsOf(ledger)).toBe(readsOf(withoutDerived(ledger)))
  expect(await indexLedger(ledger)).toBe(pos)
})
