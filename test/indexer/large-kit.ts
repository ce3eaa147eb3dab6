/** What large.test.ts and large.long.test.ts share. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parquetReadObjects } from 'hyparquet'
import { compressors } from '../derived/compressors.ts'
import { onTestFinished } from 'vitest'
import type { Part } from '../../lib/indexer/part.ts'
import { PARTS } from '../../lib/indexer/parts.ts'
import { pyramidPart } from '../../lib/indexer/pyramid.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { ledgerWith } from './indexed.ts'

const small = pyramidPart({ recordsMin: 1, bucketPoints: 4, blockBuckets: 4 })
export const parts = PARTS.map((part) => (part.key === small.key ? small : part))

export function newDirectory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'rz-large-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  return dir
}

export function open(entries: readonly Entry[]): Ledger {
  const ledger = ledgerWith(newDirectory(), entries)
  onTestFinished(() => ledger.close())
  return ledger
}

/** Every row that another Parquet reader finds in a folder. */
export async function tableOf(ledger: Ledger, name: string): Promise<string[]> {
  const folder = join(dirname(ledger.path), name)
  const files = readdirSync(folder).map((file) => Uint8Array.from(readFileSync(join(folder, file))).buffer)
  const rows = (await Promise.all(files.map((file) => parquetReadObjects({ file, compressors })))).flat()
  const cellsOf = (row: object): string[] =>
    Object.entries(row).flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
  return rows.map((row) => cellsOf(row).sort().join()).sort()
}

/** Adds a part that collects the plain ranges of each pass. */
export function watching(ranges: unknown[]): Part<unknown>[] {
  const begin: Part<number>['begin'] = ({ state, plain }) => ({
    finish: () => ranges.push(...[...state.inside().metrics.families].flatMap((one) => plain.rangesOf(one))),
  })
  return [...parts, { key: { name: 'watcher', version: 1 }, begin }]
}
