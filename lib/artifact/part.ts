/**
 * One rank's part of a version: which files it has, and their contents in the store.
 *
 * In: the record of `run.artifact()`, and its snapshot. Out: a list of files with sizes and digests, which is
 * itself a content.
 * Invariants: what the store has is not written again, and a file that was read before and has not changed
 * since is not read again; a file without a copy in the snapshot that has changed since the call is an error
 * that names it; memory does not grow with the size of a file.
 */
import { readdirSync, statSync, type BigIntStats } from 'node:fs'
import { basename, join } from 'node:path'
import { errnoOf, messageOf } from '../base/errors.ts'
import {
  ARTIFACT_KNOWN_MAX, ARTIFACT_SERVER_CLOCK_MS, ARTIFACT_SMALL_AT_ONCE, ARTIFACT_SMALL_BYTES,
  ARTIFACT_TICK_MS, ARTIFACT_UNSETTLED_MAX, SNAPSHOT_RESERVE_BYTES,
} from './limits.ts'
import { native } from '../base/native.ts'
import {
  ownerOf, type ArtifactPart, type ArtifactSaid, type Inventory, type InventoryFile, type InventoryReference,
  type PartFile,
  type UnsettledFile,
} from '../record/artifact.ts'
import { suggestedRank } from './core-shards.ts'
import { contentPath, digestOf, keep, makeStore, renew, storeOf, type Content } from './index.ts'
import { keepSmall } from './store/keep-small.ts'
import { listReference } from './references/reference.ts'
import { keyOf, NoSpaceError, requireSpace, stampOf } from './store/snapshot-copy.ts'
import {
  adoptCopies, finishSnapshot, hashCopy, readInventory, readResult, type Copy,
} from './store/snapshot-store.ts'
import { snapshotsOf } from './snapshot.ts'
import { filesOf } from './store/walk.ts'

export interface PartOrder {
  /** Of the run directories. */
  parent: string
  said: ArtifactSaid
  rank: number
  /** When it was said, ms since the epoch. */
  at: number
  /** The rank ran under another host name, so its files may not be visible from here. */
  isRemote?: boolean
}

export interface StoredPart extends Pick<ArtifactPart, 'source' | 'unsettled'> {
  list: Content
  files: number
  bytes: number
  sharded: boolean
  /** Why a reference is known by its URI alone. */
  unlisted?: string
}

/** The files may be intact, so the version stays pending and another attempt can succeed. */
export class RetryError extends Error {}

/** A file no longer has the bytes that it had at the call. */
class ChangedError extends Error {}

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

  find = (entry: InventoryFile): Content | null => this.#contents.get(keyOf(entry)) ?? null

  add(entry: InventoryFile, content: Content): void {
    if (this.#contents.size >= ARTIFACT_KNOWN_MAX) this.#contents.clear()
    this.#contents.set(keyOf(entry), content)
    this.#sizes.add(content.size)
  }
}

interface Job extends PartOrder {
  known: Known
  onBytes: (count: number) => void
}

/** `onBytes`: told of what is read. @throws RetryError, or an Error that names the file. */
export async function storePart(
  order: PartOrder, known: Known, onBytes: (count: number) => void,
): Promise<StoredPart> {
  const job = { ...order, known, onBytes }
  const { parent, said } = order
  if (said.snapshot !== undefined) return storeSnapshot(job, said.snapshot)
  if (said.path !== undefined) return storeInventory(job, said.inventory ?? inventoryByTime(order))
  const { files, unlisted } = await withoutPath(said, onBytes)
  return { ...summarize(parent, files), sharded: said.sharded ?? false, ...unlisted && { unlisted } }
}

function summarize(parent: string, files: readonly PartFile[]): Pick<StoredPart, 'list' | 'files' | 'bytes'> {
  const list = keep(parent, Buffer.from(JSON.stringify(files)))
  return { list, files: files.length, bytes: files.reduce((sum, { size }) => sum + (size ?? 0), 0) }
}

