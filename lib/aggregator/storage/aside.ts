/**
 * Aggregator, a ledger that cannot be read: it is set aside under a name that says so, and the run goes on
 * with a new one.
 *
 * In: a run directory whose lock is held (open.ts). Out: its ledger, or what was set aside, and why.
 * Invariants: nothing is deleted, and nothing moved while another process holds the run; only bytes that are
 * wrong are a reason, never a disk that is full, a lock, or a newer version. Entries that are damaged one by
 * one are none either: the rest is worth more.
 */
import { existsSync } from 'node:fs'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { setSegmentsAside } from '../../indexer/staging.ts'
import { setAside } from '../../ledger/durable.ts'
import { isDamaged, openLedger, type Ledger } from '../../ledger/index.ts'
import { prepareCopy } from '../../query/copy.ts'
import { otherRun } from '../../query/index.ts'
import type { Notes } from '../../state/types.ts'

export type Aside = Notes['aside']

export interface Found { ledger: Ledger | null; aside: Aside | null }

export function openReadable(dir: string): Found {
  const path = ledgerPath(dir)
  if (!existsSync(path)) return { ledger: null, aside: null }
  prepareCopy(dir)
  try {
    const ledger = openLedger(path)
    const other = otherRun(dir, ledger.meta())
    if (other === null) return { ledger, aside: null }
    ledger.close()
    return { ledger: null, aside: putAside(dir, `it belongs to run ${other}`) }
  } catch (error) {
    return { ledger: null, aside: asideFor(dir, error) }
  }
}

/** Sets the ledger aside if `error` means that it is damaged; else throws `error`. */
export function asideFor(dir: string, error: unknown): Aside {
  if (isDamaged(error)) return putAside(dir, messageOf(error))
  throw error
}

function putAside(dir: string, why: string): Aside {
  const file = setAside(ledgerPath(dir), wallMs())
  setSegmentsAside(dir, file.slice(ledgerPath(dir).length))
  return { file, why }
}
