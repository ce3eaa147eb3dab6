/** The rows of `sync --fresh` are those of `export`, by step. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { SeriesRow } from '../../lib/backend/core-series.ts'
import type { Ledger } from '../../lib/ledger/index.ts'
import { HistoryReader } from '../../lib/query/history.ts'
import { readSurvivingRows } from '../../lib/query/streams/surviving-rows.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import { rounds } from '../setup/tier.ts'
import { MemoryLedger } from '../state/desk.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'
import { byKey } from './followed.ts'

function streamOf(ledger: Ledger, from = 1, bytesMax?: number): SeriesRow[] {
  const [reader, all] = [new HistoryReader(ledger), [] as SeriesRow[]]
  Array.from(reader.advance())
  for (const one of readSurvivingRows(ledger, reader.state, from, false, bytesMax)) {
    if (one === 'idle') break
    if (one !== 'busy') all.push(one)
  }
  return all
}

it('under rewinds, restarts and late values, from any row and in little memory', async () => {
  const property = fc.property(runsWithCuts, fc.nat(200), ({ entries }, skipped) => {
    const ledger = new MemoryLedger()
    ledger.append(entries)
    const all = streamOf(ledger)
    const exported = [...rows(ledger)].map((row) => ({
      ...row,
      sealed: true,
      amended: false,
    }))
    const own = all.filter(({ row }) => !row.metric.startsWith('sys/'))
    expect([own.length, byKey(own.map(({ row }) => row))]).toEqual([exported.length, byKey(exported)])
    const steps = all.map(({ row }) => row.step)
    expect(steps).toEqual(steps.toSorted((a, b) => a - b))
    const plain = (some: SeriesRow[]) => some.map(({ n, at, row, nth }) => ({ n, at, row, nth }))
    expect(plain(streamOf(ledger, skipped + 1, 20_000))).toEqual(plain(all.slice(skipped)))
  })
  await fc.assert(property, { numRuns: rounds(8), endOnFailure: true })
})

it('with the value of a declared axis at the same step, and the logged time', () => {
  const [rank] = launchOf(1, 1000)
  rank!.say(Kind.define, { metric: 'loss', stepMetric: 'tokens' })
  rank!.train(0, 3, (step) => ({ loss: 9, tokens: 7 * step })).resume(1)
  const desk = deliver(newDesk(), [rank!.train(2, 2, () => ({ loss: 1, tokens: 11 }))]).drain()
  const losses = streamOf(desk.ledger).filter(({ row }) => row.metric === 'loss')
  expect(losses.map(({ x, row, time }) => [x, row.value, time])).toEqual([
    [0, 9, 1001],
    [7, 9, 1002],
    [11, 1, 1006],
  ])
})

it('and readers give a row the time of its lowest rank, in the pass that survives', () => {
  const [first, second] = launchOf(2, 1000)
  for (const step of [0, 1]) first!.log({ loss: 1 }, step, { time: 1100 + step })
  for (const step of [0, 1, 2]) second!.log({ loss: 1 }, step, { time: 1050 + step })
  first!.log({ loss: 2 }, 1, { time: 1200 })
  const { ledger } = deliver(newDesk(), [second!, first!]).drain()
  const read = [...rowTables(ledger)].flatMap((table) => [...objectsOf(table)])
  for (const all of [read, streamOf(ledger)])
    expect(all).toMatchObject([{ time: 1100 }, { time: 1200 }, { time: 1052 }])
})
