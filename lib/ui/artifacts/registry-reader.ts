/**
 * Reads the registry for the page. `openRegistry` would write to the store, and refuse that of another user.
 *
 * The file is open only during a query, and is read again only when it has changed: a reader's lock makes
 * running jobs wait.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Descriptor } from '../../artifact/oci/core-manifest.ts'
import { UNNUMBERED } from '../../artifact/core-names.ts'
import { storeOf } from '../../artifact/index.ts'
import { REGISTRY_FILE } from '../../artifact/registry-file.ts'
import type { Version } from '../../artifact/types.ts'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { openSqlite, sqliteCode, storeError, type Sqlite, type SqlRow } from '../../ledger/sqlite.ts'
import { REGISTRY_BUSY_MS } from '../../artifact/limits.ts'
import { UI_SLICE_MS } from '../limits.ts'
import { rankText } from '../../state/metadata/params.ts'
import { Catalog, type Entry } from './core-catalog.ts'
import type { Figures } from './core-versions.ts'

/** Some file systems keep times in whole seconds, so a file this young (ms) can change and keep its time. */
const SETTLED_MS = 2000
const ID = `name || ':' || version`
const QUERIES = {
  versions: `SELECT ${ID} AS id, name, project, version, type, manifest, files, bytes, run, step, at,
    missing, used, removed FROM versions WHERE version < ${UNNUMBERED} ORDER BY versions.id`,
  aliases: `SELECT ${ID} AS id, alias FROM aliases`,
  tags: `SELECT ${ID} AS id, key, value FROM tags WHERE version < ${UNNUMBERED}`,
  commits: `SELECT v.name || ':' || v.version AS id, c.run, min(c.at) AS at
    FROM commits c JOIN versions v ON v.id = c.of GROUP BY c.of, c.run, c.step`,
  audit: `SELECT at, who, what, coalesce(${ID}, name) AS subject, detail FROM audit ORDER BY id DESC`,
}
type Values = Pick<Version, 'metrics' | 'metricsVerified' | 'metadata'>
type Tables = Record<keyof typeof QUERIES, SqlRow[]>

/** Each method throws RankzeroError LEDGER if the registry is damaged, or stays locked. */
export class RegistryReader {
  readonly #path: string
  #stamp = ''
  #catalog = new Catalog()

  constructor(parent: string) {
    this.#path = join(storeOf(parent), REGISTRY_FILE)
  }

  /** It is empty where there is no registry. */
  async catalog(): Promise<Catalog> {
    const file = statSync(this.#path, { throwIfNoEntry: false })
    const stamp = `${file?.ino} ${file?.mtimeMs} ${file?.size}`
    if (stamp === this.#stamp) return this.#catalog
    const isSettled = file === undefined || wallMs() - file.mtimeMs > SETTLED_MS
    const tables = await this.#query((db) =>
      Object.entries(QUERIES).map(([table, sql]) => [table, db.prepare(sql).all()] as const))
    this.#catalog = tables.length === 0 ? new Catalog() : catalogOf(Object.fromEntries(tables) as Tables)
    this.#stamp = isSettled ? stamp : ''
    return this.#catalog
  }

  /** A version can have a thousand metrics, so they are read only for the versions that are shown. */
  async valuesOf(entries: readonly Entry[]): Promise<Values[]> {
    const rows = await this.#query((db) => {
      const isFormat1 = db.prepare('PRAGMA user_version').get()?.['user_version'] === 1
      const select = db.prepare(`SELECT metrics, metadata,
        ${isFormat1 ? 'false' : 'id IN (SELECT id FROM verified)'} AS verified
        FROM versions WHERE name = ? AND version = ?`)
      return entries.map(({ name, version }) => select.get(name, version)!)
    })
    return rows.map((row) => ({
      metrics: jsonOf(row, 'metrics'), metricsVerified: row['verified'] === 1,
      metadata: jsonOf(row, 'metadata'),
    }))
  }

  /** These metrics of any number of versions. */
  async figuresOf(entries: readonly Entry[], names: readonly string[]): Promise<Figures> {
    const rows = await this.#query((db) => {
      const select = db.prepare(`SELECT one.key, one.value
        FROM versions, json_each(versions.metrics) AS one
        WHERE name = ? AND version = ? AND one.key IN (SELECT value FROM json_each(?))`)
      return entries.map(
        ({ id, name, version }) => [id, select.all(name, version, JSON.stringify(names))] as const,
      )
    })
    return new Map(rows.map(([id, own]) =>
      [id, new Map(own.map(({ key, value }) => [String(key), Number(value ?? NaN)]))]))
  }

  /** Contents that wait for the second step of gc, and what they belonged to. */
  async unneeded(): Promise<{ digest: string; since: number; of: string }[]> {
    const rows = await this.#query((db) => db.prepare('SELECT digest, since, of FROM unneeded').all())
    return rows as { digest: string; since: number; of: string }[]
  }

  /** Waits for a writer without blocking the server. */
  async #query<Row>(work: (db: Sqlite) => Row[]): Promise<Row[]> {
    if (statSync(this.#path, { throwIfNoEntry: false }) === undefined) return []
    for (const until = monotonicMs() + REGISTRY_BUSY_MS; ; await sleep(UI_SLICE_MS)) {
      let db: Sqlite | undefined
      try {
        db = openSqlite(this.#path, { readonly: true, busyMs: 0 })
        db.exec('BEGIN')
        // The first run to log an artifact makes the file before its tables.
        return db.prepare('PRAGMA user_version').get()?.['user_version'] === 0 ? [] : work(db)
      } catch (error) {
        if (!sqliteCode(error).startsWith('SQLITE_BUSY') || monotonicMs() > until) {
          throw storeError('cannot read the registry', this.#path, error)
        }
      } finally {
        db?.close()
      }
    }
  }
}

const jsonOf = <T>(row: SqlRow, column: string): T => JSON.parse(String(row[column])) as T

function catalogOf({ versions, aliases, tags, commits, audit }: Tables): Catalog {
  const entries = new Map(versions.map(entryOf).map((entry) => [entry.id, entry]))
  for (const { id, alias } of aliases) entries.get(String(id))?.aliases.push(String(alias))
  for (const { id, key, value } of tags) entries.get(String(id))!.tags[String(key)] = String(value)
  for (const { id, run, at } of commits) {
    entries.get(String(id))?.loggedBy.push({ run: String(run), at: Number(at) })
  }
  return new Catalog(entries, audit.map(({ at, who, what, subject, detail }) => ({
    at: Number(at), who: String(who), what: String(what), subject: String(subject), detail: String(detail),
    isVersion: entries.get(String(subject))?.isRemoved === false,
  })))
}

function entryOf(row: SqlRow): Entry {
  const { id, name, project, version, type, files, bytes, run, step, at } = row as unknown as Entry
  return {
    id, name, project, version, type, files, bytes, run, step, at, isRemoved: row['removed'] !== null,
    digest: jsonOf<Descriptor>(row, 'manifest').digest.replace('sha256:', ''),
    missing: rankText(jsonOf(row, 'missing')), used: jsonOf(row, 'used'),
    aliases: [], loggedBy: [], tags: Object.create(null) as Entry['tags'],
  }
}
