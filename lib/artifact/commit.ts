/**
 * A version that a run says, into the registry's file: once, however often it is said.
 *
 * All of it happens within the transaction of who calls.
 */
import { moveAlias, noteUnneeded, tell } from './changes.ts'
import { decide } from './core-commit.ts'
import { bytesOf, digestOfFiles, type ArtifactFile } from './core-files.ts'
import { LATEST, whyNoAlias } from './core-names.ts'
import { renew } from './index.ts'
import { filesIn, storeManifest } from './oci/manifests.ts'
import type { RegistryFile } from './registry-file.ts'
import { Reach } from './retention/reach.ts'
import type { Call, NewVersion, Version } from './types.ts'
import { aliasedBy, latestOf, nextNumber, versionById } from './version-rows.ts'

interface Said extends NewVersion {
  files: ArtifactFile[]
  /** Of the files alone. */
  content: string
}

/** `files`: as `arranged` gives them. */
export function commitVersion(
  file: RegistryFile, version: NewVersion, files: ArtifactFile[], call?: Call,
): Version {
  const said = { ...version, files, content: digestOfFiles(files) }
  const { run, name, step, content } = said
  const [replayed] = call === undefined ? [] : file.all(`SELECT of, missing, removed FROM commits
    JOIN versions ON versions.id = of WHERE commits.run = ? AND commits.name = ? AND commits.step IS ?
    AND commits.content = ? AND commits.at = ?`, run, name, step, content, call.at)
    // The first commit may have reused a version that the bucket had removed.
    .filter(({ removed }) => removed === null || !(call.isNewest && file.isMirror))
  const isNew = call !== undefined && replayed === undefined
  // In a bucket, times order the versions and the moves of aliases.
  if (call?.isNewest && file.isMirror) said.at = Math.max(said.at, newestTime(file, name) + 1)
  const id = replayed?.['missing'] === '[]' ? Number(replayed['of'])
    : saidBefore(file, said, isNew, isNew && call.isNewest ? version.at : -Infinity) ?? insert(file, said)
  note(file, said, id, isNew ? call.at : null)
  const isRemoved = file.number('SELECT removed FROM versions WHERE id = ?', id) !== null
  const contents = files.flatMap(({ uri, sha256 }) => uri === undefined ? sha256! : [])
  // They may have been stored again for it.
  if (isRemoved) noteUnneeded(file, contents, said.at, versionById(file, id))
  return versionById(file, id)
}

const newestTime = (file: RegistryFile, name: string): number => file.number(`SELECT max(at) FROM (SELECT at
  FROM versions WHERE name = ? UNION ALL SELECT at FROM audit WHERE name = ?)`, name, name) ?? 0

/** Whether a complete version was logged after this incomplete one, and before the time. */
const isSuperseded = (file: RegistryFile, id: number, time: number): boolean => file.all(`SELECT later.at
  FROM versions AS own JOIN versions AS later USING (name, project) WHERE own.id = ? AND own.missing != '[]'
  AND later.version > own.version AND later.missing = '[]' AND later.removed IS NULL`, id)
  .some(({ at }) => Number(at) <= time)

/** `calledAt`: the call must come after the versions that were logged until then. */
function saidBefore(file: RegistryFile, said: Said, isNew: boolean, calledAt: number): number | null {
  const { run, name, step, content } = said
  const own = file.all(`SELECT of, commits.content, removed FROM commits JOIN versions ON versions.id = of
    WHERE commits.run = ? AND commits.name = ? AND commits.step IS ? ORDER BY commits.id DESC`,
  run, name, step)
  // A new call with older or removed files must still become the newest version, and be usable.
  const isCurrent = (row: (typeof own)[number]): boolean =>
    !isNew || (row['of'] === own[0]?.['of'] && row['removed'] === null)
  const same = own.find((row) => row['content'] === content && isCurrent(row))
  const last = same ?? own[0]
  // What is removed stays so, and its files may be gone.
  const mayGrow = last !== undefined && last['removed'] === null
    && (said.missing.length > 0 || same !== undefined || !isSuperseded(file, Number(last['of']), calledAt))
  if (last?.['removed'] === null && !mayGrow && step !== null) {
    removeIncomplete(file, Number(last['of']), said)
  }
  const more = mayGrow ? addTo(file, Number(last['of']), said) : null
  if (more !== null) return more
  if (same !== undefined) return Number(same['of'])
  if (said.missing.length > 0) return null
  const latest = file.number('SELECT id FROM versions WHERE name = ? AND version = ? AND content = ?',
    name, latestOf(file, said.project, name), content)
  return latest !== null && hasIntactManifest(file, latest, said.files) ? latest : null
}

