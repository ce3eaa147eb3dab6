/**
 * Moves the copies of a snapshot into the store. snapshot.ts describes the directory.
 *
 * The copies get their second name in the store, then the result is written, and only then is the snapshot
 * removed. So storing can be killed at any point, be repeated, or run in two processes at once.
 */
import { createHash } from 'node:crypto'
import {
  closeSync, linkSync, openSync, readFileSync, readSync, renameSync, rmSync, utimesSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import { ARTIFACT_SMALL_BYTES, ASSET_CHUNK_BYTES } from '../limits.ts'
import type { Inventory, InventoryFile } from '../../record/artifact.ts'
import { replaceFile, temporaryPath } from '../../base/temporary.ts'
import { contentPath, keep, renew, storeOf, type Content } from '../index.ts'
import { modesOf, setContentMode } from './sharing.ts'
import { keyOf } from './snapshot-copy.ts'
import { INVENTORY, snapshotsOf } from '../snapshot.ts'

export interface Copy {
  file: string
  entry: InventoryFile
  content: Content
  /** The store is known to have the content intact. */
  isStored: boolean
}

type OnBytes = (count: number) => void

const chunk = Buffer.allocUnsafe(ASSET_CHUNK_BYTES)

/** Null: the file is missing, or a power failure has left it empty. */
function readJson<T>(path: string): T | null {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as T
  } catch (error) {
    if (error instanceof SyntaxError || errnoOf(error) === 'ENOENT') return null
    throw error
  }
}

export const readInventory = (parent: string, id: string): Inventory | null =>
  readJson(join(snapshotsOf(parent), id, INVENTORY))

export const readResult = <T>(parent: string, id: string): T | null =>
  readJson(join(snapshotsOf(parent), `${id}.stored`))

/** Records the result of storing, which replaces the snapshot. */
export function finishSnapshot(parent: string, id: string, result: object): void {
  const directory = join(snapshotsOf(parent), id)
  const mode = modesOf(storeOf(parent)).file
  replaceFile(`${directory}.stored`, JSON.stringify(result), { mode, flush: true })
  rmSync(directory, { recursive: true, force: true })
}

/** Null: the copy is missing or damaged. Its times say nothing, because it may be shared with the store. */
export function hashCopy(file: string, entry: InventoryFile, onBytes: OnBytes): Content | null {
  let input: number
  try {
    input = openSync(file, 'r')
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  }
  try {
    const hash = createHash('sha256')
    let size = 0
    for (let count = readSync(input, chunk); count > 0; count = readSync(input, chunk)) {
      hash.update(chunk.subarray(0, count))
      onBytes(count)
      size += count
    }
    const sha256 = hash.digest('hex')
    return size === entry.size && sha256 === (entry.sha256 ?? sha256) ? { size, sha256 } : null
  } finally {
    closeSync(input)
  }
}

/** Makes the copies durable together, which takes little longer than for one, and links them in the store. */
export async function adoptCopies(parent: string, copies: readonly Copy[], onBytes: OnBytes): Promise<void> {
  const fresh = copies.filter(({ content, isStored }) => !isStored && !renew(parent, content, onBytes))
  await Promise.all(fresh.map(({ file }) => syncToDisk(file)))
  for (const copy of fresh) linkIntoStore(parent, copy, onBytes)
  if (fresh.length > 0) await syncToDisk(storeOf(parent))
  const mode = modesOf(storeOf(parent)).file
  for (const { entry, content } of copies) {
    const shared = join(snapshotsOf(parent), keyOf(entry))
    // A small file is copied again faster than it is looked up.
    if (entry.size > ARTIFACT_SMALL_BYTES) replaceFile(`${shared}.sha256`, content.sha256, { mode })
    rmSync(`${shared}.copy`, { force: true })
  }
}

function linkIntoStore(parent: string, { file, content }: Copy, onBytes: OnBytes): void {
  const temporary = temporaryPath(`${storeOf(parent)}/`)
  try {
    // gc spares content by its time, and a snapshot can wait for days.
    utimesSync(file, new Date(), new Date())
    setContentMode(file, contentPath(parent, content))
    linkSync(file, temporary)
  } catch {
    // The snapshot belongs to another user, or the file system has no hard links.
    keep(parent, file, { bytesMax: Infinity, onBytes })
    return
  }
  try {
    renameSync(temporary, contentPath(parent, content))
  } finally {
    // rename() leaves both names if they are links to one file.
    rmSync(temporary, { force: true })
  }
}

async function syncToDisk(path: string): Promise<void> {
  const file = await open(path, 'r')
  try {
    await file.sync()
  } finally {
    await file.close()
  }
}
