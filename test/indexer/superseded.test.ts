// @module-tag long
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import { parquetReadObjects } from 'hyparquet'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { SUPERSEDED_FILE_POINTS } from '../../lib/indexer/limits.ts'
import { segmentsPart } from '../../lib/indexer/segments.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import { supersededPart } from '../../lib/indexer/superseded.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'
import { indexInPasses, ledgerWith, withoutDerived } from './indexed.ts'
import { LONG } from '../setup/tier.ts'

const parts = [segmentsPart, supersededPart, snapshotsPart]
let root: string
beforeAll(() => void (root = mkdtempSync(join(tmpdir(), 'rz-superseded-'))))
afterAll(() => rmSync(root, { recursive: true }))

async function withLedger(entries: readonly Entry[], use: (ledger: Ledger) => Promise<void>): Promise<void> {
  const ledger = ledgerWith(mkdtempSync(join(root, 'run-')), entries)
  await use(ledger).finally(() => ledger.close())
}

const filesOf = (ledger: Ledger, folder: string): string[] =>
  readdirSync(join(dirname(ledger.path), folder)).map((name) => join(dirname(ledger.path), folder, name))

type Cells = Record<string, string | number | bigint | null>

async function read(ledger: Ledger, folder: string, columns?: string[]): Promise<Cells[]> {
  const files = filesOf(ledger, folder).map((path) => Uint8Array.from(readFileSync(path)).buffer)
  return (await Promise.all(files.map((file) => parquetReadObjects({ file, columns })))).flat()
}

/** Joins the two directories, and compares the result with a replay of the ledger. */
async function expectSameAsPoints(ledger: Ledger): Promise<number> {
  const records = await read(ledger, 'points', ['instance', 'seq', 'time'])
  const times = new Map(records.map(({ instance, seq, time }) => [`${instance} ${seq}`, time]))
  const listed = (await read(ledger, 'superseded')).map(({ metric, instance, seq, step, reason }) =>
    [metric, instance, step, times.get(`${instance} ${seq}`), reason].join(' '),
  )
  const expected = [...points(withoutDerived(ledger), { metric: '*' })]
    .filter(({ superseded, rejected }) => superseded === true || rejected !== undefined)
    .map(({ metric, instance, step, time, rejected }) =>
      [metric, instance, step, time, rejected ?? 'superseded'].join(' '),
    )
  expect(listed.sort()).toEqual(expected.sort())
  return listed.length
}

test('the files list what points() marks, at any moment of a live run', async () => {
  let listed = 0
  const property = fc.asyncProperty(
    runsWithCuts,
    fc.integer({ min: 8, max: 80 }),
    ({ entries, cuts }, size) =>
      withLedger([], async (ledger) => {
        for (const [i, cut] of cuts.entries()) {
          ledger.append(entries.slice(cuts[i - 1] ?? 0, cut))
          await indexInPasses(ledger, size, { parts })
          listed += await expectSameAsPoints(ledger)
        }
        const options = { samples: 7, steps: [3, 60] as const }
        expect([...rows(ledger, options)]).toEqual([...rows(withoutDerived(ledger), options)])
        expect([...points(ledger, options)]).toEqual([...points(withoutDerived(ledger), options)])
      }),
  )
  const numRuns = Number(process.env['RANKZERO_TEST_ROUNDS'] ?? 5)
  await fc.assert(property, { numRuns, endOnFailure: true })
  expect(listed).toBeGreaterThan(0)
})

test('values that merge= combines are not listed, unlike the others of the same calls', () => {
  const launch = launchOf(1, 1000)
  launch[0]!.say(Kind.define, { metric: 'loss', merge: 'mean' })
  for (let i = 0; i < 3; i++) launch[0]!.train(5, 5, () => ({ loss: i, lr: i }))
  return withLedger(deliver(newDesk(), launch).drain().ledger.list, async (ledger) => {
    await indexInPasses(ledger, 2, { parts })
    await expectSameAsPoints(ledger)
    expect((await read(ledger, 'superseded')).map(({ metric }) => metric)).toEqual(['lr', 'lr'])
  })
})

test('a long rewind takes several small files', LONG, () => {
  const [first, second] = [launchOf(1, 1000), launchOf(1, 900_000)]
  const values = Object.fromEntries(Array.from({ length: 256 }, (_, i) => [`m${i}`, 1]))
  const steps = SUPERSEDED_FILE_POINTS / 256 + 10
  first[0]!.train(0, steps, () => values)
  second[0]!.resume(0)
  return withLedger(deliver(deliver(newDesk(), first), second).drain().ledger.list, async (ledger) => {
    await indexInPasses(ledger, 1000, { parts })
    const files = filesOf(ledger, 'superseded')
    expect(files).toHaveLength(3)
    expect(await read(ledger, 'superseded', ['step'])).toHaveLength(steps * 256)
    expect(files.reduce((sum, path) => sum + statSync(path).size, 0)).toBeLessThan(2 * steps * 256)
  })
})
