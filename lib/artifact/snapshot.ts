/**
 * What `run.artifact()` does before it returns: it lists the files and, by default, copies them.
 * lib/python/rankzero/_media/snapshot.py is the same for Python. The directory `.assets/snapshots` has:
 *
 *     <id>/files.json   the inventory. It is written last, so a snapshot without one is unfinished
 *     <id>/<n>          the copy of the inventory's n-th file
 *     <id>.stored       the result of storing the snapshot, kept until the ledger has it
 *     <key>.copying     a hard link to a copy in progress, which other ranks wait for
 *     <key>.copy        a hard link to a finished copy, which other ranks link to
 *     <key>.sha256      the digest of a copy that has moved into the store, for ranks that come late
 *
 * An id starts with the instance of the process that took the snapshot. A key names one state of one file.
 */
import { randomBytes } from 'node:crypto'
import { closeSync, fstatSync, rmSync, statSync, utimesSync, type BigIntStats } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs, sleepSync, wallMs } from '../base/clock.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { openPlain } from '../base/files.ts'
import { bootId } from '../journal/process.ts'
import { ARTIFACT_SKIPPED_MAX, ARTIFACT_TICK_MS, SNAPSHOT_INLINE_BYTES_MAX } from './limits.ts'
import { ownerOf, type ArtifactSaid, type Inventory, type InventoryFile } from '../record/artifact.ts'
import { replaceFile } from '../base/temporary.ts'
import { makeStore, storeOf } from './index.ts'
import { makeDirectories, modesOf } from './store/sharing.ts'
import { copyFiles, NoSpaceError, stampOf, type Source } from './store/snapshot-copy.ts'
import { filesOf, whyUnreadable, type Found } from './store/walk.ts'

export const INVENTORY = 'files.json'
export const snapshotsOf = (parent: string): string => join(storeOf(parent), 'snapshots')

/** The process that takes snapshots. */
export interface Owner { instance: string; rank: number }

export interface SnapshotOptions {
  /** Parent of the run directories. */
  parent: string
  owner: Owner
  sharded: boolean | undefined
  /** False: the files are listed only, as `policy: 'immutable'` asks. */
  copy: boolean
  warn: (message: string) => void
}

type Skipped = Pick<ArtifactSaid, 'skipped'>
export type Snapshot = Skipped & Pick<ArtifactSaid, 'snapshot' | 'inventory' | 'sharded'>

/** Returns the fields for the record. @throws Error if the files cannot make a version. */
export function takeSnapshot(path: string, options: SnapshotOptions): Snapshot {
  const { parent, owner, copy, warn } = options
  const { found, sharded, ...skipped } = listFiles(path, options)
  const fields = { ...skipped, ...sharded && { sharded } }
  const id = `${owner.instance}-${randomBytes(6).toString('hex')}`
  const directory = join(snapshotsOf(parent), id)
  const device = makeDirectory(parent, directory)
  // Inode numbers identify files across hosts only on the file system that the hosts are known to share.
  const boot = bootId()
  const scopeOf = ({ dev }: BigIntStats): string => dev === device ? 'store' : `${boot}.${dev}`
  const sources = found.map(({ name, file, facts }): Source => ({
    file, facts, entry: { name, size: Number(facts.size), scope: scopeOf(facts), stamp: stampOf(facts) },
  }))
  const root = statSync(path, { bigint: true })
  const inventoryOf = (files: InventoryFile[]): Inventory =>
    ({ source: `${scopeOf(root)}-${root.ino}`, isFile: root.isFile(), sharded, files })
  const listed = inventoryOf(sources.map(({ entry }) => entry))
  waitForNextTimestamp(found, directory, device)
  try {
    if (copy) {
      try {
        writeInventory(directory, inventoryOf(copyFiles(sources, directory, sharded)))
        return { snapshot: id, ...fields }
      } catch (error) {
        if (!(error instanceof NoSpaceError) && errnoOf(error) === '') throw error
        warn(`cannot take a snapshot of ${path}: ${messageOf(error)}. Falling back to policy "immutable": `
          + 'do not change or delete the files until wait() returns, or no version is created')
        removeQuietly(directory)
        makeDirectory(parent, directory)
      }
    }
    return { ...saveInventory(directory, id, listed), ...fields }
  } catch (error) {
    removeQuietly(directory)
    throw error
  }
}

