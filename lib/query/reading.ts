/**
 * A further reading of a ledger, for the records of some metrics: what tables and row stream share.
 *
 * In: a ledger, and what is known of it up to an entry. Out: its records.
 * Invariant: nothing beyond that entry is seen, so the same reading gives the same records at any time.
 */
import type { Ledger } from '../ledger/index.ts'
import { JOIN_TIMEOUT_MS, SEAL_AFTER_MS } from '../base/limits.ts'
import { OPEN_ROWS_BYTES_MAX } from '../state/limits.ts'
import type { Members } from '../state/members.ts'
import type { TakeRows } from '../state/row-stream.ts'
import { State } from '../state/index.ts'
import type { Batch } from '../state/types.ts'
import { decodeBatch, outlineBatch, type BatchOutline } from '../wire/batch-decode.ts'
import type { Collector } from './core-records.ts'

/**
 * For reading: it decides nothing, so the settings of the run do not matter. Without `values` it knows who
 * logged what and which rows are closed, and no more.
 */
export const newState = (rows?: TakeRows, values = true): State => new State({
  sealAfterMs: SEAL_AFTER_MS, joinTimeoutMs: JOIN_TIMEOUT_MS, openRowsBytesMax: OPEN_ROWS_BYTES_MAX,
  decode: values ? decodeBatch : outlineBatch, values,
}, rows)

/** What is known of the entries up to `pos`. */
export interface Known {
  members: Members
  /** Last entry that counts. */
  pos: number
}

/** Stops for breath now and then, since a reading may take minutes. */
export function* collect(ledger: Ledger, { members, pos }: Known, collector: Collector): Generator<void> {
  const acked = new Map<string, number>()
  for (const entry of ledger.entries()) {
    if (entry.pos > pos) return
    if (entry.type === 'note') continue
    const member = members.get(entry.instance)
    const batch = outlined(entry.data)
    if (member === undefined || member.seat === null || batch === null) continue
    const last = acked.get(entry.instance) ?? 0
    collector.take(member, batch, last + 1)
    acked.set(entry.instance, Math.max(last, entry.lastSeq))
    yield
  }
}

/** Null: the blob is damaged. The audit names it; everything else is read. */
export const decoded = (blob: Uint8Array): Batch | null => whole(() => decodeBatch(blob))
export const outlined = (blob: Uint8Array): BatchOutline | null => whole(() => outlineBatch(blob))

function whole<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
