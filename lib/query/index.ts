/**
 * Room query: reads the ledger of a run, live or finished: rows, points, texts, status, audit.
 * It writes nothing.
 */
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { RankzeroError } from '../base/errors.ts'
import { refreshRun } from '../ledger/source.ts'
import { openLedger, type Ledger } from '../ledger/index.ts'
import { mayBeTorn, warnGaps, warnIncomplete, whyIncomplete } from './copy.ts'

/** For commands. @throws RankzeroError LEDGER, DAMAGED, also for the ledger of another run. */
export function openToRead(dir: string): Ledger {
  const ledger = openAsItIs(dir)
  const other = otherRun(dir, ledger.meta())
  if (other === null) return ledger
  ledger.close()
  throw new RankzeroError('DAMAGED',
    `${ledger.path} belongs to run ${other}, but endpoint.json in the same directory belongs to another run`,
    'move each file back to its own run directory, or remove endpoint.json to read this ledger anyway')
}

/** Warns if the directory is an incomplete copy. @throws RankzeroError LEDGER, DAMAGED. */
export function openAsItIs(dir: string): Ledger {
  refreshRun(dir)
  const status = readStatus(dir)
  warnIncomplete(dir, whyIncomplete(dir, status))
  warnGaps(dir, status)
  return openLedger(ledgerPath(dir), { readonly: true, isCopy: mayBeTorn(dir, status) })
}

/** Run of a ledger that lies in the directory of another run; a directory may be copied and renamed whole. */
export function otherRun(dir: string, meta: Readonly<Record<string, string>>): string | null {
  const [here, there] = [readEndpoint(dir)?.run, meta['run']]
  return here === undefined || there === undefined || here === there ? null : there
}