/** The save that repeats it takes its place, under a new number. */
function removeIncomplete(file: RegistryFile, id: number, { at, run }: Said): void {
  const { name, version, digest } = versionById(file, id)
  noteUnneeded(file, new Reach(file).of(digest).keys(), at, { name, version })
  file.run('UPDATE versions SET removed = ? WHERE id = ?', at, id)
  const detail = `sha256:${digest}, incomplete and saved again`
  tell(file, { at, who: `run ${run}`, what: 'remove', name, version, detail })
}

/** Storing the files has checked their contents, but not the manifests and the config that list them. */
function hasIntactManifest(file: RegistryFile, id: number, files: readonly ArtifactFile[]): boolean {
  const checked = new Set(files.map(({ sha256 }) => sha256))
  return [...new Reach(file).of(versionById(file, id).digest)]
    .every(([sha256, size]) => checked.has(sha256) || renew(file.parent, { sha256, size }))
}

/** Null: it is none of this version. */
function addTo(file: RegistryFile, id: number, said: Said): number | null {
  const { digest, missing } = versionById(file, id)
  const found = decide({ files: filesIn(file.parent, digest), missing }, said)
  if (found === 'new') return null
  if (found === 'known') return id
  const manifest = storeManifest(file.parent, found.files, factsOf({ ...said, missing: found.missing }))
  noteUnneeded(file, new Reach(file).of(digest).keys(), said.at, versionById(file, id))
  file.run('UPDATE versions SET manifest = ?, content = ?, files = ?, bytes = ?, missing = ? WHERE id = ?',
    JSON.stringify(manifest), digestOfFiles(found.files), found.files.length, bytesOf(found.files),
    JSON.stringify(found.missing), id)
  return id
}

function insert(file: RegistryFile, said: Said): number {
  const { name, type, files, content, run, project, key, step, at, metrics, metadata, missing, used } = said
  const version = nextNumber(file, name)
  const manifest = storeManifest(file.parent, files, factsOf(said))
  file.run('INSERT INTO versions VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, NULL)',
    name, version, type, JSON.stringify(manifest), content, files.length, bytesOf(files), run, project, key,
    step, at, ...[metrics, metadata, missing, used].map((value) => JSON.stringify(value)))
  const id = file.number('SELECT id FROM versions WHERE name = ? AND version = ?', name, version)!
  file.run('INSERT INTO verified VALUES (?)', id)
  return id
}

/** What other tools find in the config of the manifest. */
function factsOf({ files: _, content: __, aliases: ___, ...facts }: Said): object {
  return facts
}

/** Aliases move when they are said for the first time: said again after a restart, they stay. */
function note(
  file: RegistryFile, { run, name, step, at, content, ...said }: Said, id: number, newCallAt: number | null,
): void {
  const before = newCallAt !== null ? [] : file.all(
    `SELECT content, aliases FROM commits WHERE of = ? AND run = ? AND name = ? AND step IS ?`,
    id, run, name, step)
  const known = before.flatMap((row) => JSON.parse(String(row['aliases'])) as string[])
  const aliases = [...new Set(said.aliases)].filter((alias) => alias !== LATEST && !known.includes(alias))
  if (aliases.length === 0 && before.some((row) => row['content'] === content)) return
  file.run('INSERT INTO commits VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)', id, run, name, step, content,
    newCallAt ?? at, ...[aliases, said.metrics, said.metadata].map((value) => JSON.stringify(value)))
  const { version } = versionById(file, id)
  for (const alias of aliases) {
    const why = whyNoAlias(alias)
    const by = { at, who: `run ${run}`, name, version }
    // In a bucket, another machine may have moved the alias away since, and the later move counts.
    if (file.isMirror && newCallAt !== null && aliasedBy(file, said.project, name, alias) === version) {
      tell(file, { ...by, what: 'alias', detail: alias })
    }
    // The version is worth more than a name that it cannot have.
    if (why === null) moveAlias(file, by, alias)
    else tell(file, { ...by, what: 'alias refused', detail: why })
  }
}
