/**
 * Room ledger: the durable, ordered list of everything the aggregator admitted and decided in one run.
 *
 * In: batches (blobs as they came by wire) and notes (decisions, as JSON). Out: the same, in order of `pos`.
 * The writer's term is in the file too (`fence`): one that was stopped or cut off until its lock was lost
 * finds a higher one in its next transaction and writes nothing more.
 * Invariants: one append is one transaction, on disk when it returns, whole or absent after any crash; pos
 * grows by one from 1; nothing is changed or deleted; an entry is given back as it was appended, or as
 * damaged. One writer at a time (the aggregator's lock); readers at any time.
 * It does not look into blobs or notes (query/tables/export-rows.ts).
 */
import { randomBytes } from 'node:crypto'
import { closeSync, existsSync, openSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import { LEDGER_BUSY_MS } from './limits.ts'
import { isBucketView } from './bucket-head.ts'
import { afterChunks, BucketLedger, Chunks } from './bucket-ledger.ts'
import { checkOf, type Check } from './check.ts'
import { columnsOf, entriesOf, type BatchEntry, type Entry, type NoteEntry } from './entries.ts'
import { noLocksIn, whyNoLocks } from './lockdb.ts'
import { idOf, SCHEMA, SCHEMA_VERSION, strange, versionOf } from './schema.ts'
import {
  openSqlite, rollBack, sqliteCode, storeError, type Sqlite, type SqlRow, type Statement,
} from './sqlite.ts'
import { UnlockedLedger } from './unlocked.ts'

export type { BatchEntry, DamagedBody, Entry, NoteEntry } from './entries.ts'
export type EntryDraft = Omit<BatchEntry, 'pos'> | Omit<NoteEntry, 'pos'>

export interface LedgerOptions {
  readonly?: boolean
  /** The file system spans hosts; default: what statfs says. */
  network?: boolean
  /** With `readonly`: its files may be of different moments (copied.ts). */
  isCopy?: boolean
  /** For a new file that continues or copies another ledger: that one's metadata, with its ID. */
  meta?: Readonly<Record<string, string>>
}

export interface Ledger {
  /** Minted when the file was created. */
  readonly id: string
  readonly path: string
  /** Returns the pos of the last one. Throws LEDGER and keeps nothing of `entries`; may be called again. */
  append(entries: readonly EntryDraft[]): number
  /**
   * In order of pos. Reads in steps: an append during the iteration is allowed and seen. Pass a `readAhead`
   * of 1 to look up a single entry.
   */
  entries(fromPos?: number, readAhead?: number): Iterable<Entry>
  meta(): Record<string, string>
  setMeta(key: string, value: string): void
  /** Of the last writer that fenced the file; 0: none did. */
  term(): number
  /** From here on this process writes under `term`, and not at all once a higher one is in the file. */
  fence(term: number): void
  /** Idempotent. */
  close(): void
}

/** On average half a page is lost per blob; smaller pages halve the throughput. */
const PAGE_BYTES = 4096
/** Checkpoint at 8 MiB of WAL: at SQLite's 1,000 every fourth full group commit would pay for one. */
const CHECKPOINT_PAGES = 2000
/** Appending needs only the right edge of each tree. The default keeps 2 to 16 MB of what was written. */
const CACHE_PAGES = 32

/** With a bare parameter as its limit, SQLite would plan the statement again at every call. */
const readOf = (crc: string): string => `
  SELECT pos, at, instance, first_seq, last_seq, ${crc} AS crc, data FROM batches WHERE pos >= ?
  UNION ALL SELECT pos, at, kind, NULL, NULL, ${crc}, body FROM notes WHERE pos >= ?
  ORDER BY pos LIMIT ? + 0`

/** Creates the file when it is not there (not when readonly). The directory must exist. */
export function openLedger(path: string, options: LedgerOptions = {}): Ledger {
  const readonly = options.readonly === true
  if (readonly && !existsSync(path)) {
    if (isBucketView(dirname(path))) return new BucketLedger(path)
    throw new RankzeroError('LEDGER', `no ledger at ${path}`,
      'specify a run directory that contains ledger.sqlite',
      { detail: { path, errno: 'ENOENT' } })
  }
  if (readonly && !written.has(path)) return new UnlockedLedger(path, options.isCopy)
  let db: Sqlite | undefined
  try {
    // Before SQLite waits there for somebody else to free what nobody holds.
    const none = readonly || existsSync(path) ? null : noLocksIn(dirname(path))
    if (none !== null) throw none
    if (!readonly) createIfMissing(path)
    db = openSqlite(path, { readonly, busyMs: LEDGER_BUSY_MS })
    // A page that cannot be right is an error at once, not rows that are missing.
    db.exec('PRAGMA cell_size_check = ON')
    const network = !readonly && (options.network ?? isNetwork(dirname(path)))
    if (!readonly) prepareFile(db, path, network, options.meta)
    const ledger = new SqliteLedger(db, path, versionIn(db, path))
    if (!readonly) written.set(path, ledger)
    return ledger
  } catch (error) {
    db?.close()
    throw whyNoLocks(path, error) ?? storeError('cannot open the ledger', path, error)
  }
}

/** Ledgers that this process writes. SQLite reads them: closing such a file would free its locks on it. */
const written = new Map<string, SqliteLedger>()

/** SQLite would withhold write permission from the group, whatever the umask. */
function createIfMissing(path: string): void {
  try {
    closeSync(openSync(path, 'wx'))
  } catch {
    // It exists, or SQLite reports why it cannot.
  }
}

function prepareFile(db: Sqlite, path: string, network: boolean, given?: LedgerOptions['meta']): void {
  db.exec(`PRAGMA page_size = ${PAGE_BYTES}`)
  // WAL needs memory shared by all readers, which a network file system does not give. There the writer is
  // alone with SQLite, and readers take no lock (unlocked.ts).
  if (network) db.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = TRUNCATE')
  else db.exec('PRAGMA journal_mode = WAL')
  db.exec(`PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = ${CHECKPOINT_PAGES}`)
  // A commit that is larger than the cache is still written in one go.
  db.exec(`PRAGMA cache_size = ${CACHE_PAGES}; PRAGMA cache_spill = OFF`)
  if (hasTables(db)) return
  db.exec('BEGIN IMMEDIATE')
  // Another process may have made it since; then this transaction has nothing to do.
  if (!hasTables(db)) {
    if (pragma(db, 'schema_version') > 0) throw strange(path)
    db.exec(SCHEMA)
    const insert = db.prepare('INSERT INTO meta VALUES (?, ?)')
    const meta = { ledger: randomBytes(16).toString('hex'), ...given, version: String(SCHEMA_VERSION) }
    for (const [key, value] of Object.entries(meta)) insert.run(key, value)
  }
  db.exec('COMMIT')
}

function hasTables(db: Sqlite): boolean {
  return db.prepare(`SELECT 1 FROM sqlite_master WHERE name = 'batches'`).get() !== undefined
}

function versionIn(db: Sqlite, path: string): number {
  return versionOf(path, {
    inHeader: pragma(db, 'user_version'), hasTables: pragma(db, 'schema_version') > 0,
    isLedger: hasTables(db),
    inRow: () => db.prepare(`SELECT value FROM meta WHERE key = 'version'`).get()?.['value'],
  })
}

function pragma(db: Sqlite, name: string): number {
  return Number(Object.values(db.prepare(`PRAGMA ${name}`).get() ?? {})[0] ?? 0)
}

class SqliteLedger implements Ledger {
  readonly id: string
  readonly path: string
  readonly #db: Sqlite
  readonly #batch: Statement
  readonly #note: Statement
  readonly #read: Statement
  readonly #termOf: Statement
  /** Prepared once: a busy run commits fifty times a second. */
  readonly #begin: Statement
  readonly #commit: Statement
  /** Null: this ledger has no checks. */
  readonly #check: Check | null
  /** The entries up to this position are in a bucket. */
  readonly #base: number
  #chunks: Chunks | undefined
  #pos: number
  #term: number | null = null
  #open = true

  constructor(db: Sqlite, path: string, version: number) {
    this.#db = db
    this.path = path
    const meta = this.meta()
    this.id = idOf(path, meta)
    this.#base = Number(meta['base'] ?? 0)
    const checked = version === SCHEMA_VERSION
    this.#check = checked ? checkOf(this.id) : null
    this.#batch = db.prepare(`INSERT INTO batches VALUES (?, ?, ?, ?, ?, ${checked ? '?, ' : ''}?)`)
    this.#note = db.prepare(`INSERT INTO notes VALUES (?, ?, ?, ${checked ? '?, ' : ''}?)`)
    this.#read = db.prepare(readOf(checked ? 'crc' : 'NULL'))
    this.#termOf = db.prepare(`SELECT value FROM meta WHERE key = 'term'`)
    this.#begin = db.prepare('BEGIN IMMEDIATE')
    this.#commit = db.prepare('COMMIT')
    this.#pos = this.#last()
  }

  #last(): number {
    const last = (table: string): number =>
      Number(this.#db.prepare(`SELECT max(pos) AS pos FROM ${table}`).get()?.['pos'] ?? 0)
    return Math.max(last('batches'), last('notes'), this.#base)
  }

  append(entries: readonly EntryDraft[]): number {
    let pos = this.#pos
    this.#transaction(() => {
      for (const e of entries) {
        pos++
        if (e.type === 'batch') {
          const { at, instance, firstSeq, lastSeq, data } = e
          const check = this.#check?.(columnsOf(pos, at, instance, firstSeq, lastSeq), data)
          this.#batch.run(pos, at, instance, firstSeq, lastSeq, ...check === undefined ? [] : [check], data)
        } else {
          const body = JSON.stringify(e.body)
          const check = this.#check?.(columnsOf(pos, e.at, e.kind, body))
          this.#note.run(pos, e.at, e.kind, ...check === undefined ? [] : [check], body)
        }
      }
    })
    this.#pos = pos
    return pos
  }

  entries(fromPos = 1, readAhead?: number): Generator<Entry> {
    if (this.#base > 0 && fromPos <= this.#base) {
      this.#chunks ??= new Chunks(dirname(this.path))
      return afterChunks(this.#chunks, this.#base, (pos) => this.entries(pos, readAhead), fromPos, readAhead)
    }
    const count = (): (given: number) => number => {
      const all = this.#count()
      return (given) => all - given
    }
    return entriesOf({ count, from: (pos, limit) => this.#from(pos, limit) }, this.#check, fromPos, readAhead)
  }

  meta(): Record<string, string> {
    const rows = this.#db.prepare('SELECT key, value FROM meta').all()
    return Object.fromEntries(rows.map((row) => [String(row['key']), String(row['value'])]))
  }

  setMeta(key: string, value: string): void {
    this.#transaction(() => this.#db.prepare('INSERT OR REPLACE INTO meta VALUES (?, ?)').run(key, value))
  }

  term(): number {
    return Number(this.#termOf.get()?.['value'] ?? 0)
  }

  fence(term: number): void {
    this.#term = term
    this.setMeta('term', String(term))
    // From here on nobody of a lower term adds anything; until here somebody may have.
    this.#pos = this.#last()
  }

  close(): void {
    if (!this.#open) return
    this.#open = false
    try {
      // Out of WAL mode the ledger is one file, which can be read on a read-only directory.
      this.#db.exec('PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE); PRAGMA journal_mode = DELETE')
    } catch {
      // A reader is there, or this is one: the file stays in WAL mode, complete all the same.
    }
    this.#db.close()
    if (written.get(this.path) === this) written.delete(this.path)
  }

  copyTo(path: string): void {
    this.#db.prepare('VACUUM INTO ?').run(path)
  }

  /** Inside a transaction, so that nobody can fence between the look and the write. */
  #checkTerm(): void {
    const now = this.#term === null ? 0 : this.term()
    if (this.#term === null || now <= this.#term) return
    const why = `${this.path} now belongs to term ${now}, not ${this.#term}`
    throw new RankzeroError('FENCED', why,
      'no action is needed: the aggregator with the higher term continues the run',
      { detail: { path: this.path, term: now } })
  }

  #count(): number {
    const counted = 'SELECT (SELECT count(*) FROM batches) + (SELECT count(*) FROM notes) AS n'
    try {
      return Number(this.#db.prepare(counted).get()?.['n'] ?? 0)
    } catch (error) {
      throw storeError('cannot read the ledger', this.path, error)
    }
  }

  #from(pos: number, limit: number): SqlRow[] {
    try {
      return this.#read.all(pos, pos, limit)
    } catch (error) {
      throw storeError('cannot read the ledger', this.path, error)
    }
  }

  #transaction(work: () => void): void {
    try {
      this.#begin.run()
      this.#checkTerm()
      work()
      this.#commit.run()
    } catch (error) {
      rollBack(this.#db)
      if (sqliteCode(error).startsWith('SQLITE_CONSTRAINT')) throw secondWriter(this.path, error)
      throw storeError('cannot write the ledger', this.path, error)
    }
  }
}

function secondWriter(path: string, cause: unknown): RankzeroError {
  return new RankzeroError('LEDGER', `another process is writing to ${path}: the next entry already exists`,
    'stop this aggregator; the other one holds the run', { cause, detail: { path } })
}

/**
 * Magic numbers of statfs(2) for file systems that only one host can mount: ext2 to ext4, XFS, Btrfs, ZFS,
 * F2FS, bcachefs, JFS, tmpfs, ramfs and overlayfs. New cluster file systems appear more often than these.
 */
const LOCAL = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0xca451a4e, 0x3153464a, 0x01021994, 0x858458f6,
  0x794c7630,
])

/** True unless the file system is known to be local. */
export function isNetwork(directory: string): boolean {
  try {
    return !LOCAL.has(statfsSync(directory).type >>> 0)
  } catch {
    return false // The directory is not there: opening will say so.
  }
}

/** Copies a ledger that this process writes, which works even if its file was deleted. */
export function copyOpenLedger(path: string, to: string): void {
  written.get(path)?.copyTo(to)
}

/** Closing another descriptor of such a file would release the locks of this process. */
export const isWrittenHere = (path: string): boolean => written.has(path)
