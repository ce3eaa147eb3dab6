/**
 * Finds the consistent part of a ledger that was copied while it was written.
 *
 * The database and its log (the WAL or the rollback journal) are then of different moments, and so are the
 * pages of the database. Entries are only appended, so the faults are near the end: a table is behind the
 * other, or refers to pages that the copy lacks.
 */
import { greatest, least } from '../base/extremes.ts'
import { lastOf, lastReachable, Malformed, rowsFrom, type Cell, type Pages } from './btree.ts'
import { COPY_CHECKED_ENTRIES } from './limits.ts'
import type { Roots } from './schema.ts'

const PAGE_COUNT_AT = 28

/** The entries of the database, with or without its log. */
export interface Candidate {
  pages: Pages
  /** Null if its schema cannot be read. */
  roots: Roots | null
}

export interface Consistent {
  usesLog: boolean
  /** The position up to which no entry is missing. */
  last: number
}

/** A log that is older than the database would hide entries, so it counts only if it adds some. */
export function consistentPart(bare: Candidate, logged: Candidate | null): Consistent {
  const alone = contiguousFrom(bare, lastOfBoth(bare))
  const last = logged === null ? 0 : contiguousFrom(logged, alone)
  return { usesLog: last > alone || bare.roots === null, last: Math.max(last, alone) }
}

function lastOfBoth({ pages, roots }: Candidate): number {
  return roots === null ? 0 : Math.min(lastReachable(pages, roots.batches), lastReachable(pages, roots.notes))
}

function contiguousFrom({ pages, roots }: Candidate, near: number): number {
  if (roots === null) return 0
  // A ledger that continues a run of a bucket begins later.
  const firsts = [roots.batches, roots.notes].map((root) => untilFault(rowsFrom(pages, root, 1)).next().value)
  const first = least(firsts.flatMap((cell) => cell?.rowid ?? []))
  let last = Math.max(first < Infinity ? first - 1 : 0, near - COPY_CHECKED_ENTRIES)
  const tables = [roots.batches, roots.notes].map((root) => untilFault(rowsFrom(pages, root, last + 1)))
  const heads = tables.map((rows) => rows.next().value)
  for (;;) {
    const next = heads.findIndex((cell) => cell?.rowid === last + 1)
    if (next < 0) return last
    heads[next] = tables[next]!.next().value
    last++
  }
}

/** The rows before the first one that cannot be read whole. */
export function* untilFault(cells: Iterable<Cell>): Generator<Cell, undefined> {
  try {
    for (const cell of cells) {
      const values = cell.values()
      yield { rowid: cell.rowid, values: () => values }
    }
  } catch (error) {
    if (!isFault(error)) throw error
  }
  return undefined
}

const isFault = (error: unknown): boolean => error instanceof Malformed || error instanceof RangeError

/**
 * Reads every row, and tells what SQLite would find. Null if it could not safely append: a page is missing,
 * or is in use although the header counts it as unallocated.
 */
export function survey({ pages, roots }: Candidate): { last: number; rows: number } | null {
  if (roots === null) return null
  try {
    const count = pages.page(1).readUInt32BE(PAGE_COUNT_AT)
    pages.page(count)
    const page = (number: number): Buffer => pages.page(number <= count ? number : 0)
    const declared = { size: pages.size, count, page }
    const tables = [roots.batches, roots.notes]
    let rows = 0
    for (const root of tables) {
      for (const cell of rowsFrom(declared, root, 0)) {
        cell.values()
        rows++
      }
    }
    return { last: greatest(tables.map((root) => lastOf(declared, root).key)), rows }
  } catch (error) {
    if (isFault(error)) return null
    throw error
  }
}