/** The files that this rank contributes. Entries that cannot be stored are reported and left out. */
function listFiles(path: string, options: SnapshotOptions): Skipped & { found: Found[]; sharded: boolean } {
  const skipped: [name: string, reason: string][] = []
  const all = filesOf(path, {
    onSkip: (name, reason) => skipped.push([name, reason]), store: factsOf(storeOf(options.parent)),
  })
  const sharded = options.sharded ?? all.some(({ name }) => ownerOf(name) !== null)
  const { rank } = options.owner
  const found = all.filter(({ name }) => !sharded || (ownerOf(name) ?? rank) === rank).flatMap((one) => {
    const opened = one.name.includes('\\') ? 'has a backslash in its name' : reopen(one)
    if (typeof opened !== 'string') return [opened]
    skipped.push([one.name, opened])
    return []
  })
  if (skipped.length === 0) return { found, sharded }
  const first = skipped.toSorted(([a], [b]) => (a < b ? -1 : 1)).slice(0, ARTIFACT_SKIPPED_MAX)
  const text = first.slice(0, 3).map(([name, reason]) => `${JSON.stringify(name)} ${reason}`).join(', ')
    + (skipped.length > 3 ? `, and ${skipped.length - 3} more` : '')
  if (found.length === 0) throw new Error(`${path} has no file that can be stored: ${text}`)
  options.warn(`skipped entries of ${path}: ${text}`)
  return { found, sharded, skipped: { count: skipped.length, entries: Object.fromEntries(first) } }
}

/** Opening proves that the file is readable, and makes NFS refresh its cached attributes. */
function reopen(one: Found): Found | string {
  try {
    const file = openPlain(one.file)
    try {
      return { ...one, facts: fstatSync(file, { bigint: true }) }
    } finally {
      closeSync(file)
    }
  } catch (error) {
    return whyUnreadable(one.file, error)
  }
}

function factsOf(path: string): BigIntStats | undefined {
  try {
    return statSync(path, { bigint: true })
  } catch {
    return undefined
  }
}

/** Returns its device, or null if it cannot be made; the first write into it then reports the cause. */
function makeDirectory(parent: string, directory: string): bigint | null {
  try {
    makeDirectories(directory, modesOf(makeStore(parent)))
    return statSync(directory, { bigint: true }).dev
  } catch (error) {
    if (!['ENOSPC', 'EDQUOT'].includes(errnoOf(error))) throw error
    return null
  }
}

/**
 * File times advance in ticks, so a write in the same tick as the previous one would leave the stamp as it
 * is. Waits until the tick of the newest file is over: a second on Lustre, otherwise a few ms at most.
 */
function waitForNextTimestamp(found: readonly Found[], directory: string, device: bigint | null): void {
  if (found.length === 0) return
  const { ctimeNs, dev } = found.reduce((a, b) => (a.facts.ctimeNs >= b.facts.ctimeNs ? a : b)).facts
  const tickMs = ARTIFACT_TICK_MS + (ctimeNs % 1_000_000_000n === 0n ? 1000 : 0)
  const isOver = (): boolean => {
    if (dev !== device) return wallMs() > Number(ctimeNs / 1_000_000n) + tickMs
    return (factsOf(directory)?.ctimeNs ?? 0n) > ctimeNs
  }
  for (const deadline = monotonicMs() + tickMs; !isOver() && monotonicMs() < deadline;) {
    sleepSync(1)
    if (dev === device) utimesSync(directory, new Date(), new Date())
  }
}

function writeInventory(directory: string, inventory: Inventory): void {
  replaceFile(join(directory, INVENTORY), JSON.stringify(inventory), { mode: modesOf(directory).file })
}

/** If the disk is too full even for the inventory, the record carries it. */
function saveInventory(directory: string, id: string, inventory: Inventory): Snapshot {
  try {
    writeInventory(directory, inventory)
    return { snapshot: id }
  } catch (error) {
    if (Buffer.byteLength(JSON.stringify(inventory)) > SNAPSHOT_INLINE_BYTES_MAX) throw error
    removeQuietly(directory)
    return { inventory }
  }
}

function removeQuietly(directory: string): void {
  try {
    rmSync(directory, { recursive: true, force: true })
  } catch {
    // The end of the run removes unfinished snapshots.
  }
}
