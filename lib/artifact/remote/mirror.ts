/**
 * Makes a local registry follow the index of its bucket, so that all readers see the bucket's numbers.
 * A version is known by the digest of its manifest. Processes may bring indexes in any order, so nothing here
 * concludes anything from a version that an index lacks, except in a registry of an earlier release.
 */
import type { SqlRow } from '../../ledger/sqlite.ts'
import { moveAlias, tell } from '../changes.ts'
import { digestOfFiles } from '../core-files.ts'
import type { Descriptor } from '../oci/core-manifest.ts'
import { digestIn, UNNUMBERED } from '../core-names.ts'
import { filesIn } from '../oci/manifests.ts'
import type { RegistryFile } from '../registry-file.ts'
import { auditLineOf, byAge, hexOf, idOf, idsOf, type Entry, type RemoteIndex } from './core-index.ts'
import type { Version } from '../types.ts'
import { aliasedBy, nextNumber } from '../version-rows.ts'

type Numbered = Pick<Version, 'name' | 'project' | 'version' | 'digest' | 'at'>

export const digestOfRow = (row: SqlRow): string => hexOf(JSON.parse(String(row['manifest'])) as Descriptor)

/** Within a transaction. */
export function mirrorIndex(file: RegistryFile, index: RemoteIndex, fresh: readonly Version[]): void {
  const ids = idsOf(index)
  if (file.number('PRAGMA application_id') === 0) dropLocalNumbers(file, index)
  const read = (): Map<string, SqlRow> =>
    new Map(file.all('SELECT * FROM versions').map((row) => [digestOfRow(row), row]))
  const before = read()
  for (const one of numberedIn(index)) {
    if (before.get(one.digest)?.['version'] !== one.version) giveNumber(file, one, before.get(one.digest))
  }
  const [rows, versions] = [read(), new Map(fresh.map((one) => [one.digest, one]))]
  for (const entry of index.entries) {
    const [row, version] = [rows.get(hexOf(entry.manifest)), versions.get(hexOf(entry.manifest))]
    if (row === undefined) continue
    if (row['content'] !== '') update(file, row, entry, ids)
    else if (version !== undefined) fill(file, Number(row['id']), version, entry)
    else continue
    label(file, entry)
  }
  for (const entry of index.pending ?? []) {
    const [row, version] = [rows.get(hexOf(entry.manifest)), versions.get(hexOf(entry.manifest))]
    if (row?.['content'] === '' && version !== undefined) fill(file, Number(row['id']), version, entry)
    else if (row?.['content'] && row['removed'] !== null) update(file, row, entry, ids)
  }
  for (const removal of index.removed) {
    const row = rows.get(removal.digest)
    if (row === undefined || row['removed'] === removal.at || ids.has(removal.digest)) continue
    file.run('UPDATE versions SET removed = ? WHERE id = ?', removal.at, Number(row['id']))
    tell(file, auditLineOf(removal))
  }
}

/** Earlier releases numbered versions on each machine, and gave each download a manifest of its own. */
function dropLocalNumbers(file: RegistryFile, index: RemoteIndex): void {
  const [ids, uploaded] = [idsOf(index), new Set(index.entries.map(({ name, at }) => `${name} ${at}`))]
  for (const row of file.all('SELECT * FROM versions WHERE version < ?', UNNUMBERED)) {
    const name = String(row['name'])
    if (!ids.has(digestOfRow(row))) renumber(file, name, Number(row['version']), nextNumber(file, name))
    if (!uploaded.has(`${name} ${Number(row['at'])}`)) continue
    file.run(`UPDATE versions SET content = '', removed = 0 WHERE id = ?`, Number(row['id']))
  }
  file.db.exec('PRAGMA application_id = 1')
}

function numberedIn({ entries, pending = [], removed }: RemoteIndex): Numbered[] {
  const projects = new Map(entries.map(({ name, project }) => [name, project]))
  const all = [
    ...removed.map((one) => ({ project: projects.get(one.name) ?? '', ...one })),
    ...[...entries, ...pending].map((one) => ({ ...one, digest: hexOf(one.manifest) })).sort(byAge),
  ]
  return [...new Map(all.map((one) => [idOf(one), one])).values()]
}

