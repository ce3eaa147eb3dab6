/**
 * Room artifact: contents of assets, each stored once, under the digest of its bytes.
 *
 * How an asset gets to a tracker: `run.asset()` copies the bytes into `<dir>/.assets/<sha256>` (`<dir>`:
 * parent of the run directories) while it hashes them, and logs a record `asset` with name, size and digest.
 * The record goes the road of all records, so it is in the ledger once; the bytes stay where they are, and
 * whoever uploads them reads them there. A reference has no bytes: its record names a URI.
 *
 * In: a path or bytes. Out: size and digest; later the bytes, checked against them.
 * Invariants: equal bytes are stored once, whoever logs them; what has its final name is whole, and durable
 * before a record of it is; a file that changes while it is read is an error.
 * Bytes cross no network here; agent/files/ brings those of other nodes. Only gc.ts and a bucket's cache
 * remove anything: other runs may have the same bytes.
 */
import { createHash } from 'node:crypto'
import {
  closeSync, fstatSync, fsyncSync, linkSync, openSync, readSync, renameSync, statSync, unlinkSync, writeSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { openPlain } from '../base/files.ts'
import { ASSET_BYTES_MAX, ASSET_CHUNK_BYTES } from './limits.ts'
import { temporaryPath } from '../base/temporary.ts'
import { ensureStore, modesOf, setContentMode } from './store/sharing.ts'
import { isIntact, markUsed, removeStamp, type Content } from './store/usage.ts'

export type { Content }

export const storeOf = (parent: string): string => join(parent, '.assets')
export const contentPath = (parent: string, { sha256 }: Content): string => join(storeOf(parent), sha256)

/** Whether the bytes are at hand. `parent`: of the run directories. */
export function isThere(parent: string, content: Content): boolean {
  try {
    return statSync(contentPath(parent, content)).size === content.size
  } catch {
    return false
  }
}

/**
 * Whether the store has these bytes intact, and keeps them for GC_GRACE_MS, within which the caller has to
 * record that it needs them. If not, the caller stores them again, which replaces a damaged file.
 * It may read the whole file; `onBytes` is told of each piece.
 */
export const renew = (parent: string, content: Content, onBytes?: (count: number) => void): boolean =>
  markUsed(storeOf(parent), content) && isIntact(storeOf(parent), content, onBytes)

/** See sharing.ts for its permissions. @throws Error in words: it cannot be made, or must not be used. */
export function makeStore(parent: string): string {
  ensureStore(storeOf(parent))
  return storeOf(parent)
}

export interface Reading {
  /** Default: what an asset may have. */
  bytesMax?: number
  /** Told of each piece that was read. */
  onBytes?: (count: number) => void
  /** For `keep`: the agent syncs the file before it passes its record on (agent/files/unsynced.ts). */
  isSyncedLater?: boolean
}

/**
 * Stores the bytes of a file, or these. Takes as long as a copy does.
 * @throws Error in words: it cannot be read or stored, is too large, or has changed meanwhile.
 */
export function keep(parent: string, source: string | Uint8Array, reading?: Reading): Content {
  const store = makeStore(parent)
  const unfinished = temporaryPath(`${store}/`)
  const out = openSync(unfinished, 'wx', modesOf(store).content)
  try {
    const content = hashed(source, (bytes) => writeAll(out, bytes), reading)
    // Equal bytes are there already.
    if (renew(parent, content, reading?.onBytes)) unlinkSync(unfinished)
    else {
      setContentMode(unfinished, contentPath(parent, content))
      // Only durable bytes may replace a file, since earlier records may refer to it.
      if (reading?.isSyncedLater === true && linked(unfinished, contentPath(parent, content))) {
        unlinkSync(unfinished)
        return content
      }
      fsyncSync(out)
      renameSync(unfinished, contentPath(parent, content))
      syncDirectory(store)
    }
    return content
  } catch (error) {
    try {
      unlinkSync(unfinished)
    } catch {
      // What went wrong first is what is told; the file is gone, or stays as one that a kill has cut off.
    }
    throw error
  } finally {
    closeSync(out)
  }
}

/** False if the name is taken, or the file system has no hard links. */
function linked(path: string, name: string): boolean {
  try {
    linkSync(path, name)
    return true
  } catch {
    return false
  }
}

/** Size and digest of a file that stays where it is. @throws as keep. */
export const digestOf = (path: string, reading?: Reading): Content => hashed(path, () => {}, reading)

/** Exactly those bytes. @throws Error when they are not there, or are others. */
export async function* contentOf(parent: string, content: Content): AsyncGenerator<Uint8Array> {
  const file = await open(contentPath(parent, content), 'r')
  try {
    const hash = createHash('sha256')
    let size = 0
    for (;;) {
      // A new one each: what was given away may not have been sent yet.
      const buffer = Buffer.allocUnsafe(ASSET_CHUNK_BYTES)
      const { bytesRead } = await file.read(buffer, 0, buffer.length)
      size += bytesRead
      hash.update(buffer.subarray(0, bytesRead))
      const isLast = bytesRead === 0 || size >= content.size
      if (isLast && (size !== content.size || hash.digest('hex') !== content.sha256)) {
        removeStamp(storeOf(parent), content.sha256)
        throw new Error(`${contentPath(parent, content)} is damaged: its content does not match its digest`)
      }
      // The last of it is given away only when all of it is right.
      if (bytesRead > 0) yield buffer.subarray(0, bytesRead)
      if (isLast) return
    }
  } finally {
    await file.close()
  }
}

function hashed(
  source: string | Uint8Array, take: (bytes: Uint8Array) => void, reading: Reading = {},
): Content {
  const hash = createHash('sha256')
  const { bytesMax = ASSET_BYTES_MAX, onBytes = () => {} } = reading
  if (typeof source !== 'string') {
    tellTooLarge('the data', source.length, bytesMax)
    take(source)
    return { size: source.length, sha256: hash.update(source).digest('hex') }
  }
  const file = openPlain(source)
  try {
    const before = fstatSync(file, { bigint: true })
    tellTooLarge(source, Number(before.size), bytesMax)
    const size = readAll(file, Number(before.size), (bytes) => {
      hash.update(bytes)
      take(bytes)
      onBytes(bytes.length)
    })
    const after = fstatSync(file, { bigint: true })
    // Not the time of change: a file that is replaced by rename has a new one, and is whole all the same.
    if (before.mtimeNs !== after.mtimeNs || before.size !== after.size || BigInt(size) !== after.size) {
      throw new Error(`${source} changed while it was being read: log it after it is fully written`)
    }
    return { size, sha256: hash.digest('hex') }
  } finally {
    closeSync(file)
  }
}

/** As far as `sizeMax` and a little more: a file that grows as fast as it is read has no end. */
function readAll(file: number, sizeMax: number, take: (bytes: Uint8Array) => void): number {
  const chunk = Buffer.allocUnsafe(Math.min(ASSET_CHUNK_BYTES, sizeMax + 1))
  let size = 0
  for (let count = 1; count > 0 && size <= sizeMax; size += count) {
    count = readSync(file, chunk, 0, chunk.length, null)
    if (count > 0) take(chunk.subarray(0, count))
  }
  return size
}

function tellTooLarge(what: string, size: number, bytesMax: number): void {
  if (size <= bytesMax) return
  throw new Error(`${what} is ${size} bytes, over the limit of ${bytesMax}: log a reference to it instead`)
}

function writeAll(file: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += writeSync(file, bytes, done)
}

function syncDirectory(path: string): void {
  const directory = openSync(path, 'r')
  fsyncSync(directory)
  closeSync(directory)
}
