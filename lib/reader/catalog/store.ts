/**
 * The SQLite file of a catalog. No method throws: a file that is damaged is deleted, and one that is locked
 * or cannot be written is skipped, which only makes the next list slower.
 */
import { createHash } from 'node:crypto'
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { crc32 } from '../../base/crc32.ts'
import { whyNotOurs } from '../../base/files.ts'
import { homeDirectory } from '../../base/home.ts'
import { VERSION } from '../../base/package.ts'
import { openSqlite, sqliteCode, type Sqlite, type Value } from '../../ledger/sqlite.ts'
import { CATALOG_BUSY_MS, CATALOG_KEPT_MS } from '../limits.ts'

/** Raise it when the tables or the meaning of an entry change. Each release has its own files anyway. */
const FORMAT = 3
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS layouts (id TEXT PRIMARY KEY, data BLOB);
  CREATE TABLE IF NOT EXISTS runs (name TEXT PRIMARY KEY, layout TEXT, data BLOB);
  CREATE INDEX IF NOT EXISTS runs_by_layout ON runs (layout)`
/** Errors that say nothing about the content of the file. */
const TRANSIENT = /^SQLITE_(BUSY|LOCKED|FULL|CANTOPEN|READONLY|PERM|IOERR(?!_SHORT_READ))/

export interface StoredRun {
  /** The text of its layout. */
  layout: string
  data: Buffer
}

export class CatalogStore {
  readonly #name: string

  /** `key`: what the catalog lists. */
  constructor(key: string) {
    // A user who leaves a group may lose access to a run without any change to its files.
    const user = [process.geteuid?.(), process.getgroups?.().toSorted()]
    this.#name = `${digestOf(JSON.stringify([FORMAT, VERSION, user, key]))}.sqlite`
  }

  /** By the name of the run directory. */
  read(): Map<string, StoredRun> {
    const runs = new Map<string, StoredRun>()
    const isWhole = this.#use(false, (db) => {
      db.exec('BEGIN')
      const layouts = new Map<Value | undefined, string>()
      for (const { id, data } of db.prepare('SELECT id, data FROM layouts').all()) {
        layouts.set(id, verified(data, String(id)).toString())
      }
      for (const { name, layout: id, data } of db.prepare('SELECT name, layout, data FROM runs').all()) {
        const layout = layouts.get(id)
        if (layout === undefined) throw new Error('a layout is missing')
        runs.set(String(name), { layout, data: verified(data, String(id)) })
      }
    })
    return isWhole ? runs : new Map<string, StoredRun>()
  }

  /** Null deletes a run. */
  write(changes: ReadonlyMap<string, StoredRun | null>): void {
    this.#use(true, (db) => {
      db.exec('BEGIN IMMEDIATE')
      const addLayout = db.prepare('INSERT OR IGNORE INTO layouts VALUES (?, ?)')
      const addRun = db.prepare('INSERT OR REPLACE INTO runs VALUES (?, ?, ?)')
      const remove = db.prepare('DELETE FROM runs WHERE name = ?')
      const ids = new Map<string, string>()
      for (const [name, run] of changes) {
        if (run === null) {
          remove.run(name)
          continue
        }
        const id = ids.get(run.layout) ?? digestOf(run.layout)
        if (!ids.has(run.layout)) addLayout.run(id, withChecksum(Buffer.from(run.layout), id))
        ids.set(run.layout, id)
        addRun.run(name, id, withChecksum(run.data, id))
      }
      db.exec('DELETE FROM layouts WHERE id NOT IN (SELECT layout FROM runs); COMMIT')
    })
  }

  /** Returns whether `work` succeeded. Closing the database rolls back what it left open. */
  #use(mayCreate: boolean, work: (db: Sqlite) => void): boolean {
    const path = this.#path(mayCreate)
    if (path === null) return false
    let db: Sqlite | undefined
    try {
      db = openSqlite(path, { readonly: false, busyMs: CATALOG_BUSY_MS })
      // Checksums detect what a power loss damages. A reader may find the file before it has tables.
      db.exec(`PRAGMA synchronous = OFF; PRAGMA page_size = 16384; ${SCHEMA}`)
      work(db)
      return true
    } catch (error) {
      if (!TRANSIENT.test(sqliteCode(error))) discard(path)
      return false
    } finally {
      db?.close()
    }
  }

  /** Only in a folder that no other user can write to, since its content is trusted. */
  #path(mayCreate: boolean): string | null {
    const home = homeDirectory()
    const folders = [
      ...(home === null ? [] : [join(home, '.rankzero', 'catalog')]),
      `/tmp/rankzero-catalog-${process.getuid?.() ?? 0}`,
    ]
    const paths = folders.map((folder) => join(folder, this.#name))
    const found = paths.find((path) => existsSync(path) && whyNotOurs(dirname(path)) === null)
    return found ?? (mayCreate ? paths.find(create) : undefined) ?? null
  }
}

function create(path: string): boolean {
  const folder = dirname(path)
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    if (whyNotOurs(folder) !== null) return false
    closeSync(openSync(path, 'a', 0o600))
    // Nothing else removes the catalogs of deleted directories and of earlier releases.
    for (const other of readdirSync(folder).map((name) => join(folder, name))) {
      const changedAt = statSync(other, { throwIfNoEntry: false })?.mtimeMs ?? Infinity
      if (wallMs() - changedAt > CATALOG_KEPT_MS) discard(other)
    }
    return true
  } catch {
    return false
  }
}

function discard(path: string): void {
  try {
    for (const suffix of ['', '-journal']) rmSync(path + suffix, { force: true })
  } catch {
    // It is ignored again the next time.
  }
}

const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32)

/** The checksum also ties the data to its layout. */
const checksumOf = (data: Uint8Array, id: string): number => crc32(data, Number.parseInt(id.slice(0, 8), 16))

function withChecksum(data: Buffer, id: string): Buffer {
  const whole = Buffer.concat([data], data.length + 4)
  whole.writeUInt32LE(checksumOf(data, id), data.length)
  return whole
}

function verified(value: Value | undefined, id: string): Buffer {
  if (!(value instanceof Uint8Array)) throw new Error('a value has the wrong type')
  const whole = Buffer.from(value.buffer, value.byteOffset, value.length)
  const data = whole.subarray(0, -4)
  if (checksumOf(data, id) !== whole.readUInt32LE(data.length)) throw new Error('a checksum is wrong')
  return data
}
