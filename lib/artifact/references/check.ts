/** Compares what is behind references now with what was recorded when a run logged or read them. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { messageOf } from '../../base/errors.ts'
import type { PartFile, ReferenceRead } from '../../record/artifact.ts'
import { changesOf, isComparable, rootOf, type Changes, type ReferredFile } from './core-reference.ts'
import { contentPath, isThere } from '../index.ts'
import { listReference } from './reference.ts'

export interface Checked extends Changes {
  /** The version (`digits:3`) or the run (`run ID`) that has the reference. */
  of: string
  uri: string
  state: 'same' | 'changed' | 'unknown'
  /** Why the state is unknown, or why no files are named. */
  why?: string
}

type Verdict = Omit<Checked, 'of' | 'uri'>

const NO_FILES: Changes = { added: [], removed: [], changed: [], same: 0 }
const unknown = (why: unknown): Verdict => ({ state: 'unknown', ...NO_FILES, why: messageOf(why) })

/** One result for each URI that the version `of` was made from; none if all its files are stored. */
export async function checkFiles(of: string, files: readonly PartFile[]): Promise<Checked[]> {
  const byRoot = new Map<string, ReferredFile[]>()
  for (const file of files.filter((one): one is ReferredFile => one.uri !== undefined)) {
    const root = rootOf(file)
    if (!byRoot.has(root)) byRoot.set(root, [])
    byRoot.get(root)!.push(file)
  }
  const results: Checked[] = []
  for (const [uri, before] of byRoot) results.push({ of, uri, ...await compare(uri, before).catch(unknown) })
  return results
}

/** Checks a URI that a run has read. `parent` is the directory above the run's. */
export async function checkRead(parent: string, run: string, read: ReferenceRead): Promise<Checked> {
  return { of: `run ${run}`, uri: read.uri, ...await compareRead(parent, read).catch(unknown) }
}

async function compareRead(parent: string, { uri, list, files = 0, error }: ReferenceRead): Promise<Verdict> {
  if (list === undefined) {
    return unknown(`its files were not listed when the run read it${error ? `: ${error}` : ''}`)
  }
  if (isThere(parent, list)) {
    return compare(uri, JSON.parse(readFileSync(contentPath(parent, list), 'utf8')) as ReferredFile[])
  }
  const now = JSON.stringify(await listReference(uri, { hashes: false }))
  const isSame = createHash('sha256').update(now).digest('hex') === list.sha256
  if (isSame) return { state: 'same', ...NO_FILES, same: files }
  return { state: 'changed', ...NO_FILES, why: `its file list ${contentPath(parent, list)} is missing` }
}

async function compare(uri: string, before: readonly ReferredFile[]): Promise<Verdict> {
  const now = await listReference(uri, { hashes: before.some(({ sha256 }) => sha256 !== null) })
  const changes = changesOf(before, now)
  if (!before.every(isComparable) && now.length > 0 && changes.changed.length === 0) {
    return unknown('its files were not listed when it was logged; log it again without size and sha256')
  }
  const isSame = changes.same === before.length && changes.added.length === 0
  return { state: isSame ? 'same' : 'changed', ...changes }
}