async function storeSnapshot(job: Job, id: string): Promise<StoredPart> {
  const { parent, isRemote } = job
  let result: StoredPart | { error: string } | null = null
  const inventory = readInventory(parent, id)
  try {
    if (inventory !== null) result = await storeInventory(job, inventory)
  } catch (error) {
    // Only a changed file is final. After any other failure the snapshot is still the only copy.
    if (error instanceof ChangedError) result = { error: error.message }
    else if (readResult(parent, id) === null) throw new RetryError(messageOf(error), { cause: error })
  }
  // Another process may have stored the snapshot and removed it, before this attempt or during it.
  const earlier = readResult<StoredPart | { error: string }>(parent, id)
  if (earlier === null && result !== null && readInventory(parent, id) !== null) {
    finishSnapshot(parent, id, result)
  }
  result = earlier ?? result
  if (result === null) {
    const missing = `its snapshot ${join(snapshotsOf(parent), id)} is missing`
    throw isRemote ? new RetryError(missing) : new Error(`${missing}: log the files again`)
  }
  if ('error' in result) throw new Error(result.error)
  return result
}

async function storeInventory(job: Job, inventory: Inventory): Promise<StoredPart> {
  const { files: entries, sharded, source } = inventory
  const files: PartFile[] = []
  const unsettled: UnsettledFile[] = []
  for (let first = 0; first < entries.length; first += ARTIFACT_SMALL_AT_ONCE) {
    const batch = entries.slice(first, first + ARTIFACT_SMALL_AT_ONCE)
    const contents = await storeCopies(job, batch, first)
    const originals = batch.filter((entry) => entry.state !== 'busy' && !contents.has(entry))
    const pathOf = ({ name }: InventoryFile): string =>
      inventory.isFile ? job.said.path! : join(job.said.path!, name)
    for (const [entry, content] of await storeOriginals(job, originals, pathOf)) contents.set(entry, content)
    for (const entry of batch) {
      const content = contents.get(entry)
      if (content !== undefined) {
        job.known.add(entry, content)
        files.push({ path: entry.name, ...content })
        continue
      }
      const error = whyLost(pathOf(entry), entry)
      if (job.isRemote && entry.state === undefined && entry.scope !== 'store') throw new RetryError(error)
      // Whether it is another rank's shard is decided when all parts are known (core-shards.ts).
      const isOwn = !sharded || (ownerOf(entry.name) ?? suggestedRank(entry.name)) === job.rank
      if (isOwn || unsettled.length === ARTIFACT_UNSETTLED_MAX) throw new ChangedError(error)
      unsettled.push({ path: entry.name, duringCall: entry.state === 'busy', error })
    }
  }
  let unlisted: string | undefined
  for (const reference of inventory.references ?? []) {
    const listed = await placed(job, reference)
    for (const file of listed.files) files.push(file)
    unlisted ??= listed.unlisted
  }
  return {
    ...unlisted && { unlisted },
    ...summarize(job.parent, files), sharded, ...sharded && source !== undefined && { source },
    ...unsettled.length > 0 && { unsettled },
  }
}

function whyLost(file: string, { state }: InventoryFile): string {
  if (state === 'busy') return `${file} changed while it was being copied: log it after it is fully written`
  if (state === 'copied') {
    return `the snapshot of ${file} is damaged and the file has since changed: log it again`
  }
  return `${file} ${currentStamp(file) === null ? 'was deleted' : 'changed'} after it was logged: `
    + 'without a snapshot, leave the files unchanged until wait() returns'
}

type Contents = Map<InventoryFile, Content>

/** `first`: index of the batch in the inventory. A missing or damaged copy has no content in the result. */
async function storeCopies(job: Job, batch: readonly InventoryFile[], first: number): Promise<Contents> {
  const { parent, said, known, onBytes } = job
  const copies = batch.flatMap((entry, i): Copy[] => {
    if (entry.state !== 'copied') return []
    const file = join(snapshotsOf(parent), said.snapshot!, `${first + i}`)
    const before = known.find(entry)
    const isStored = before !== null && renew(parent, before, onBytes)
    const content = isStored ? before : hashCopy(file, entry, onBytes)
    return content === null ? [] : [{ file, entry, content, isStored }]
  })
  if (copies.length > 0) await adoptCopies(parent, copies, onBytes)
  return new Map(copies.map(({ entry, content }) => [entry, content]))
}

