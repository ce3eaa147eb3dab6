/**
 * Versions as the registry's file has them, within a transaction of who asks.
 */
import type { SqlRow, Value } from '../ledger/sqlite.ts'
import type { Descriptor } from './oci/core-manifest.ts'
import { ABANDONED_TAG, isAbandoned, LATEST, UNNUMBERED } from './core-names.ts'
import { labelerOf, type Lookup } from './core-projects.ts'
import type { Published } from './oci/layout.ts'
import type { RegistryFile } from './registry-file.ts'
import type { Version } from './types.ts'

/** A condition on `versions` and its values: if there is a run, it has logged this complete version. */
const loggedBy = (run: string | undefined): [sql: string, ...values: Value[]] =>
  run === undefined ? ['true'] : [`missing = '[]' AND id IN (SELECT of FROM commits WHERE run = ?)`, run]

/** The number of the project's newest complete version that is not abandoned. `run`: among its versions. */
export function latestOf(file: RegistryFile, project: string, name: string, run?: string): number | null {
  const [isLogged, ...values] = loggedBy(run)
  return file.number(
    `SELECT version FROM versions WHERE name = ? AND project = ? AND missing = '[]' AND removed IS NULL
      AND version NOT IN (SELECT version FROM tags WHERE name = ? AND key = ?) AND ${isLogged}
      ORDER BY ${file.isMirror ? 'at DESC,' : ''} version DESC LIMIT 1`,
    name,
    project,
    name,
    ABANDONED_TAG,
    ...values,
  )
}

export const nextNumber = (file: RegistryFile, name: string): number => 1 + Math.max(
  file.number('SELECT max(version) FROM versions WHERE name = ?', name) ?? 0, file.isMirror ? UNNUMBERED : 0)

/** The number of the project's version with this alias. */
export const aliasedBy = (file: RegistryFile, project: string, name: string, alias: string): number | null =>
  file.number(`SELECT max(version) FROM aliases JOIN versions USING (name, version)
    WHERE name = ? AND alias = ? AND project = ?`, name, alias, project)

/** `run`: for the `own` lookup of `resolveReference`. */
export const lookupOf = (file: RegistryFile, run?: string): Lookup<Version> => ({
  projectsOf(name) {
    const [isLogged, ...values] = loggedBy(run)
    return file
      .all(`SELECT DISTINCT project FROM versions WHERE name = ? AND ${isLogged}`, name, ...values)
      .map(({ project }) => String(project))
  },
  find(project, name, which) {
    const version =
      typeof which === 'number'
        ? which
        : which === LATEST
          ? latestOf(file, project, name, run)
          : aliasedBy(file, project, name, which)
    return versionsWhere(file, 'name = ? AND version = ? AND project = ?', name, version, project)[0] ?? null
  },
})

export const versionById = (file: RegistryFile, id: number): Version => read(file, 'id = ?', id)[0]!

/** By name and number, without those that are removed. */
export const versionsWhere = (file: RegistryFile, where: string, ...values: Value[]): Version[] =>
  read(file, `removed IS NULL AND ${where}`, ...values)

/** Each by its number, and by each of its aliases. An alias names its project where projects share it. */
export function publishedIn(file: RegistryFile): Published[] {
  const rows = file.all(`SELECT name, project, version AS which, manifest FROM versions WHERE removed IS NULL
    UNION ALL SELECT name, project, alias, manifest FROM aliases JOIN versions USING (name, version)
    WHERE removed IS NULL ORDER BY name, which`).map(({ name, project, which, manifest }) => ({
    name: `${String(name)}:${String(which)}`, project: String(project),
    manifest: JSON.parse(String(manifest)) as Descriptor,
  }))
  const labelOf = labelerOf(rows)
  return rows.map((row) => ({ reference: labelOf(row), manifest: row.manifest }))
}

function read(file: RegistryFile, where: string, ...values: Value[]): Version[] {
  const verified = file.isFormat1() ? 'false' : 'id IN (SELECT id FROM verified)'
  const rows = file.all(
    `SELECT *, ${verified} AS verified FROM versions WHERE ${where} ORDER BY name, version`, ...values)
  const [first] = rows
  const [of, ...wanted] = rows.length === 1
    ? ['WHERE name = ? AND version = ?', first!['name']!, first!['version']!] as const : ['']
  const aliases = grouped(file.all(`SELECT * FROM aliases ${of}`, ...wanted))
  const tags = grouped(file.all(`SELECT * FROM tags ${of}`, ...wanted))
  return rows.map((row) => {
    const own = idOf(row)
    const version = {
      ...versionOf(row), aliases: (aliases.get(own) ?? []).map(({ alias }) => String(alias)),
      tags: Object.fromEntries((tags.get(own) ?? []).map(({ key, value }) => [String(key), String(value)])),
    }
    return { ...version, abandoned: isAbandoned(version) }
  })
}

const idOf = ({ name, version }: SqlRow): string => `${String(name)}:${Number(version)}`

function grouped(rows: SqlRow[]): Map<string, SqlRow[]> {
  const groups = new Map<string, SqlRow[]>()
  for (const row of rows) {
    const there = groups.get(idOf(row))
    if (there === undefined) groups.set(idOf(row), [row])
    else there.push(row)
  }
  return groups
}

function versionOf(row: SqlRow): Omit<Version, 'aliases' | 'tags' | 'abandoned'> {
  const text = (key: string): string => String(row[key])
  const json = <T>(key: string): T => JSON.parse(text(key)) as T
  const missing = json<number[]>('missing')
  return {
    name: text('name'), version: Number(row['version']), type: text('type'),
    digest: json<Descriptor>('manifest').digest.replace('sha256:', ''),
    files: Number(row['files']), bytes: Number(row['bytes']), missing,
    state: missing.length === 0 ? 'complete' : 'incomplete',
    run: text('run'), project: text('project'), key: text('key'),
    step: row['step'] === null ? null : Number(row['step']), at: Number(row['at']),
    // NaN and infinities are stored as text, for the dashboard.
    metrics: Object.fromEntries(Object.entries(json<Version['metrics']>('metrics'))
      .filter(([, value]) => typeof value !== 'string')),
    metadata: json('metadata'), used: json('used'),
    metricsVerified: Number(row['verified']) === 1,
  }
}
