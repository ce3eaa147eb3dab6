/** What superseded.test.ts and superseded.long.test.ts share. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parquetReadObjects } from 'hyparquet'
import { compressors } from '../derived/compressors.ts'
import { afterAll, beforeAll, expect } from 'vitest'
import type { Part } from '../../lib/indexer/part.ts'
import { segmentsPart } from '../../lib/indexer/segments.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import { supersededPart } from '../../lib/indexer/superseded.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { points } from '../../lib/query/tables/export-rows.ts'
import { ledgerWith, withoutDerived } from './indexed.ts'

export const parts: Part<unknown>[] = [segmentsPart, supersededPart, snapshotsPart]
let root: string

export async function withLedger(
  entries: readonly Entry[],
  use: (ledger: Ledger) => Promise<void>,
): Promise<void> {
  const ledger = ledgerWith(mkdtempSync(join(root, 'run-')), entries)
  await use(ledger).finally(() => ledger.close())
}

export const filesOf = (ledger: Ledger, folder: string): string[] =>
  readdirSync(join(dirname(ledger.path), folder)).map((name) => join(dirname(ledger.path), folder, name))

type Cells = Record<string, string | number | bigint | null>

export async function read(ledger: Ledger, folder: string, columns?: string[]): Promise<Cells[]> {
  const files = filesOf(ledger, folder).map((path) => Uint8Array.from(readFileSync(path)).buffer)
  return (await Promise.all(files.map((file) => parquetReadObjects({ file, columns, compressors })))).flat()
}

/** Joins the two directories, and compares the result with a replay of the ledger. */
export async function expectSameAsPoints(ledger: Ledger): Promise<number> {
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

export function registerHooks(): void {
  beforeAll(() => void (root = mkdtempSync(join(tmpdir(), 'rz-superseded-'))))
  afterAll(() => rmSync(root, { recursive: true }))
}