/** Reads the user's files. One that has changed since the call has no content in the result. */
async function storeOriginals(
  job: Job, entries: readonly InventoryFile[], pathOf: (entry: InventoryFile) => string,
): Promise<Contents> {
  const { parent, known, onBytes } = job
  const isUnchanged = (entry: InventoryFile): boolean => currentStamp(pathOf(entry)) === entry.stamp
  const contents: Contents = new Map()
  let small: InventoryFile[] = []
  for (const entry of entries.filter(isUnchanged)) {
    const before = known.find(entry)
    // Checking a large content takes long enough to need signs of progress.
    const onLargeBytes = entry.size > ARTIFACT_SMALL_BYTES ? onBytes : undefined
    try {
      if (before !== null && renew(parent, before, onLargeBytes)) contents.set(entry, before)
      else if (entry.size <= ARTIFACT_SMALL_BYTES) small.push(entry)
      else contents.set(entry, storeLarge(job, pathOf(entry), entry.size))
    } catch (error) {
      if (isUnchanged(entry)) throw error
    }
  }
  while (small.length > 0) {
    try {
      for (const [i, content] of (await keepSmall(parent, small.map(pathOf))).entries()) {
        onBytes(content.size)
        contents.set(small[i]!, content)
      }
      break
    } catch (error) {
      if (small.every(isUnchanged)) throw error
      small = small.filter(isUnchanged)
    }
  }
  return new Map([...contents].filter(([entry]) => isUnchanged(entry)))
}

/** Null: the path leads to no file. */
function currentStamp(file: string): string | null {
  try {
    return stampOf(statSync(file, { bigint: true }))
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(errnoOf(error))) return null
    throw error
  }
}

/** Each save of a checkpoint writes new files, most of which have old bytes: those are read, not written. */
function storeLarge({ parent, known, onBytes }: Job, file: string, size: number): Content {
  const reading = { bytesMax: Infinity, onBytes }
  const seen = known.hasSize(parent, size) ? digestOf(file, reading) : null
  if (seen !== null && renew(parent, seen, onBytes)) return seen
  try {
    // A smaller reserve than a snapshot has, because there is no further fallback.
    requireSpace(storeOf(parent), size, Math.min(SNAPSHOT_RESERVE_BYTES, size / 10))
  } catch (error) {
    throw error instanceof NoSpaceError ? new RetryError(error.message) : error
  }
  return keep(parent, file, reading)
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
    if (files.length === 0) throw new Error(`no files found at ${uri}`)
    return { files }
  } catch (error) {
    if (isRead) throw error
    return { files: asSaid, unlisted: messageOf(error) }
  }
}

/** The files of a reference, at the paths that wandb gives them. */
async function placed({ said, onBytes }: Job, { uri, name, size }: InventoryReference): Promise<Listed> {
  const listed = await withoutPath({ ...said, uri, size }, onBytes)
  const files = listed.files.map((file) => {
    const below = file.path.split('/').slice(1)
    const parts = below.length === 0 ? [name ?? file.path] : name === null ? below : [name, ...below]
    return { ...file, path: parts.join('/') }
  })
  return { ...listed, files }
}

/** Records of earlier versions have no inventory, so only the time of a file shows a change. */
function inventoryByTime({ said, rank, at }: PartOrder): Inventory {
  const found = filesOf(said.path!)
  const sharded = said.sharded ?? found.some(({ name }) => ownerOf(name) !== null)
  const own = found.filter(({ name }) => !sharded || (ownerOf(name) ?? rank) === rank)
  const newer = own.find(({ file, facts }) => isNewer(file, facts, at))
  if (newer !== undefined) throw new Error(`${newer.file} changed after it was logged: log it again`)
  const files = own.map(({ name, facts }) =>
    ({ name, size: Number(facts.size), scope: `${facts.dev}`, stamp: stampOf(facts) }))
  return { isFile: found[0]?.file === said.path, sharded, files }
}

const LOCAL = ['ext4', 'xfs', 'btrfs', 'tmpfs', 'overlay']

/** By the clock of its file system. */
function isNewer(file: string, { mtimeNs }: BigIntStats, at: number): boolean {
  const changedAt = Number(mtimeNs / 1000n) / 1000
  if (changedAt <= at + ARTIFACT_TICK_MS) return false
  return changedAt > at + ARTIFACT_SERVER_CLOCK_MS || LOCAL.includes(native.statfs(file).type)
}
