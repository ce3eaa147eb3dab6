/**
 * The file of the registry: SQLite that several processes write, on one host or on a disk that hosts share.
 *
 * In: the store. Out: an open database with its tables, and transactions that are whole or not there.
 * No WAL: that needs memory that all writers share, which hosts do not. The few writes of a registry do not
 * miss it, and one file can be copied, and read where nothing may be written.
 * Nothing else may open this file: closing any descriptor of it frees SQLite's locks on it.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isBucketDir } from '../base/bucket-dir.ts'
import { monotonicMs, sleepSync } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { whyNoLocks, noLocksIn } from '../ledger/lockdb.ts'
import {
  openSqlite, rollBack, sqliteCode, storeError, type Sqlite, type SqlRow, type Value,
} from '../ledger/sqlite.ts'
import { REGISTRY_TRY_PAUSE_MS } from './limits.ts'
import { makeStore, storeOf } from './index.ts'
import { makeLayout } from './oci/layout.ts'
import { ensureFile, modesOf } from './store/sharing.ts'

export const REGISTRY_FILE = 'registry.sqlite'

const SCHEMA_VERSION = 2
/**
 * From format 1 to 2. An alias exists once per project, so `version` joins its key. `verified` lists the
 * versions whose metrics are of their own step. No column changes, so readers take both formats as they are.
 */
const UPGRADE = `
  ALTER TABLE aliases RENAME TO old_aliases;
  CREATE TABLE aliases(name TEXT NOT NULL, alias TEXT NOT NULL, version INTEGER NOT NULL,
    PRIMARY KEY(name, alias, version)) WITHOUT ROWID;
  INSERT INTO aliases SELECT * FROM old_aliases;
  DROP TABLE old_aliases;
  CREATE TABLE verified(id INTEGER PRIMARY KEY);
  CREATE INDEX versions_project ON versions(name, project, version);
  PRAGMA user_version = ${SCHEMA_VERSION};`
/**
 * `manifest`: its descriptor. `content`: a digest of the files alone.
 * `commits`: each time that a run said a version, so that saying it again after a restart changes nothing.
 * A version that is removed keeps its row: its number is never given again.
 * `unneeded`: contents that nothing needed at the time `since`, and the version that they are `of`.
 */
const SCHEMA = `
  CREATE TABLE versions(id INTEGER PRIMARY KEY, name TEXT NOT NULL, version INTEGER NOT NULL,
    type TEXT NOT NULL, manifest TEXT NOT NULL, content TEXT NOT NULL, files INTEGER NOT NULL,
    bytes INTEGER NOT NULL, run TEXT NOT NULL, project TEXT NOT NULL, key TEXT NOT NULL, step INTEGER,
    at INTEGER NOT NULL, metrics TEXT NOT NULL, metadata TEXT NOT NULL, missing TEXT NOT NULL,
    used TEXT NOT NULL, removed INTEGER, UNIQUE(name, version));
  CREATE TABLE commits(id INTEGER PRIMARY KEY, of INTEGER NOT NULL, run TEXT NOT NULL, name TEXT NOT NULL,
    step INTEGER, content TEXT NOT NULL, at INTEGER NOT NULL, aliases TEXT NOT NULL, metrics TEXT NOT NULL,
    metadata TEXT NOT NULL);
  CREATE INDEX commits_run ON commits(run, name);
  CREATE TABLE aliases(name TEXT NOT NULL, alias TEXT NOT NULL, version INTEGER NOT NULL,
    PRIMARY KEY(name, alias)) WITHOUT ROWID;
  CREATE TABLE tags(name TEXT NOT NULL, version INTEGER NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL,
    PRIMARY KEY(name, version, key)) WITHOUT ROWID;
  CREATE TABLE leases(owner TEXT NOT NULL, digest TEXT NOT NULL, until INTEGER NOT NULL,
    PRIMARY KEY(owner, digest)) WITHOUT ROWID;
  CREATE TABLE unneeded(digest TEXT PRIMARY KEY, since INTEGER NOT NULL, of TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE audit(id INTEGER PRIMARY KEY, at INTEGER NOT NULL, who TEXT NOT NULL, what TEXT NOT NULL,
    name TEXT NOT NULL, version INTEGER, detail TEXT NOT NULL);
  ${UPGRADE}`

export interface FileOptions {
  /** ms that a statement waits for other processes. */
  busyMs: number
  /** Where it is not there; else it is an empty one that nobody else sees. */
  make: boolean
}

