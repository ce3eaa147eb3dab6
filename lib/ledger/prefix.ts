/** Views of a ledger for readers that pass over it several times while it grows. They only read entries. */
import type { Entry, Ledger } from './index.ts'

/** Ends with the entry at `last`. */
export const upTo = (ledger: Ledger, last: number): Ledger =>
  withEntries(ledger, function* (from, readAhead): Generator<Entry> {
    for (const entry of ledger.entries(from, readAhead)) {
      if (entry.pos > last) return
      yield entry
    }
  })

export const withEntries = (ledger: Ledger, entries: Ledger['entries']): Ledger =>
  Object.assign(Object.create(ledger) as Ledger, { entries, meta: () => ledger.meta() })
