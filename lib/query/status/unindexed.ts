/** Other tools read a run's Parquet files without the ledger, so they cannot tell if points are missing. */
import { join } from 'node:path'
import { filesIn, sizeOf } from '../../derived/files.ts'
import { openDerived } from '../../derived/index.ts'
import type { Ledger } from '../../ledger/index.ts'
import { openToRead } from '../index.ts'

/**
 * Whether the ledger has records that the derived files lack. Compares sizes, not checksums, to stay quick.
 * False if the ledger cannot be read, since `sync` could not build the files either.
 */
export function isUnindexed(dir: string): boolean {
  let ledger: Ledger | undefined
  try {
    ledger = openToRead(dir)
    const manifest = openDerived(ledger)?.manifest
    for (const entry of ledger.entries((manifest?.pos ?? 0) + 1)) if (entry.type === 'batch') return true
    if (manifest !== undefined && !('rows' in manifest.sections)) return true
    return filesIn(manifest?.sections).some(({ file, bytes }) => sizeOf(join(dir, file)) !== bytes)
  } catch {
    return false
  } finally {
    ledger?.close()
  }
}
