/**
 * Ledger, rows as entries: each is checked, and what is missing or damaged is said in its place.
 *
 * In: rows in order of `pos`, a step at a time. Out: entries in the same order.
 * Invariant: an entry is given back as it was appended, or as damaged.
 */
import { LEDGER_READ_ENTRIES } from './limits.ts'
import type { InstanceId } from '../record/index.ts'
import type { Check } from './check.ts'
import type { SqlRow } from './sqlite.ts'

export interface BatchEntry {
  pos: number
  /** Aggregator's clock, ms. */
  at: number
  type: 'batch'
  instance: InstanceId
  firstSeq: number
  lastSeq: number
  /** Blob of wire/batch-build.ts. */
  data: Uint8Array
}

export interface NoteEntry {
  pos: number
  at: number
  type: 'note'
  kind: string
  /** JSON. */
  body: unknown
}

export type Entry = BatchEntry | NoteEntry

/** Kind of the note that is read in the place of entries that are gone or do not pass their check. */
export const DAMAGED = 'damaged'
export interface DamagedBody { what: string }

/** A row is an entry with its columns: pos, at, instance or kind, first_seq, last_seq, crc, data or body. */
export interface Rows {
  /** Looks how many there are, wherever they lie; then tells how many of them are not among so many. */
  count(): (given: number) => number
  /** The next `limit` rows from this position on; fewer: there are no more. */
  from(pos: number, limit: number): SqlRow[]
}

/** `check` null: this ledger has no checks. */
export function* entriesOf(
  rows: Rows, check: Check | null, fromPos: number, readAhead = LEDGER_READ_ENTRIES,
): Generator<Entry> {
  const missing = fromPos > 1 || readAhead === 1 ? () => 0 : rows.count()
  let given = 0
  for (let next = fromPos, from = fromPos; ;) {
    const step = rows.from(from, readAhead)
    for (const row of step) {
      const entry = entryOf(row, check)
      const { pos } = entry
      // What comes twice, or too late, may be the last of all without its place: it stays missing.
      if (pos < next) continue
      given++
      if (entry.type === 'note' && entry.kind === DAMAGED && pos > next) {
        yield { ...entry, pos: next }
        continue
      }
      if (pos > next) yield damaged(next, `entries ${next} to ${pos - 1} are missing`)
      yield entry
      next = pos + 1
    }
    if (step.length < readAhead) {
      // A cell that was zeroed has no place in the order, and no search finds it.
      const more = missing(given)
      if (more > 0) yield damaged(next, `${more} more entries exist but are out of sequence`)
      return
    }
    // Not `next`, which stays behind a gap while what follows does not pass its check.
    from = Number(step.at(-1)!['pos']) + 1
  }
}

/** Whether a row is as it was written. */
export function passes(row: SqlRow, check: Check | null): boolean {
  const data = row['data']
  // A page with other bytes gives NULL and numbers in any column.
  if (typeof data !== 'string' && !(data instanceof Uint8Array)) return false
  const [pos, at, name] = [Number(row['pos']), Number(row['at']), String(row['instance'])]
  if (check === null) return true
  if (typeof data === 'string') return check(columnsOf(pos, at, name, data)) === row['crc']
  const [firstSeq, lastSeq] = [Number(row['first_seq']), Number(row['last_seq'])]
  return check(columnsOf(pos, at, name, firstSeq, lastSeq), data) === row['crc']
}

function entryOf(row: SqlRow, check: Check | null): Entry {
  const [pos, at] = [Number(row['pos']), Number(row['at'])]
  const name = String(row['instance'])
  if (!passes(row, check)) return damaged(pos, `entry ${pos} failed its checksum`)
  const data = row['data'] as string | Uint8Array
  if (typeof data !== 'string') {
    const [firstSeq, lastSeq] = [Number(row['first_seq']), Number(row['last_seq'])]
    return { pos, at, type: 'batch', instance: name, firstSeq, lastSeq, data }
  }
  try {
    return { pos, at, type: 'note', kind: name, body: JSON.parse(data) }
  } catch {
    return damaged(pos, `entry ${pos} is not JSON`)
  }
}

/** What the check of an entry is of. */
export const columnsOf = (...columns: (string | number)[]): string => columns.join(' ')

const damaged = (pos: number, what: string): NoteEntry =>
  ({ pos, at: 0, type: 'note', kind: DAMAGED, body: { what } satisfies DamagedBody })