/** A version whose manifest is not here gets a row without content, which counts as removed. */
function giveNumber(file: RegistryFile, one: Numbered, row: SqlRow | undefined): void {
  const { name, version, project, digest, at } = one
  const [holder] = file.all('SELECT content FROM versions WHERE name = ? AND version = ?', name, version)
  if (holder?.['content'] === '')
    file.run('DELETE FROM versions WHERE name = ? AND version = ?', name, version)
  else if (holder !== undefined) renumber(file, name, version, nextNumber(file, name))
  const own = file.number('SELECT version FROM versions WHERE id = ?', row?.['id'] ?? null)
  if (own !== null) return renumber(file, name, own, version)
  const values = `NULL, ?, ?, '', ?, '', 0, 0, '', ?, '', NULL, ?, '{}', '{}', '[]', '[]', 0`
  const manifest = JSON.stringify({ digest: `sha256:${digest}` })
  file.run(`INSERT INTO versions VALUES (${values})`, name, version, manifest, project, at)
}

function renumber(file: RegistryFile, name: string, from: number, to: number): void {
  for (const table of ['versions', 'aliases', 'tags', 'audit']) {
    file.run(`UPDATE ${table} SET version = ? WHERE name = ? AND version = ?`, to, name, from)
  }
  const sql = 'UPDATE audit SET detail = replace(detail, ?, ?) WHERE name = ? AND detail LIKE ?'
  file.run(sql, `${name}:${from}`, `${name}:${to}`, name, `%:${from}`)
}

function fill(file: RegistryFile, id: number, version: Version, { manifest }: Entry): void {
  const { name, type, files, bytes, run, key, step, at, metrics, metadata, used, missing } = version
  const content = digestOfFiles(filesIn(file.parent, version.digest))
  const json = Object.entries({ manifest, metrics, metadata, used, missing })
  const columns = [
    ...Object.entries({ type, content, files, bytes, run, key, step, removed: null }),
    ...json.map(([column, value]) => [column, JSON.stringify(value)] as const),
  ]
  const assignments = columns.map(([column]) => `${column} = ?`).join()
  file.run(`UPDATE versions SET ${assignments} WHERE id = ?`, ...columns.map(([, value]) => value), id)
  const commit = `INSERT INTO commits VALUES (NULL, ?, ?, ?, ?, ?, ?, '[]', '{}', '{}')`
  file.run(commit, id, run, name, step, content, at)
  if (version.metricsVerified) file.run('INSERT OR IGNORE INTO verified VALUES (?)', id)
}

/** The metrics of a live run are newer on its own machine, so values are only added. */
function update(file: RegistryFile, row: SqlRow, entry: Entry, ids: ReadonlyMap<string, string>): void {
  const own = JSON.parse(String(row['metrics'])) as Version['metrics']
  const metrics = JSON.stringify({ ...own, ...entry.metrics, ...own })
  const inputs = JSON.parse(String(row['used'])) as string[]
  const used = JSON.stringify(inputs.map((one) => ids.get(digestIn(one) ?? '') ?? one))
  if (metrics === row['metrics'] && used === row['used'] && row['removed'] === null) return
  const sql = 'UPDATE versions SET metrics = ?, used = ?, removed = NULL WHERE id = ?'
  file.run(sql, metrics, used, Number(row['id']))
}

function label(file: RegistryFile, { name, project, version, aliases, tags }: Entry): void {
  for (const [alias, at] of aliases) {
    const movedAt = file.number(
      `SELECT max(at) FROM audit WHERE what = 'alias' AND name = ? AND version = ?
        AND instr(detail || ',', ?) = 1`,
      name,
      aliasedBy(file, project, name, alias),
      `${alias},`,
    )
    if (at >= (movedAt ?? 0)) moveAlias(file, { name, version, at, who: 'another machine' }, alias)
  }
  const rows = file.all('SELECT key, value FROM tags WHERE name = ? AND version = ?', name, version)
  const wanted = Object.entries(tags)
  if (rows.length === wanted.length && rows.every(({ key, value }) => tags[String(key)] === value)) return
  file.run('DELETE FROM tags WHERE name = ? AND version = ?', name, version)
  for (const tag of wanted) file.run('INSERT INTO tags VALUES (?, ?, ?, ?)', name, version, ...tag)
}
