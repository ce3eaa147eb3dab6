/** Runs with more metrics or processes than a pass of the usual size is made for. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openDerived } from '../../lib/derived/index.ts'
import { SEGMENTS } from '../../lib/derived/segment-schema.ts'
import { snapshotPositions } from '../../lib/derived/snapshots.ts'
import { PASS_METRICS, PASS_PROCESSES } from '../../lib/indexer/limits.ts'
import { pyramidPart } from '../../lib/indexer/pyramid.ts'
import { IndexSchedule } from '../../lib/indexer/schedule.ts'
import { segmentsPart } from '../../lib/indexer/segments.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { overviewOf } from '../query/overview-kit.ts'
import { openPyramid } from '../../lib/query/charts/pyramid.ts'
import { historyOf } from '../../lib/query/history.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Desk } from '../state/desk.ts'
import { launchOf } from '../state/resume-desk.ts'
import { indexInPasses, ledgerWith } from './indexed.ts'

const [NAMES, STEPS, PASS] = [2 * PASS_METRICS, 12, 6]
const parts = [segmentsPart, pyramidPart({ recordsMin: 1, bucketPoints: 4, blockBuckets: 4 }), snapshotsPart]

function open(entries: readonly Entry[]): Ledger {
  const dir = mkdtempSync(join(tmpdir(), 'rz-wide-'))
  const ledger = ledgerWith(dir, entries)
  onTestFinished(() => {
    ledger.close()
    rmSync(dir, { recursive: true })
  })
  return ledger
}

/** Metric `m<i>` is `i + step`. The loss has a call of its own. */
function wideRun(): Entry[] {
  const [one] = launchOf(1, 1000)
  const desk = new Desk().join(one!)
  for (let step = 0; step < STEPS; step++) {
    const values = Object.fromEntries(Array.from({ length: NAMES }, (_, i) => [`m${i}`, i + step]))
    desk.take(one!.train(step, step, () => values))
    desk.take(one!.train(step, step, () => ({ loss: step })))
  }
  return desk.drain().ledger.list
}

const WIDE = wideRun()
const firstSegmentEnd = (ledger: Ledger): number =>
  openDerived(ledger)!.section(SEGMENTS)!.data.files[0]!.last

test('a pass grows with the metrics, and the pyramid keeps to the small families', async () => {
  const ledger = open(WIDE)
  await indexInPasses(ledger, PASS, { parts })
  expect(firstSegmentEnd(ledger)).toBe(2 * PASS)
  const [history, pyramid] = [historyOf(ledger), openPyramid(openDerived(ledger))!]
  const covered = history.metrics.list.filter((metric) => pyramid.familyOf(metric) !== undefined)
  expect(covered.map(({ name }) => name)).toEqual(['loss'])
  // On both sides of the end of a page of the column table.
  for (const i of [0, 255, 256, NAMES - 1]) {
    const logged = Array.from({ length: STEPS }, (_, step) => i + step)
    expect([...rows(ledger, { metric: `m${i}` })].map(({ value }) => value)).toEqual(logged)
    const chart = overviewOf(ledger, history, history.metrics.get(`m${i}`)!, { buckets: STEPS })
    expect([...chart.mean]).toEqual(logged)
  }
})

test('a pass and its segment grow with the processes', async () => {
  const [desk, ranks] = [new Desk(), launchOf(2 * PASS_PROCESSES, 1000)]
  for (const one of ranks) desk.join(one)
  const size = desk.ledger.list.length + 1
  for (const step of [0, 1, 2]) for (const one of ranks) desk.take(one.train(step, step, () => ({ loss: 1 })))
  const ledger = open(desk.ledger.list)
  await indexInPasses(ledger, size, { parts: [segmentsPart, snapshotsPart] })
  expect(snapshotPositions(ledger).at(-1)).toBe(2 * size)
  expect(firstSegmentEnd(ledger)).toBe(2 * size)
})

test('an aggregator waits for a pass of the grown size', async () => {
  const ledger = open(WIDE)
  await indexInPasses(ledger, PASS, { upTo: 2 * PASS })
  const size = { entries: PASS, bytes: Infinity }
  const report = (line: string): never => expect.unreachable(line)
  const schedule = new IndexSchedule({ ledger, pos: 2 * PASS, term: 1, report, size, workerAfterMs: 0 })
  for (const entry of WIDE.slice(2 * PASS, 4 * PASS - 1)) schedule.appended(entry)
  expect(schedule.tick()).toBeNull()
  schedule.appended(WIDE[4 * PASS - 1]!)
  await schedule.tick()
  expect(openDerived(ledger)!.manifest.pos).toBe(4 * PASS)
})
