/**
 * Ledger, a reader that takes no lock, for files that are not in WAL mode: there SQLite's readers keep its
 * writer out, and it them. Network disks allow no other mode
 * (docs/reference/run-directory.md).
 *
 * In: the path of a ledger that somebody may be writing. Out: the entries that SQLite would give.
 * Invariants: no other process notices it, stopped or killed; what it gives is committed, and passes the
 * checks of the ledger or is damaged. It can do so because entries are only added, at positions without gaps:
 * how far they go is read as of one commit, and what the writer moved meanwhile is read again.
 */
import { monotonicMs, sleepSync } from '../base/clock.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { LEDGER_BUSY_MS, LEDGER_TORN_MS } from './limits.ts'
import { indexRows, lastOf, Malformed, rowsFrom, type Cell } from './btree.ts'
import { checkOf, type Check } from './check.ts'
import { entriesOf, passes, type Entry } from './entries.ts'
import { idOf, SCHEMA_VERSION, strange, versionOf } from './schema.ts'
import { storeError, type SqlRow } from './sqlite.ts'
import { Viewer, type View } from './view.ts'

/** Where SQLite keeps the root page of each table, and what else it knows of it. */
const SCHEMA_PAGE = 1
const USER_VERSION_AT = 60
const TABLES = ['batches', 'notes', 'meta'] as const
type Roots = Record<typeof TABLES[number], number>

export class UnlockedLedger {
  readonly id: string
  readonly path: string
  readonly #viewer: Viewer
  readonly #roots: Roots
  readonly #check: Check | null
  /** Position of an entry that is committed, as are all before it. */
  #last = 0
  #strays = 0

  /** @throws RankzeroError LEDGER, DAMAGED. */
  constructor(path: string) {
    this.path = path
    this.#viewer = this.#try('cannot open the ledger', () => new Viewer(path))
    try {
      const { roots, version } = this.#snapshot((view) => tablesOf(path, view))
      this.#roots = roots
      this.id = idOf(path, this.meta())
      this.#check = version === SCHEMA_VERSION ? checkOf(this.id) : null
    } catch (error) {
      this.close()
      throw error
    }
  }

  entries(fromPos = 1, readAhead?: number): Generator<Entry> {
    const from = (pos: number, limit: number): SqlRow[] => this.#from(pos, limit)
    return entriesOf({ count: () => this.#count(), from }, this.#check, fromPos, readAhead)
  }

  /** All that are in their places come in order: only those at the end could be missed. */
  #count(): () => number {
    this.#findLast()
    const strays = this.#strays
    return () => strays
  }

  #from(pos: number, limit: number): SqlRow[] {
    if (pos + limit > this.#last) this.#findLast()
    const count = Math.min(limit, this.#last - pos + 1)
    const isWhole = (rows: SqlRow[]): boolean => rows.length === count
      && rows.every((row, i) => row['pos'] === pos + i && passes(row, this.#check))
    return count <= 0 ? [] : this.#try('cannot read the ledger', () =>
      this.#whole((view) => merged(view, this.#roots, pos, this.#last, limit), isWhole))
  }

  meta(): Record<string, string> {
    return this.#snapshot((view) => metaOf(view, this.#roots.meta))
  }

  term(): number {
    return Number(this.meta()['term'] ?? 0)
  }

  append(): never {
    throw this.#readOnly()
  }

  setMeta(): never {
    throw this.#readOnly()
  }

  fence(): never {
    throw this.#readOnly()
  }

  close(): void {
    this.#viewer.close()
  }

  #readOnly(): RankzeroError {
    return new RankzeroError('LEDGER', `${this.path} was opened read-only`, 'open it for writing',
      { detail: { path: this.path } })
  }

  #findLast(): void {
    const { batches, notes } = this.#roots
    const ends = this.#snapshot((view) => [lastOf(view, batches), lastOf(view, notes)])
    this.#last = Math.max(...ends.map(({ key }) => key))
    this.#strays = ends.reduce((sum, { strays }) => sum + strays, 0)
  }

  /** Reads again while what was read cannot be right and the file still changes. */
  #whole<T>(read: (view: View) => T, isWhole: (got: T) => boolean): T {
    let before = ''
    for (const until = monotonicMs() + LEDGER_BUSY_MS; ;) {
      const view = this.#viewer.look()
      const isLast = view.stamp === before || monotonicMs() > until
      try {
        const got = read(view)
        if (isLast || isWhole(got)) return got
      } catch (error) {
        if (isLast) throw error
      }
      before = view.stamp
      sleepSync(LEDGER_TORN_MS)
    }
  }

  #snapshot<T>(read: (view: View) => T): T {
    return this.#try('cannot read the ledger', () => this.#viewer.snapshot(read))
  }

  #try<T>(what: string, work: () => T): T {
    try {
      return work()
    } catch (error) {
      // Of an offset that lies outside of its page.
      const cause = error instanceof RangeError ? new Malformed(messageOf(error)) : error
      throw storeError(what, this.path, cause)
    }
  }
}

function tablesOf(path: string, view: View): { roots: Roots; version: number } {
  const tables = view.size === 0 ? [] : [...rowsFrom(view, SCHEMA_PAGE, 0)].map((row) => row.values())
  const rootOf = (name: string): number => Number(tables.find((row) => row[1] === name)?.[3] ?? 0)
  const roots = Object.fromEntries(TABLES.map((name) => [name, rootOf(name)])) as Roots
  const version = versionOf(path, {
    inHeader: view.size === 0 ? 0 : view.page(1).readUInt32BE(USER_VERSION_AT),
    hasTables: tables.length > 0, isLedger: roots.batches > 0,
    inRow: () => metaOf(view, roots.meta)['version'],
  })
  if (Object.values(roots).includes(0)) throw strange(path)
  return { roots, version }
}

const metaOf = (view: View, root: number): Record<string, string> =>
  Object.fromEntries([...indexRows(view, root)].map(([key, value]) => [String(key), String(value)]))

/** The next rows of both tables by their position, up to `last`. */
function merged(view: View, { batches, notes }: Roots, from: number, last: number, limit: number): SqlRow[] {
  const rows: SqlRow[] = []
  const [some, others] = [rowsFrom(view, batches, from), rowsFrom(view, notes, from)]
  let [batch, note] = [next(some, last), next(others, last)]
  while (rows.length < limit && (batch !== null || note !== null)) {
    if (note === null || (batch !== null && batch.rowid <= note.rowid)) {
      rows.push(batchRow(batch!))
      batch = next(some, last)
    } else {
      rows.push(noteRow(note))
      note = next(others, last)
    }
  }
  return rows
}

function next(cells: Generator<Cell>, last: number): Cell | null {
  const cell = cells.next()
  return cell.done === true || cell.value.rowid > last ? null : cell.value
}

/** The key of a row is not among its values; version 1 had no column for the check. */
function batchRow({ rowid, values }: Cell): SqlRow {
  const all = values()
  const [, at = null, instance = null, first = null, end = null] = all
  return {
    pos: rowid, at, instance, first_seq: first, last_seq: end, crc: all.at(-2) ?? null,
    data: all.at(-1) ?? null,
  }
}

function noteRow({ rowid, values }: Cell): SqlRow {
  const all = values()
  const [, at = null, kind = null] = all
  return {
    pos: rowid, at, instance: kind, first_seq: null, last_seq: null, crc: all.at(-2) ?? null,
    data: all.at(-1) ?? null,
  }
}
