/**
 * The synchronous SQLite calls that the ledger and the lock need. No other module uses node:sqlite.
 * Its errors pass through unchanged; `sqliteCode` names them.
 */
import { accessSync, constants } from 'node:fs'
import { dirname } from 'node:path'
import type { StatementSync } from 'node:sqlite'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { probeFullDisk } from './full-disk.ts'

export type Value = number | string | null | Uint8Array
export type SqlRow = Record<string, Value>

export interface Statement {
  run(...values: Value[]): unknown
  get(...values: Value[]): SqlRow | undefined
  all(...values: Value[]): SqlRow[]
}

export interface Sqlite {
  exec(sql: string): unknown
  prepare(sql: string): Statement
  close(): void
}

export interface SqliteOptions {
  readonly: boolean
  /** ms that a statement waits for a lock of another process. */
  busyMs: number
}

/** Throws what the library throws; see `storeError`. */
export function openSqlite(path: string, options: SqliteOptions): Sqlite {
  // Loaded on first use, because a training process that only logs never needs it.
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  const db = new DatabaseSync(path, { readOnly: options.readonly, timeout: options.busyMs })
  return {
    exec: (sql) => db.exec(sql), close: () => db.close(),
    prepare: (sql) => withLargeNumbers(db.prepare(sql) as StatementSync & Statement),
  }
}

/** After a failure inside a transaction. */
export function rollBack(db: Sqlite): void {
  try {
    db.exec('ROLLBACK')
  } catch {
    // SQLite itself rolled back (it does on a full disk), or the transaction never began.
  }
}

/**
 * node:sqlite refuses all rows where one has a whole number beyond 2^53, which only damage writes. They are
 * read again then, as rounded numbers, and the ledger's checks find the one.
 */
function withLargeNumbers(statement: Statement & Pick<StatementSync, 'setReadBigInts'>): Statement {
  const all = statement.all.bind(statement)
  const asNumbers = (row: SqlRow): SqlRow => Object.fromEntries(Object.entries(row)
    .map(([name, value]) => [name, typeof value === 'bigint' ? Number(value) : value]))
  statement.all = (...values) => {
    try {
      return all(...values)
    } catch (error) {
      if (errnoOf(error) !== 'ERR_OUT_OF_RANGE') throw error
      statement.setReadBigInts(true)
      try {
        return all(...values).map(asNumbers)
      } finally {
        statement.setReadBigInts(false)
      }
    }
  }
  return statement
}

/** Result codes that the room tells apart, by their numbers. */
const NAMES: Record<number, string> = {
  1: 'SQLITE_ERROR', 5: 'SQLITE_BUSY', 6: 'SQLITE_LOCKED', 8: 'SQLITE_READONLY', 10: 'SQLITE_IOERR',
  3: 'SQLITE_PERM', 11: 'SQLITE_CORRUPT', 522: 'SQLITE_IOERR_SHORT_READ', 3850: 'SQLITE_IOERR_LOCK',
  13: 'SQLITE_FULL', 14: 'SQLITE_CANTOPEN', 18: 'SQLITE_TOOBIG',
  19: 'SQLITE_CONSTRAINT', 20: 'SQLITE_MISMATCH',
  24: 'SQLITE_FORMAT', 26: 'SQLITE_NOTADB',
}

/** `SQLITE_BUSY`, `SQLITE_IOERR` …, or '' when the error is not SQLite's. */
export function sqliteCode(error: unknown): string {
  const { code, errcode } = (error ?? {}) as { code?: unknown; errcode?: unknown }
  if (typeof errcode === 'number') return NAMES[errcode] ?? NAMES[errcode & 255] ?? `SQLITE_${errcode}`
  // The reader that takes no locks parses the file itself, and gives its errors SQLite's names.
  return typeof code === 'string' && code.startsWith('SQLITE_') ? code : ''
}

/** What only wrong bytes lead to, given statements that are right. */
const DAMAGE = [
  'SQLITE_CORRUPT', 'SQLITE_NOTADB', 'SQLITE_ERROR', 'SQLITE_TOOBIG', 'SQLITE_MISMATCH', 'SQLITE_FORMAT',
  'SQLITE_IOERR_SHORT_READ',
]

/** Of an error of this room: what the file holds is wrong, so that trying again cannot help. */
export function isDamaged(error: unknown): boolean {
  if (!(error instanceof RankzeroError)) return false
  const { path, code } = error.detail as { path?: string; code?: string }
  return error.code === 'DAMAGED' || (error.code === 'LEDGER' && isDamage(String(code ?? ''), path ?? ''))
}

/** The header can also claim that the file may only be read, which the file system knows better. */
function isDamage(code: string, path: string): boolean {
  if (code === 'SQLITE_READONLY') return isWritable(path) && isWritable(dirname(path))
  return DAMAGE.some((one) => code.startsWith(one))
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}

const REMEDIES: [prefix: string, remedy: string][] = [
  ['SQLITE_BUSY', 'another process is using the file: wait for it to finish'],
  ['SQLITE_CORRUPT',
    'back up the file, check the disk, and recover the remaining data with `sqlite3 FILE .recover`'],
  ['SQLITE_NOTADB', 'this is not a rankzero file: move it elsewhere'],
  ['SQLITE_READONLY', 'give this user write permission on the file and its directory'],
  ['SQLITE_CANTOPEN', 'check that its directory exists and is writable; if it is read-only, read a copy'],
]

/**
 * An error of SQLite as LEDGER: names what failed, the file, and what to do. `detail.errno` is ENOSPC or
 * EDQUOT for no room.
 */
export function storeError(what: string, path: string, cause: unknown): RankzeroError {
  if (cause instanceof RankzeroError) return cause
  const code = sqliteCode(cause)
  // SQLite reports a quota, and a full disk under its WAL index, as an I/O error.
  const isUnclear = code.startsWith('SQLITE_IOERR') || code === 'SQLITE_CANTOPEN'
  const errno = code === 'SQLITE_FULL' ? 'ENOSPC' : isUnclear ? probeFullDisk(dirname(path)) : null
  if (errno !== null) {
    const remedy = `free space on the file system of ${dirname(path)}; no acknowledged data is lost`
    const why = errno === 'ENOSPC' ? 'no space left on the file system' : 'disk quota exceeded'
    return new RankzeroError('LEDGER', `${what} ${path}: ${errno}, ${why}`, remedy,
      { cause, detail: { path, errno } })
  }
  const known = isDamage(code, path) && code !== 'SQLITE_NOTADB' ? 'SQLITE_CORRUPT' : code
  const remedy = REMEDIES.find(([prefix]) => known.startsWith(prefix))?.[1]
  return new RankzeroError('LEDGER', `${what} ${path}: ${messageOf(cause)}`,
    remedy ?? 'check that the directory exists and that its disk is healthy',
      { cause, detail: { path, code } })
}
