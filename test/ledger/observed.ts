import type { Ledger } from '../../lib/ledger/index.ts'
import { withEntries } from '../../lib/ledger/prefix.ts'

/** A view of the ledger that reports the position of each entry that is read. */
export const observed = (ledger: Ledger, onRead: (pos: number) => void): Ledger =>
  withEntries(ledger, function* (from, readAhead) {
    for (const entry of ledger.entries(from, readAhead)) {
      onRead(entry.pos)
      yield entry
    }
  })
