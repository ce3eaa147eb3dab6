/** What the indexer's tests compare. */
import { readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { filesIn } from '../../lib/derived/files.ts'
import { MANIFEST_FILE, openDerived } from '../../lib/derived/manifest.ts'
import { isIndexed } from '../../lib/indexer/index.ts'
import type { Ledger } from '../../lib/ledger/index.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { historyOf } from '../../lib/query/history.ts'
import { overviewOf } from '../query/overview-kit.ts'

/** Rows, points and charts of every metric. */
export function readsOf(ledger: Ledger): string {
  const history = historyOf(ledger)
  const charts = history.metrics.list.map((metric) => overviewOf(ledger, history, metric, { buckets: 4 }))
  return JSON.stringify([[...rows(ledger)], [...points(ledger)], charts])
}

/** The files below a run's derived directories, and their subdirectories. */
export const derivedNames = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .filter((name) => /^(derived|points|superseded|rows)\//.test(name))
    .sort()

/** Differs after any write to a derived file. */
export const stampsOf = (dir: string): string[] =>
  derivedNames(dir).map((name) => {
    const { ino, size, ctimeNs } = statSync(join(dir, name), { bigint: true })
    return `${name} ${ino} ${size} ${ctimeNs}`
  })

/** The derived files are intact, cover the ledger up to `last`, and nothing else lies among them. */
export function expectIndexed(ledger: Ledger, last: number): void {
  expect(isIndexed(ledger, last)).toBe(true)
  const listed = filesIn(openDerived(ledger)!.manifest.sections).map(({ file }) => file)
  expect(derivedNames(dirname(ledger.path))).toEqual([...new Set([...listed, MANIFEST_FILE])].sort())
}
