/** Ledgers on disk with derived files, for tests that compare them with a replay. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pinDerived } from '../../lib/derived/manifest.ts'
import { indexLedger, type IndexOptions } from '../../lib/indexer/index.ts'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'

/** Writes a ledger into the run directory `dir`. The caller closes it. */
export function ledgerWith(dir: string, entries: readonly EntryDraft[]): Ledger {
  mkdirSync(dir, { recursive: true })
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  ledger.append(entries)
  return ledger
}

/** Indexes in passes of `entries` entries. Call it with growing `upTo` to imitate a live run. */
export const indexInPasses = (ledger: Ledger, entries: number, options: IndexOptions = {}): Promise<number> =>
  indexLedger(ledger, { size: { entries, bytes: Infinity }, ...options })

/** The same ledger as a reader sees it that has no derived files. */
export function withoutDerived(ledger: Ledger): Ledger {
  const plain = new Proxy(ledger, {
    get(target, name: keyof Ledger) {
      const value = target[name]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  pinDerived(plain, null)
  return plain
}
