/**
 * One rank's part of a version: which files it has, and their contents in the store.
 *
 * In: what `run.artifact()` said. Out: a list of files with sizes and digests, which is itself a content.
 * Invariants: what the store has is not written again, and a file that was read before and has not changed
 * since is not read again; a file that changed after it was logged, or while it is read, is an error that
 * names it; memory does not grow with the size of a file.
 */
import { readdirSync, statSync, type BigIntStats } from 'node:fs'
import { basename } from 'node:path'
import { messageOf } from '../errors.ts'
import {
  ARTIFACT_KNOWN_MAX, ARTIFACT_SERVER_CLOCK_MS, ARTIFACT_SMALL_AT_ONCE, ARTIFACT_SMALL_BYTES,
  ARTIFACT_TICK_MS,
} from '../limits-artifact.ts'
import { native } from '../native.ts'
import { ownerOf, type ArtifactSaid, type PartFile } from '../record/artifact.ts'
import { contentPath, digestOf, keep, makeStore, renew, type Content } from './index.ts'
import { keepSmall } from './keep-small.ts'
import { listReference } from './reference.ts'
import { filesOf, look, type Found } from './walk.ts'

export interface PartOrder {
  /** Of the run directories. */
  parent: string
  said: ArtifactSaid
  rank: number
  /** When it was said, ms since the epoch. */
  at: number
}

export interface StoredPart {
  list: Content
  files: number
  bytes: number
  sharded: boolean
  /** Why a reference is known by its URI alone. */
  unlisted?: string
}

/** Digests of files by what tells that they are the same still, and sizes that some content has. */
export class Known {
  readonly #contents = new Map<string, Content>()
  readonly #sizes = new Set<number>()
  /** Stores whose contents it has looked at; what has come since is its own, mostly. */
  readonly #looked = new Set<string>()

  /** Worth a look before a copy: some content of the store has that size. */
  hasSize(parent: string, size: number): boolean {
    if (!this.#looked.has(parent)) {
      this.#looked.add(parent)
      for (const sha256 of readdirSync(makeStore(parent))) {
        const facts = statSync(contentPath(parent, { sha256, size: 0 }), { throwIfNoEntry: false })
        if (facts !== undefined) this.#sizes.add(facts.size)
      }
    }
    return this.#sizes.has(size)
  }

  find = (facts: BigIntStats): Content | null => this.#contents.get(keyOf(facts)) ?? null

  add(facts: BigIntStats, content: Content): void {
    if (this.#contents.size >= ARTIFACT_KNOWN_MAX) this.#contents.clear()
    this.#contents.set(keyOf(facts), content)
    this.#sizes.add(content.size)
  }
}

/** The time of change as well: a file can be given an old time. */
const keyOf = (facts: BigIntStats): string => `${bytesOf(facts)} ${facts.ctimeNs}`
/** … but a link to a file that is being read changes that, and no bytes. */
const bytesOf = ({ dev, ino, size, mtimeNs }: BigIntStats): string => `${dev} ${ino} ${size} ${mtimeNs}`

/** `onBytes`: told of what is read. @throws Error in words that name the file. */
export async function storePart(
  { parent, said, rank, at }: PartOrder, known: Known, onBytes: (count: number) => void,
): Promise<StoredPart> {
  const { path, sharded } = said
  const found = path === undefined ? null : filesOf(path)
  const isSharded = sharded ?? found?.some(({ name }) => ownerOf(name) !== null) ?? false
  const own = found?.filter(({ name }) => {
    const owner = isSharded ? ownerOf(name) : null
    return owner === null || owner === rank
  }).filter(({ name, file, facts }) => {
    if (!isNewer(file, facts, at)) return true
    // Of all ranks: whoever wrote it says so after us.
    if (isSharded && ownerOf(name) === null) return false
    throw new Error(`${file} changed after it was logged: log it when it is complete`)
  })
  const { files, unlisted }: Listed = own === undefined ? await withoutPath(said, onBytes)
    : { files: await storeAll(parent, own, known, onBytes) }
  const list = keep(parent, Buffer.from(JSON.stringify(files)))
  const bytes = files.reduce((sum, { size }) => sum + (size ?? 0), 0)
  return { list, files: files.length, bytes, sharded: isSharded, ...unlisted && { unlisted } }
}

async function storeAll(
  parent: string, files: readonly Found[], known: Known, onBytes: (count: number) => void,
): Promise<PartFile[]> {
  const contents = new Map<Found, Content>()
  let small: Found[] = []
  const keepThem = async (): Promise<void> => {
    const kept = await keepSmall(parent, small.map(({ file }) => file))
    for (const [i, one] of small.entries()) {
      onBytes(kept[i]!.size)
      contents.set(one, unchanged(one, kept[i]!, known))
    }
    small = []
  }
  for (const one of files) {
    const before = known.find(one.facts)
    if (before !== null && renew(parent, before)) contents.set(one, before)
    else if (one.facts.size <= ARTIFACT_SMALL_BYTES) small.push(one)
    else contents.set(one, unchanged(one, stored(parent, one, known, onBytes), known))
    if (small.length === ARTIFACT_SMALL_AT_ONCE) await keepThem()
  }
  if (small.length > 0) await keepThem()
  return files.map((one) => ({ path: one.name, ...contents.get(one)! }))
}

interface Listed { files: PartFile[]; unlisted?: string }

/** Bytes, or a reference. One that cannot be listed is a version all the same, known by its URI. */
async function withoutPath(said: ArtifactSaid, onBytes: (count: number) => void): Promise<Listed> {
  const { name, content, uri, size = null, sha256 = null, isRead = false } = said
  if (uri === undefined) return { files: [{ path: name, ...content! }] }
  const asSaid = [{ path: basename(uri.split(/[?#]/)[0]!) || name, size, sha256, uri }]
  if (size !== null || sha256 !== null) return { files: asSaid }
  try {
    // Each run that reads a data set would hash all of it again.
    const files = await listReference(uri, { hashes: !isRead, onBytes })
    if (files.length === 0) throw new Error(`there is no file at ${uri}`)
    return { files }
  } catch (error) {
    if (isRead) throw error
    return { files: asSaid, unlisted: messageOf(error) }
  }
}

/** Each save of a checkpoint writes new files, most of which have old bytes: those are read, not written. */
function stored(
  parent: string, { file, facts }: Found, known: Known, onBytes: (count: number) => void,
): Content {
  const reading = { bytesMax: Infinity, onBytes }
  const seen = known.hasSize(parent, Number(facts.size)) ? digestOf(file, reading) : null
  return seen !== null && renew(parent, seen) ? seen : keep(parent, file, reading)
}

function unchanged({ file, facts }: Found, content: Content, known: Known): Content {
  if (bytesOf(look(file)) !== bytesOf(facts)) {
    throw new Error(`${file} changed while it was read: log it when it is complete`)
  }
  known.add(facts, content)
  return content
}

const LOCAL = ['ext4', 'xfs', 'btrfs', 'tmpfs', 'overlay']

/** By the clock of its file system. */
function isNewer(file: string, { mtimeNs }: BigIntStats, at: number): boolean {
  const changedAt = Number(mtimeNs / 1000n) / 1000
  if (changedAt <= at + ARTIFACT_TICK_MS) return false
  return changedAt > at + ARTIFACT_SERVER_CLOCK_MS || LOCAL.includes(native.statfs(file).type)
}
