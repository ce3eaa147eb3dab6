/** Runs with enough processes for archives of the default sizes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { scalarsRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { historyRecord, item, summaryRecord } from '../../lib/backend/wandb/core-records.ts'
import { table } from '../../lib/cli/io/output.ts'
import { HistoryReader, selections } from '../../lib/query/history.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { finish } from './desk.ts'
import { deliver, launchOf, newDesk } from './resume-desk.ts'

const [RANKS, LAUNCHES, STEPS] = [256, 14, 2]

test('a read unpacks a few archives at a time, and gives what a replay gives', async () => {
  const desk = newDesk()
  for (let n = 0; n < LAUNCHES; n++) {
    const launch = launchOf(RANKS, 100_000 * (n + 1))
    desk.now = launch.at(-1)!.time
    // Each launch repeats the last step of the one before.
    for (const one of launch) one.train(n * STEPS, (n + 1) * STEPS, (step) => ({ loss: n + step / 100 }))
    deliver(desk, launch)
  }
  const dir = mkdtempSync(join(tmpdir(), 'rz-restarts-'))
  const ledger = ledgerWith(dir, desk.drain().ledger.list)
  onTestFinished(() => {
    ledger.close()
    rmSync(dir, { recursive: true })
  })
  await indexInPasses(ledger, 1000)
  const options = { metric: 'loss', bytesMax: 2 ** 20 }
  const reader = new HistoryReader(ledger)
  const { all } = reader.state.archives
  const unpacked: number[] = []
  const countUnpacked = (): number => all.filter(({ isPacked }) => !isPacked).length
  for (const { metric, collector } of selections(ledger, finish(reader.advance()), options)) {
    expect(countUnpacked()).toBe(0)
    // As a table of points does.
    for (const { member } of collector.of(metric.family))
      expect(member.unpack().origin.rank).toBeLessThan(RANKS)
    unpacked.push(countUnpacked())
  }
  expect(all.length).toBeGreaterThanOrEqual(8)
  expect(Math.max(...unpacked)).toBeLessThan(0.6 * all.length)
  const plain = withoutDerived(ledger)
  expect([...rows(ledger, options)]).toEqual([...rows(plain)])
  expect(JSON.stringify([...points(ledger, options)])).toBe(JSON.stringify([...points(plain)]))
})

test('tables and tracker records take more entries than a call takes arguments', () => {
  const names = Array.from({ length: 150_000 }, (_, i) => `m${i}`)
  const rowsOfNames = names.map((name) => [name])
  expect(table(['name'], rowsOfNames).split('\n')).toHaveLength(names.length + 2)
  const items = names.map((name) => item(name, '1'))
  const scalars = names.map((name) => [name, 1] as const)
  for (const record of [summaryRecord(items), historyRecord(0, items), scalarsRecord(0, 0, scalars)]) {
    expect(Buffer.from(record).includes(names.at(-1)!)).toBe(true)
  }
})
