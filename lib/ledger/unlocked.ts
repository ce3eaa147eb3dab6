/**
 * Ledger, a reader that takes no lock and writes no file. SQLite's readers would keep a writer out on network
 * disks (docs/reference/run-directory.md), and would apply a stale log to a copy (copied.ts).
 *
 * In: the path of a ledger that somebody may be writing. Out: the entries that SQLite would give.
 * Invariants: no other process notices it, stopped or killed; what it gives is committed, and passes the
 * checks of the ledger or is damaged. It can do so because entries are only added, at positions without gaps:
 * how far they go is read as of one commit, and what the writer moved meanwhile is read again.
 */
import { existsSync, renameSync } from 'node:fs'
import { dirname } from 'node:path'
import { greatest } from '../base/extremes.ts'
import { monotonicMs, sleepSync } from '../base/clock.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { LEDGER_BUSY_MS, LEDGER_TORN_MS } from './limits.ts'
import { indexRows, lastOf, Malformed, rowsFrom, type Cell } from './btree.ts'
import { afterChunks, Chunks } from './bucket-ledger.ts'
import { checkOf, type Check } from './check.ts'
import { consistentPart, survey, untilFault, type Candidate, type Consistent } from './copied.ts'
import { entriesOf, passes, type Entry } from './entries.ts'
import { idOf, SCHEMA_VERSION, strange, TABLES, versionOf, type Roots } from './schema.ts'
import { storeError, type SqlRow } from './sqlite.ts'
import { Viewer, type View } from './view.ts'

/** Where SQLite keeps the root page of each table, and what else it knows of it. */
const SCHEMA_PAGE = 1
const USER_VERSION_AT = 60
export const LOG_SUFFIXES = ['-wal', '-journal'] as const

export class UnlockedLedger {
  readonly id: string
  readonly path: string
  #viewer: Viewer
  #isCopy: boolean
  /** Of a copy, as of the view with this stamp. */
  #part: Consistent & { stamp: string } = { stamp: '', usesLog: true, last: 0 }
  readonly #roots: Roots
  readonly #check: Check | null
  /** Position of an entry that is committed, as are all before it. */
  #last = 0
  #strays = 0
  /** The entries up to this position are in a bucket. */
  readonly #base: number
  #chunks: Chunks | undefined

  /** `isCopy`: its files may be of different moments. @throws RankzeroError LEDGER, DAMAGED. */
  constructor(path: string, isCopy = false) {
    this.path = path
    this.#isCopy = isCopy
    this.#viewer = this.#try('cannot open the ledger', () => new Viewer(path))
    try {
      const { roots, version } = this.#snapshot((view) => tablesOf(path, view))
      this.#roots = roots
      const meta = this.meta()
      this.id = idOf(path, meta)
      this.#base = Number(meta['base'] ?? 0)
      this.#check = version === SCHEMA_VERSION ? checkOf(this.id) : null
    } catch (error) {
      this.close()
      throw error
    }
  }

