/**
 * Changes that people ask about later: each has its line in the audit, in the same transaction.
 */
import { ABANDONED_TAG } from './core-names.ts'
import type { RegistryFile } from './registry-file.ts'
import type { AuditLine, MetricsUpdate } from './types.ts'
import { aliasedBy } from './version-rows.ts'

export interface By {
  at: number
  who: string
  name: string
  version: number
}

export function tell(file: RegistryFile, { at, who, what, name, version, detail }: AuditLine): void {
  file.run('INSERT INTO audit VALUES (NULL, ?, ?, ?, ?, ?, ?)', at, who, what, name, version, detail)
}

/** Within the project of the version. */
export function moveAlias(file: RegistryFile, by: By, alias: string): void {
  const { name, version } = by
  const [row] = file.all('SELECT project FROM versions WHERE name = ? AND version = ?', name, version)
  const before = aliasedBy(file, String(row!['project']), name, alias)
  if (before === version) return
  file.run('DELETE FROM aliases WHERE name = ? AND alias = ? AND version = ?', name, alias, before)
  file.run('INSERT OR REPLACE INTO aliases VALUES (?, ?, ?)', name, alias, version)
  tell(file, { ...by, what: 'alias', detail: before === null ? alias : `${alias}, before ${name}:${before}` })
}

export function setTag(file: RegistryFile, by: By, key: string, value: string | null): void {
  const { name, version } = by
  file.run('DELETE FROM tags WHERE name = ? AND version = ? AND key = ?', name, version, key)
  if (value !== null) file.run('INSERT INTO tags VALUES (?, ?, ?, ?)', name, version, key, value)
  tell(file, { ...by, what: 'tag', detail: value === null ? `${key} removed` : `${key}=${value}` })
}

/** Marks exactly these versions of a run, as `name:3`, unless another run has logged the same files. */
export function setAbandoned(file: RegistryFile, run: string, ids: readonly string[], at: number): void {
  const rows = file.all(`SELECT name, version,
    (name, version) IN (SELECT name, version FROM tags WHERE key = ?) AS was,
    id IN (SELECT of FROM commits WHERE run != ?) AS shared
    FROM versions WHERE run = ? AND removed IS NULL`, ABANDONED_TAG, run, run)
  const wanted = new Set(ids)
  for (const row of rows) {
    const by = { at, who: `run ${run}`, name: String(row['name']), version: Number(row['version']) }
    const is = wanted.has(`${by.name}:${by.version}`) && row['shared'] === 0
    if (is !== (row['was'] === 1)) setTag(file, by, ABANDONED_TAG, is ? run : null)
  }
}

/** The manifest keeps the values known at the commit: backends identify a version by its digest. */
export function setMetrics(file: RegistryFile, { name, version, run, step, metrics }: MetricsUpdate): void {
  const id = file.number('SELECT id FROM versions WHERE name = ? AND version = ? AND run = ? AND step IS ?',
    name, version, run, step)
  if (id === null) return
  const text = JSON.stringify(metrics, (_, one: unknown) =>
    typeof one === 'number' && !Number.isFinite(one) ? String(one) : one)
  file.run('UPDATE versions SET metrics = ? WHERE id = ? AND metrics != ?', text, id, text)
  file.run('INSERT OR IGNORE INTO verified VALUES (?)', id)
}

/** From now on, as far as this version goes: what else needs them is found out when they are to go. */
export function noteUnneeded(
  file: RegistryFile, digests: Iterable<string>, at: number, { name, version }: Pick<By, 'name' | 'version'>,
): void {
  const insert = file.db.prepare('INSERT OR REPLACE INTO unneeded VALUES (?, ?, ?)')
  for (const digest of digests) insert.run(digest, at, `${name}:${version}`)
}