export class RegistryFile {
  /** Of the run directories. */
  readonly parent: string
  readonly path: string
  readonly db: Sqlite
  /** It follows the index of a bucket, which assigns the numbers (mirror.ts). */
  readonly isMirror: boolean
  readonly #busyMs: number

  /** @throws RankzeroError LEDGER. */
  constructor(parent: string, { busyMs, make }: FileOptions) {
    this.parent = parent
    this.isMirror = isBucketDir(parent)
    this.#busyMs = busyMs
    this.path = join(storeOf(parent), REGISTRY_FILE)
    let db: Sqlite | undefined
    try {
      if (!make && !existsSync(this.path)) {
        this.db = openSqlite(':memory:', { readonly: false, busyMs })
        this.db.exec(SCHEMA)
        return
      }
      // SQLite would apply the umask. Its journal gets the mode of this file.
      ensureFile(this.path, modesOf(makeStore(parent)).file)
      // Before SQLite waits there for somebody else to free what nobody holds.
      const none = noLocksIn(storeOf(parent))
      if (none !== null) throw none
      db = openSqlite(this.path, { readonly: false, busyMs })
      // A page that cannot be right is an error at once, not rows that are missing.
      db.exec('PRAGMA cell_size_check = ON; PRAGMA synchronous = FULL; PRAGMA journal_mode = TRUNCATE')
      this.db = db
      this.#prepare()
      db.exec('PRAGMA busy_timeout = 0')
    } catch (error) {
      db?.close()
      throw whyNoLocks(this.path, error) ?? storeError('cannot open the registry', this.path, error)
    }
  }

  /** One at a time, of all processes; nothing of it stays when it throws, or when the process dies. */
  write<T>(work: () => T): T {
    try {
      this.#patiently(() => this.db.exec('BEGIN IMMEDIATE'))
      // Not when it is opened: a store on a read-only disk must stay readable.
      if (this.isFormat1()) this.db.exec(UPGRADE)
      const result = work()
      // Readers may still be there.
      this.#patiently(() => this.db.exec('COMMIT'))
      return result
    } catch (error) {
      rollBack(this.db)
      throw whyNoLocks(this.path, error) ?? storeError('cannot write the registry', this.path, error)
    }
  }

  /** All that it reads is of one moment. */
  read<T>(work: () => T): T {
    try {
      return this.#patiently(() => {
        try {
          this.db.exec('BEGIN')
          return work()
        } finally {
          rollBack(this.db)
        }
      })
    } catch (error) {
      throw storeError('cannot read the registry', this.path, error)
    }
  }

  /**
   * SQLite itself looks again every 100 ms: who writes without a pause would leave no gap that others meet
   * (seen: none in 10 s).
   */
  #patiently<T>(work: () => T): T {
    for (const until = monotonicMs() + this.#busyMs; ;) {
      try {
        return work()
      } catch (error) {
        if (!sqliteCode(error).startsWith('SQLITE_BUSY') || monotonicMs() > until) throw error
      }
      sleepSync(Math.random() * REGISTRY_TRY_PAUSE_MS)
    }
  }

  /** Within a transaction: another process may upgrade the file at any time. */
  isFormat1(): boolean {
    return this.#version() === 1
  }

  close(): void {
    this.db.close()
  }

  run(sql: string, ...values: Value[]): void {
    this.db.prepare(sql).run(...values)
  }

  all(sql: string, ...values: Value[]): SqlRow[] {
    return this.db.prepare(sql).all(...values)
  }

  /** The only column of the first row, a number; null: there is none. */
  number(sql: string, ...values: Value[]): number | null {
    const [value = null] = Object.values(this.db.prepare(sql).get(...values) ?? {})
    return value === null ? null : Number(value)
  }

  #prepare(): void {
    if (this.#version() === 0) {
      this.db.exec('BEGIN IMMEDIATE')
      // Another process may have made it since; then this transaction has nothing to do.
      if (this.#version() === 0) {
        this.db.exec(SCHEMA)
        makeLayout(storeOf(this.parent))
      }
      this.db.exec('COMMIT')
    }
    const version = this.#version()
    if (version === 1 || version === SCHEMA_VERSION) return
    const why =
      `${this.path} has registry version ${version}, but this rankzero supports version ${SCHEMA_VERSION}`
    throw new RankzeroError('LEDGER', why, 'install a newer rankzero',
      { detail: { path: this.path, version } })
  }

  #version(): number {
    return Number(this.db.prepare('PRAGMA user_version').get()?.['user_version'] ?? 0)
  }
}