  entries(fromPos = 1, readAhead?: number): Generator<Entry> {
    if (this.#base > 0 && fromPos <= this.#base) {
      this.#chunks ??= new Chunks(dirname(this.path))
      return afterChunks(this.#chunks, this.#base, (pos) => this.entries(pos, readAhead), fromPos, readAhead)
    }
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
    const read = (view: View): SqlRow[] => {
      const range = { from: pos, last: this.#last, limit }
      if (!this.#isCopy) return merged(view, this.#roots, range)
      if (this.#part.last < pos + count - 1) throw this.#shrunk()
      const rows = merged(view, this.#roots, range, untilFault)
      return isWhole(rows) ? rows : merged(view, this.#roots, range)
    }
    return count <= 0 ? [] : this.#try('cannot read the ledger', () => this.#whole(read, isWhole))
  }

  /** The position of the last entry. */
  last(): number {
    this.#findLast()
    return this.#last
  }

  /**
   * Sets aside the logs of a copy that SQLite must not apply. False if SQLite could not safely append to it
   * either way; nothing is changed then.
   */
  makeWritable(): boolean {
    const { usesLog, last } = this.#snapshot(() => this.#part)
    const view = this.#viewer.look()
    const logged = survey(this.#candidate(view))
    // A stale log can also hide entries in the middle.
    const fits = logged?.last === last && (usesLog || !view.hasLog || logged.rows === last)
    if (fits) return true
    if (usesLog || survey(this.#candidate(view.withoutLog()))?.last !== last) return false
    for (const suffix of LOG_SUFFIXES) {
      if (existsSync(this.path + suffix)) renameSync(this.path + suffix, `${this.path}.stale${suffix}`)
    }
    return true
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
    const ends = this.#snapshot((view) => this.#isCopy
      ? [{ key: Math.max(this.#last, this.#part.last), strays: 0 }]
      : [lastOf(view, batches), lastOf(view, notes)])
    this.#last = greatest(ends.map(({ key }) => key))
    this.#strays = ends.reduce((sum, { strays }) => sum + strays, 0)
    if (this.#viewer.isReplaced) this.#followReplacement()
  }

  /** Changes to the file that has the name now, once that is a copy of this ledger with the same entries. */
  #followReplacement(): void {
    let next: UnlockedLedger | undefined
    try {
      next = new UnlockedLedger(this.path, true)
      if (next.id !== this.id || next.last() < this.#last) return
      const lastCheck = (ledger: UnlockedLedger): unknown => ledger.#whole(
        (view) => merged(view, ledger.#roots, { from: this.#last, last: this.#last, limit: 1 }, untilFault),
        () => true)[0]?.['crc']
      if (lastCheck(next) !== lastCheck(this)) return
      const viewer = this.#viewer
      this.#viewer = next.#viewer
      next.#viewer = viewer
      this.#isCopy = true
      this.#last = next.#last
    } catch {
      // It is still being copied; the next look tries again.
    } finally {
      next?.close()
    }
  }

  /** Of a copy, the consistent one of the view with and without the log. */
  #choose(view: View): View {
    if (!this.#isCopy) return view
    if (this.#part.stamp !== view.stamp) {
      const logged = view.hasLog ? this.#candidate(view) : null
      this.#part = { ...consistentPart(this.#candidate(view.withoutLog()), logged), stamp: view.stamp }
    }
    return this.#part.usesLog ? view : view.withoutLog()
  }

  #candidate(view: View): Candidate {
    try {
      return { pages: view, roots: tablesOf(this.path, view).roots }
    } catch {
      return { pages: view, roots: null }
    }
  }

  #shrunk(): RankzeroError {
    return new RankzeroError('LEDGER', `${this.path} was overwritten while it was read`,
      'read it again when the copy has finished', { detail: { path: this.path } })
  }

  /** Reads again while what was read cannot be right and the file still changes. */
  #whole<T>(read: (view: View) => T, isWhole: (got: T) => boolean): T {
    let before = ''
    for (const until = monotonicMs() + LEDGER_BUSY_MS; ;) {
      const view = this.#viewer.look()
      const isLast = view.stamp === before || monotonicMs() > until
      try {
        const got = read(this.#choose(view))
        if (isLast || isWhole(got)) return got
      } catch (error) {
        if (isLast) throw error
      }
      before = view.stamp
      sleepSync(LEDGER_TORN_MS)
    }
  }

  #snapshot<T>(read: (view: View) => T): T {
    return this.#try('cannot read the ledger', () =>
      this.#viewer.snapshot((view) => read(this.#choose(view))))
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
function merged(
  view: View, { batches, notes }: Roots, { from, last, limit }: { from: number; last: number; limit: number },
  guard = (cells: Generator<Cell>): Generator<Cell> => cells,
): SqlRow[] {
  const rows: SqlRow[] = []
  const [some, others] = [guard(rowsFrom(view, batches, from)), guard(rowsFrom(view, notes, from))]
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
